using System.Collections.Concurrent;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>Counts the batches that a witness has seen a certificate for and has not stored yet.</summary>
/// <remarks>The core's thread writes, and any thread counts.</remarks>
internal sealed class UnstoredBatches
{
    private readonly ConcurrentDictionary<StreamId, Sequence> _certified = new(); // bound: the certified streams

    public void Forget(StreamId stream) => _certified.TryRemove(stream, out _);

    public void OnCertificate(Slot certified)
    {
        if (!_certified.TryGetValue(certified.Stream, out Sequence known) || known < certified.Sequence)
        {
            _certified[certified.Stream] = certified.Sequence;
        }
    }

    public void OnStored(Slot tip)
    {
        if (_certified.TryGetValue(tip.Stream, out Sequence known) && known <= tip.Sequence)
        {
            _certified.TryRemove(tip.Stream, out _);
        }
    }

    public long Count(BatchStore store) => _certified.Sum(stream =>
        Math.Max(0, (long)stream.Value.Following.Value - (store.TryFind(stream.Key, out StreamLog? log) ? (long)log.End.Value : 0)));
}
