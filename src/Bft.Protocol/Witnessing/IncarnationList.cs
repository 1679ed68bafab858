using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>One publisher's incarnations in one topic: the live ones, in the order in which they were last acked in, and the highest retired one. Rule W11.</summary>
/// <remarks>At most <see cref="NodeLimits.LiveIncarnationsMax"/> are live. A retired one keeps its acks, which C3 bounds.</remarks>
internal sealed class IncarnationList(NodeLimits limits, SteadyClock clock)
{
    /// <summary>Acks older than this hold an incarnation no more. Unit: milliseconds.</summary>
    public const long FreshAckAge = 30_000;

    private const int ShownMax = 8; // a publisher finishes four, and asks for the highest (P7)

    private StreamWitness[] _live = []; // mostly one: no list around it

    /// <summary>A publisher alone cannot bring an incarnation at or below this one back into the list.</summary>
    public Incarnation? HighestRetired { get; private set; }

    /// <summary>A release before 0.3.0 may have forgotten acks at or below this incarnation, so none of those is listed again.</summary>
    public Incarnation? HighestForgotten { get; set; }

    /// <summary>Release 0.2.0 barred the incarnations up to this one in a take-over. They get no ack, listed or not.</summary>
    public Incarnation? HighestBarred { get; set; }

    /// <summary>Acked in longest ago first; those never acked in before all others.</summary>
    public IReadOnlyList<StreamWitness> Live => _live;

    public bool IsAboveMark(Incarnation incarnation) => HighestRetired is not { } mark || incarnation > mark;

    /// <summary>Who must go for a newcomer; null when there is room. False when none may go.</summary>
    public bool TryMakeRoom(ulong eraStart, out StreamWitness? leaving)
    {
        leaving = null;
        if (_live.Length < limits.LiveIncarnationsMax)
        {
            return true;
        }

        // B2: no certificate can follow the acks in a closed stream.
        leaving = Array.Find(_live, stream => IsIdle(stream) || stream.Header!.Incarnation.Counter < eraStart);
        return leaving is not null;
    }

    public void Add(StreamWitness stream)
    {
        int place = Array.FindIndex(_live, other => other.LastAckedAt is not null);
        place = place < 0 ? _live.Length : place;
        _live = [.. _live[..place], stream, .. _live[place..]];
        (stream.ListedIn, stream.LastAckedAt) = (this, null);
    }

    public void OnAck(StreamWitness stream)
    {
        stream.LastAckedAt = clock.Elapsed;
        int place = Array.LastIndexOf(_live, stream); // The busy ones are at the end of a list that may be long.
        _live.AsSpan(place + 1).CopyTo(_live.AsSpan(place));
        _live[^1] = stream;
    }

    /// <summary>Takes a stream from the list; what it acked stays.</summary>
    public void Remove(StreamWitness stream)
    {
        _live = [.. _live.Where(other => other != stream)];
        stream.ListedIn = null;
    }

    /// <summary>Raises the mark.</summary>
    public void Retire(Incarnation incarnation) => HighestRetired = IsAboveMark(incarnation) ? incarnation : HighestRetired;

    /// <summary>The stored tips of the live incarnations acked in last, whose originals a refusal shows too.</summary>
    public IReadOnlyList<BatchRef> Tips() => [.. Shown.Where(stream => stream.IsTipSigned).Select(stream => stream.StoredTip!.Value)];

    /// <summary>What a refusal shows of what is above the stored tips: the newest original of each of those incarnations, then the one before of each, and so on. Nothing whose ack is not durable (W1).</summary>
    public IReadOnlyList<SignedStatement> Originals(int max)
    {
        List<VerifiedStatement>[] shown = [.. Shown.Select(stream => stream.ShownOriginals(max))];
        return
        [
            .. Enumerable.Range(0, shown.Select(originals => originals.Count).DefaultIfEmpty(0).Max())
                .SelectMany(depth => shown.Where(originals => depth < originals.Count).Select(originals => originals[depth]))
                .Take(max)
                .Select(SignedStatement.From),
        ];
    }

    public IncarnationsRecord Remembered(PublicKey publisher, Topic topic) => new(
        publisher, topic, HighestRetired, [.. _live.Where(stream => stream.LastAckedAt is not null).Select(stream => stream.Id)], []);

    public void Restore(IncarnationsRecord record, Func<StreamId, StreamWitness?> streamOf)
    {
        foreach (StreamWitness listed in _live)
        {
            listed.ListedIn = null;
        }

        HighestRetired = record.HighestRetired;
        _live = [.. record.Live.Select(streamOf).OfType<StreamWitness>()];
        foreach (StreamWitness live in _live)
        {
            live.ListedIn = this;
            live.LastAckedAt = clock.Elapsed;
        }

        // Earlier releases listed the retired streams without a certificate, and forgot the oldest once that list was full.
        if (record.Retired.Count > 0 && record.Retired.Count >= limits.RetiredIncarnationsMax)
        {
            HighestForgotten = HighestRetired;
        }
    }

    private IEnumerable<StreamWitness> Shown => _live.TakeLast(ShownMax);

    private bool IsIdle(StreamWitness stream) => stream.LastAckedAt is not { } at || !stream.HasUncertifiedAck || clock.Elapsed - at > FreshAckAge;
}
