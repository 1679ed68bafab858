using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The readers of a session or shared group, one for each topic. Use it under the hub's lock.</summary>
/// <param name="hub">The gateway.</param>
/// <param name="wake">Is called on any thread when there may be more to read.</param>
internal sealed class ReaderSet(Hub hub, Action wake)
{
    private readonly List<FeedReader> _readers = []; // bound: Limits.Topics
    private bool _isStarted;
    private int _turn;

    /// <summary>Whether retention has deleted messages that a reader had not read.</summary>
    public bool HasGap { get; private set; }

    public byte[][] Snapshot() => [.. _readers.Select(reader => reader.Done.Encode())];

    public void Restore(IEnumerable<byte[]> saved)
    {
        foreach (Cursor cursor in saved.Select(Cursors.Parse).Where(cursor => hub.Feeds.ContainsKey(cursor.Topic)))
        {
            _readers.Add(new FeedReader(hub, hub.Feeds[cursor.Topic], cursor));
        }
    }

    /// <summary>Reads exactly these topics. One that is new is read from now on.</summary>
    public void Follow(IEnumerable<string> topics)
    {
        HashSet<Topic> wanted = [.. topics.Select(name => new Topic(name))];
        foreach (FeedReader unwanted in _readers.FindAll(reader => !wanted.Remove(reader.Topic)))
        {
            unwanted.Stop();
            _readers.Remove(unwanted);
        }

        _readers.AddRange(hub.Feeds.Values.Where(feed => wanted.Contains(feed.Topic) && feed.Ready.IsCompleted).Select(feed => new FeedReader(hub, feed, feed.Now())));
        if (_isStarted)
        {
            Start();
        }
    }

    public void Start()
    {
        _isStarted = true;
        _readers.ForEach(reader => reader.Start(wake, _ => HasGap = true));
    }

    public void Stop()
    {
        _isStarted = false;
        _readers.ForEach(reader => reader.Stop());
    }

    /// <summary>Returns the next wanted message, taking the topics in turn, and passes over the others.</summary>
    public (Entry Entry, FeedReader Reader)? TryRead(Predicate<Entry> isWanted)
    {
        for (int i = 0; i < _readers.Count; i++)
        {
            FeedReader reader = _readers[_turn = (_turn + 1) % _readers.Count];
            while (!HasGap && reader.TryRead() is { } entry && !HasGap)
            {
                if (isWanted(entry))
                {
                    return (entry, reader);
                }

                reader.Pass(entry);
            }
        }

        return null;
    }
}
