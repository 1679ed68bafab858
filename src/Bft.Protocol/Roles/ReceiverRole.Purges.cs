using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Roles;

// What a purge of its topic or a restore of the cluster means to a receiver. Rules X6 and B6.
public sealed partial class ReceiverRole
{
    /// <summary>
    /// The streams that the receiver waits for, or with <paramref name="all"/> every stream that it has a position in.
    /// </summary>
    internal IEnumerable<StreamId> StreamsToCheck(bool all) => all ? _streams.Ids : _watched.Select(stream => stream.Id);

    /// <summary>For the simulator's checkers: the streams whose next batch waits for nothing any more.</summary>
    internal int DeliverableStreams => _isStopped ? 0
        : _streams.All.Count(stream => stream.Head is { Batch: not null } head && stream.IsLinkDelivered && stream.IsHeldByEnough(head));

    internal bool IsListedBy(WitnessIndex witness, StreamId stream) => ListedTipOf(witness, stream) is not null;

    internal Sequence? ListedTipOf(WitnessIndex witness, StreamId stream) => _watchedTips.TipOf(witness, stream);

    /// <summary>Tells whether a statement or a link has shown that a stream is above the purge.</summary>
    internal bool IsNamed(StreamId stream) => _streams.Find(stream)?.Counter is not null;

    /// <summary>
    /// A correct witness has purged the topic up to a counter. Returns the streams that are known to be gone thereby.
    /// </summary>
    internal StreamId[] OnPurged(ulong counter, ReceiverEffects effects)
    {
        _streams.PurgedUpTo = counter;
        StreamId[] gone = [.. _streams.All.Where(stream => stream.Counter <= counter).Select(stream => stream.Id)];
        OnGone(gone, effects);
        return gone;
    }

    /// <summary>Forgets purged streams, and delivers what has waited for them.</summary>
    internal void OnGone(IEnumerable<StreamId> ids, ReceiverEffects effects)
    {
        List<ReceivedStream> gone = _streams.Remove([.. ids]);
        _watched.RemoveAll(stream => _streams.Find(stream.Id) is null);
        _cut.RemoveAll(stream => _streams.Find(stream.Id) is null);
        foreach (ReceivedStream stream in gone)
        {
            (long bytes, int batches) = stream.SkipTo(new Sequence(Sequence.MaxValue));
            _bufferedBytes -= bytes;
            _bufferedBatches -= batches;
        }

#if PLANTED
        gone = Crypto.Planted.Is("reader-stuck-after-purge") ? [] : gone;
#endif
        foreach (ReceivedStream follower in gone.SelectMany(stream => stream.TakeReleasedFollowers()))
        {
            if (!_isStopped && _streams.Find(follower.Id) == follower)
            {
                Deliver(follower, effects);
            }
        }
    }

    /// <summary>B6: a reader may know only a stream's id, and its tips then show whether it is closed.</summary>
    internal void OnToldEpoch(WitnessIndex from, QuorumCertificate tip)
    {
        if (_committee.IsBeforeRestore(tip.Epoch) && _streams.Find(tip.Batch.Stream) is { } stream)
        {
            stream.ClosedAt = stream.ClosedAt.With(from);
        }
    }

    /// <summary>B6: the rest of a stream is lost, so the reader skips what it waits for there.</summary>
    internal void OnLost(StreamId id, ReceiverEffects effects)
    {
        if (!_isStopped && _streams.Find(id) is { Awaited: { } last } stream)
        {
            Skip(stream, last.Following, isLost: true, effects);
        }
    }

    /// <summary>A closed stream does not grow, so a list still counts when its witness is no longer watched.</summary>
    private void FindLost(WitnessIndex listed, ReceiverEffects effects)
    {
        if (_committee.Restores is [])
        {
            return;
        }

        foreach (ReceivedStream stream in _watched.FindAll(stream => stream.Awaited is not null))
        {
            bool hasMore = ListedTipOf(listed, stream.Id) >= stream.Next;
            stream.EndedAt = hasMore ? stream.EndedAt.Without(listed) : stream.EndedAt.With(listed);
            if (stream.IsClosed && stream.EndedAt.Count >= _committee.Size.Responsive)
            {
                OnLost(stream.Id, effects);
            }
        }
    }
}
