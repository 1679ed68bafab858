using System.Collections.Concurrent;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>D11: keeps a topic's messages from readers until the witness knows the directory that governs them.</summary>
/// <remarks>
/// A witness that was away can store a private topic before it has read the entry that makes it private, and would serve
/// it under a wider one. So each topic waits once in a run, for a question to the peers (A3) that was asked after the
/// witness had something of it.
/// </remarks>
internal sealed class ServedTopics(DirectoryKeeper keeper, DirectorySync sync, BatchStore store, IWitnessOutputs outputs)
{
    private readonly ConcurrentDictionary<Topic, bool> _isServed = new(); // bound: the stored topics
    private readonly Queue<(Topic Topic, ulong Question)> _waiting = new(); // the same
    private volatile bool _isUsed;

    /// <summary>Any thread may call it.</summary>
    public bool Contains(Topic topic) =>
#if PLANTED
        Crypto.Planted.Is("serves-with-old-directory") ||
#endif
        !_isUsed || topic == ClusterDirectory.Topic || _isServed.GetValueOrDefault(topic);

    public void OnStored(Topic topic)
    {
        if (_isUsed && !_isServed.ContainsKey(topic))
        {
            _isServed[topic] = false;
            _waiting.Enqueue((topic, sync.Demand()));
        }
    }

    /// <summary>The next use of the name may have another entry.</summary>
    public void OnPurged(Topic topic)
    {
        if (store.ListOf(topic) is null && _isServed.GetValueOrDefault(topic))
        {
            _isServed.TryRemove(topic, out _);
        }
    }

    /// <summary>Follows the settings, and serves the topics whose questions have been answered.</summary>
    public void Update()
    {
        if (_isUsed != keeper.Organisations > 0)
        {
            _isUsed = keeper.Organisations > 0;
            foreach (Topic topic in store.TopicNames.Order())
            {
                OnStored(topic);
            }
        }

        while (_waiting.TryPeek(out (Topic Topic, ulong Question) next) && sync.IsAnswered(next.Question))
        {
            _waiting.Dequeue();
            _isServed[next.Topic] = true;
            outputs.TopicRose(next.Topic);
        }
    }
}
