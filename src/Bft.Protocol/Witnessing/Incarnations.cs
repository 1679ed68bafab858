using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>All lists of live incarnations of a witness. Rule W11: a key that may publish cannot make it remember any number of streams.</summary>
/// <remarks>
/// A list is rebuilt from records: an incarnation is listed by its first acked batch, and goes by a <see cref="RetiredRecord"/> that stands before the
/// newcomer's first ack. One that was never acked in leaves without a trace. Lists: one per publisher and topic that a policy admits and that was used.
/// </remarks>
internal sealed class Incarnations(NodeLimits limits)
{
    /// <summary>Most originals in one refusal; the wire's limit.</summary>
    private const int OriginalsMax = 256;

    private readonly OrderedDictionary<(PublicKey Publisher, Topic Topic), IncarnationList> _lists = [];
    private readonly SteadyClock _clock = new();

    public void OnTick(long now) => _clock.OnTick(now);

    /// <summary>B2: a restore has closed the incarnations below this counter.</summary>
    public ulong EraStart { get; set; }

    public bool IsBarred(StreamHeader header) => Find(header)?.HighestBarred >= header.Incarnation;

    /// <summary>Tells whether the incarnation can never be listed again, however many witnesses ack in it.</summary>
    public bool IsClosed(StreamHeader header) => IsBarred(header) || Find(header)?.HighestForgotten >= header.Incarnation;

    public void RestoreBarred(StreamHeader header)
    {
        if (!IsBarred(header))
        {
            ListOf(header).HighestBarred = header.Incarnation;
        }
    }

    public void RestoreForgotten(StreamHeader header)
    {
        if (!(Find(header)?.HighestForgotten >= header.Incarnation))
        {
            ListOf(header).HighestForgotten = header.Incarnation;
        }
    }

    /// <summary>S2: returns the marks that earlier releases left, for a checkpoint.</summary>
    public IEnumerable<WitnessRecord> RememberedMarks(ClusterId cluster) =>
    [
        .. Marks(cluster, list => list.HighestBarred).Select(header => new BarredRecord(header)),
        .. Marks(cluster, list => list.HighestForgotten).Select(header => new ForgottenMarkRecord(header)),
    ];

    /// <summary>Makes room for a stream that is not listed; gives the reason when there may be none.</summary>
    /// <param name="header">The newcomer.</param>
    /// <param name="isSupported">Whether a quorum may have acked its next batch. A retired incarnation then returns to the list.</param>
    /// <param name="effects">Gets the record of one that is retired for it.</param>
    /// <param name="forgotten">The stream that made room, if nothing was acked or kept in it.</param>
    public RefusalReason? Admit(StreamHeader header, bool isSupported, WitnessEffects effects, out StreamWitness? forgotten)
    {
        forgotten = null;
        IncarnationList list = ListOf(header);
#if PLANTED
        isSupported &= !Crypto.Planted.Is("retired-never-finished");
#endif
        bool mayJoin = list.IsAboveMark(header.Incarnation) || (isSupported && !IsClosed(header));
#if PLANTED
        mayJoin |= Crypto.Planted.Is("retired-acked");
#endif
        if (!mayJoin)
        {
            return RefusalReason.Retired;
        }

        if (!list.TryMakeRoom(EraStart, out StreamWitness? leaving))
        {
            return RefusalReason.Full;
        }

        if (leaving is not null)
        {
            bool isAcked = leaving.LastAckedAt is not null;
            list.Remove(leaving);
            if (isAcked)
            {
                effects.Records.Add(new RetiredRecord(leaving.Header!));
                list.Retire(leaving.Header!.Incarnation);
            }

            forgotten = leaving.IsForgettable ? leaving : null;
        }

        return null;
    }

    /// <summary>X2: the purge's counter replaces a list in which nothing higher was ever live.</summary>
    public void OnPurged(StreamWitness stream, PurgedTopics purged)
    {
        StreamHeader header = stream.Header!;
        stream.ListedIn?.Remove(stream);
        if (Find(header) is { Live.Count: 0 } list
            && Array.TrueForAll([list.HighestRetired, list.HighestForgotten, list.HighestBarred], mark =>
                purged.Covers(header.Topic, mark ?? default)))
        {
            _lists.Remove((header.Publisher, header.Topic));
        }
    }

    public bool IsRetired(StreamHeader header) => Find(header)?.IsAboveMark(header.Incarnation) == false;

    /// <summary>A stream that was admitted, or is being replayed, is live.</summary>
    public void Join(StreamWitness stream)
    {
        if (stream.ListedIn is null)
        {
            ListOf(stream.Header!).Add(stream);
        }
    }

    /// <summary>W9: a retirement is replayed.</summary>
    public void RestoreRetired(StreamHeader header, StreamWitness? stream)
    {
        IncarnationList list = ListOf(header);
        list.Retire(header.Incarnation);
        if (stream is not null)
        {
            list.Remove(stream);
        }
    }

    /// <summary>S2: the lists as a checkpoint has them. What was never acked in is nothing to remember.</summary>
    public IEnumerable<IncarnationsRecord> Remembered() => _lists
        .Select(pair => pair.Value.Remembered(pair.Key.Publisher, pair.Key.Topic))
        .Where(record => record.HighestRetired is not null || record.Live.Count > 0);

    /// <summary>S2: a checkpoint's list is replayed; its streams were before it.</summary>
    public void Restore(IncarnationsRecord record, Func<StreamId, StreamWitness?> streamOf)
    {
        if (!_lists.TryGetValue((record.Publisher, record.Topic), out IncarnationList? list))
        {
            list = new IncarnationList(limits, _clock);
            _lists.Add((record.Publisher, record.Topic), list);
        }

        list.Restore(record, streamOf);
    }

    /// <summary>A refusal that shows the live incarnations.</summary>
    public PublisherRefusal Refuse(BatchStatement about, RefusalReason reason)
    {
        IncarnationList list = ListOf(about.Header);
        return new PublisherRefusal(about.Header, new Refusal(about.Reference.Slot, reason) { Live = list.Originals(OriginalsMax) }) { LiveTips = list.Tips() };
    }

    private IEnumerable<StreamHeader> Marks(ClusterId cluster, Func<IncarnationList, Incarnation?> markOf) => _lists
        .Select(pair => markOf(pair.Value) is { } mark ? new StreamHeader(cluster, pair.Key.Publisher, pair.Key.Topic, mark) : null)
        .OfType<StreamHeader>();

    private IncarnationList? Find(StreamHeader header) => _lists.GetValueOrDefault((header.Publisher, header.Topic));

    private IncarnationList ListOf(StreamHeader header)
    {
        (PublicKey Publisher, Topic Topic) key = (header.Publisher, header.Topic);
        if (!_lists.TryGetValue(key, out IncarnationList? list))
        {
            list = new IncarnationList(limits, _clock);
            _lists.Add(key, list);
        }

        return list;
    }
}
