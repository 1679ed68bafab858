using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Receiving;

/// <summary>The streams of one topic, as far as their receiver knows them, and the links between them (R2).</summary>
internal sealed class ReceivedStreams(Committee committee, Cursor start, ReceiverOptions options)
{
    private OrderedDictionary<StreamId, ReceivedStream> _streams = [];

    public int Count => _streams.Count;

    /// <summary>In the order in which they became known.</summary>
    public OrderedDictionary<StreamId, ReceivedStream>.ValueCollection All => _streams.Values;

    /// <summary>X6: no stream up to this counter is delivered or waited for.</summary>
    public ulong? PurgedUpTo { get; set; }

    public IEnumerable<StreamId> Ids => _streams.Keys.Union(start.Positions.Keys);

    /// <summary>Forgets streams and their positions, and returns those that were followed.</summary>
    public List<ReceivedStream> Remove(HashSet<StreamId> ids)
    {
        List<ReceivedStream> removed = [.. _streams.Values.Where(stream => ids.Contains(stream.Id))];
        _streams = removed.Count == 0 ? _streams : new(_streams.Where(pair => !ids.Contains(pair.Key)));
        foreach (StreamId id in ids)
        {
            start.Forget(id);
        }

        return removed;
    }

    public ReceivedStream? Find(StreamId id) => _streams.TryGetValue(id, out ReceivedStream? stream) ? stream : null;

    /// <summary>Known, or one more may be followed.</summary>
    public bool Admits(StreamId id) => _streams.Count < options.StreamsMax || _streams.ContainsKey(id);

    /// <summary>The stream, which becomes known if it is not.</summary>
    public ReceivedStream For(StreamId id)
    {
        if (!_streams.TryGetValue(id, out ReceivedStream? stream))
        {
            stream = new ReceivedStream(id, start.PositionOf(id), committee, options);
            _streams.Add(id, stream);
        }

        return stream;
    }

    /// <summary>What the first batch of a range links to; null when it is not the first of a linked incarnation.</summary>
    public Slot? LinkTargetOf(CertifiedRange range) =>
        range.Statements[0].Statement.Ancestor is { Kind: AncestorKind.Link } link && !IsPurged(link)
            ? new Slot(new StreamHeader(committee.Cluster, range.Header.Publisher, start.Topic, link.Incarnation).Id, link.Sequence)
            : null;

    /// <summary>From the lowest slot of each stream of which something is missing.</summary>
    public Cursor ToCursor()
    {
        Cursor cursor = start.Copy();
        foreach (ReceivedStream stream in _streams.Values)
        {
            cursor.Set(stream.Id, new CursorPosition(stream.Missing));
        }

        return cursor;
    }

    public Cursor ToDelivered()
    {
        Cursor cursor = start.Copy();
        foreach (ReceivedStream stream in _streams.Values.Where(stream => stream.Next > start.PositionOf(stream.Id).Next))
        {
            cursor.Set(stream.Id, stream.Position);
        }

        return cursor;
    }

    private bool IsPurged(Ancestor link) =>
#if PLANTED
        !Crypto.Planted.Is("reader-awaits-purged-link") &&
#endif
        link.Incarnation.Counter <= PurgedUpTo;
}
