using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Sends batches and rounds to one reader of a relay, and knows how far those have brought it in each stream.</summary>
internal sealed class ReaderProgress(Topic topic, FeedOutput output)
{
    private const int UnknownStreamsMax = 1024;

    private readonly Cursor _next = new(topic);
    private readonly HashSet<StreamHeader> _unnamed = []; // whose last batch no round has named; bound: the topic's streams

    /// <summary>The round that was sent last.</summary>
    public HeadRound LastRound { get; private set; } = null!;

    public ulong PurgedUpTo { get; private set; }

    /// <summary>H2: whether the reader holds a batch back until heads name it.</summary>
    public bool OwesRound => _unnamed.Count > 0;

    public Cursor CopyCursor() => _next.Copy();

    /// <summary>A reader may be ahead of the heads, but cannot make the relay keep any number of invented streams.</summary>
    public void Begin(Cursor from, HeadRound round)
    {
        StreamId[] listed = [.. round.Streams.Select(stream => stream.Header.Id).Where(from.Positions.ContainsKey)];
        foreach (StreamId stream in listed.Concat(from.Positions.Keys.Except(listed).Take(UnknownStreamsMax)))
        {
            _next.Set(stream, new CursorPosition(from.PositionOf(stream).Next));
        }
    }

    public Sequence NextOf(StreamHeader stream) =>
        HeadRound.IsPurged(stream.Incarnation, PurgedUpTo) ? new Sequence(Sequence.MaxValue) : _next.PositionOf(stream.Id).Next;

    public bool HasReached(HeadRound round) => round.Streams.All(stream => NextOf(stream.Header) >= stream.Due);

    public bool IsNext(BatchStatement batch) => batch.Sequence == NextOf(batch.Header)
        && (batch.Ancestor is not { Kind: AncestorKind.Link } link || IsLinkDelivered(batch.Header, link));

    public Task SendAsync(HeadRound round)
    {
        HeadRound agreeing = RoundSummary.Of([round], []).WithoutDissenters(round, ReachedOf);
        if (IsReachedByItself(round) && IsReachedByItself(agreeing))
        {
            round = agreeing;
        }

        LastRound = round;
        PurgedUpTo = Math.Max(PurgedUpTo, round.PurgedUpTo);
        foreach (CredibleStream stream in round.Streams.Where(stream => stream.Floor > NextOf(stream.Header)))
        {
            _next.Set(stream.Header.Id, new CursorPosition(stream.Floor));
        }

        foreach (CredibleStream stream in round.Streams.Where(stream => stream.End >= ReachedOf(stream.Header.Id).End))
        {
            _unnamed.Remove(stream.Header);
        }

        _unnamed.RemoveWhere(stream => HeadRound.IsPurged(stream.Incarnation, PurgedUpTo));
        return output.WriteAsync(round, HasReached(round));
    }

    public void Add(ReceivedBatch batch)
    {
        _next.Advance(batch.Batch.Reference);
        _unnamed.Add(batch.Batch.Statement.Statement.Header);
        output.Add(batch);
    }

    private SlotRange ReachedOf(StreamId stream) => new(Sequence.Zero, _next.PositionOf(stream).Next);

    /// <summary>Tells whether the reader has all that a round names, apart from what that round shows to be deleted.</summary>
    private bool IsReachedByItself(HeadRound round) => !RoundSummary.Of([round], []).MissingOf(round, ReachedOf).Any();

    /// <summary>B7: a closed stream waits only for as much of its link's target as the restored witnesses have.</summary>
    private bool IsLinkDelivered(StreamHeader stream, Ancestor link)
    {
        StreamHeader target = new(stream.Cluster, stream.Publisher, topic, link.Incarnation);
        return NextOf(target) > link.Sequence || (LastRound.Committee.HasClosed(stream.Incarnation)
            && NextOf(target) >= LastRound.Streams.FirstOrDefault(one => one.Header.Id == target.Id).End);
    }
}
