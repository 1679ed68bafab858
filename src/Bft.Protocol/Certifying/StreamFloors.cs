using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Certifying;

/// <summary>What the witnesses say about the lower end of one stream, and when that makes a floor acceptable. Rules R4 and S3.</summary>
/// <remarks>
/// <para>Receiver and lagging witness count alike; the witness tells its own tip like anybody else's, since it is among those that lack the slot.</para>
/// <para>Why both counts: with f + 1 floors one correct witness has really cut the slot, so that it was certified; and of n − f witnesses that lack it
/// at least n − 2f are correct, so that whoever else may have it need not be waited for. Keeps three numbers per witness, whatever is told.</para>
/// </remarks>
internal sealed class StreamFloors(Committee committee)
{
    private const int UnservedMax = 3;

    /// <summary>What was named longer ago says nothing about how fast floors rise. Unit: ticks.</summary>
    private const long RoundTicksMax = 3000;

    private readonly Sequence?[] _floors = new Sequence?[committee.IndexEnd];
    private readonly Sequence?[] _ends = new Sequence?[committee.IndexEnd];
    private readonly int[] _unserved = new int[committee.IndexEnd];
    private WitnessSet _inVain; // served from above what had been accepted
    private long _since; // when the first of them did
    private (Sequence OfCorrect, long At)? _lastRound;

    /// <summary>B4: whether one floor is enough, because only the newest snapshot may know of a deletion.</summary>
    internal bool TrustsOne { get; set; }

    /// <summary>The highest floor that this witness proved; null when it named none.</summary>
    public Sequence? FloorOf(WitnessIndex witness) => _floors[witness.Value];

    /// <summary>A witness showed its stored tip. An older one that comes later changes nothing.</summary>
    /// <param name="from">Speaks for itself alone: a tip below the truth is one of at most f lies.</param>
    /// <param name="tip">The slot; null when it says that it stores nothing of the stream.</param>
    public void OnTip(WitnessIndex from, Sequence? tip)
    {
        Sequence end = tip?.Following ?? Sequence.Zero;
        _ends[from.Value] = _ends[from.Value] is { } known && known > end ? known : end;
    }

    /// <summary>Its tip is not followed any more: it may store more by now.</summary>
    public void ForgetTip(WitnessIndex witness) => _ends[witness.Value] = null;

    /// <summary>A witness named its floor. False, and nothing changed, when the certificate does not prove that there is one so high.</summary>
    /// <param name="from">Whose.</param>
    /// <param name="floor">The lowest slot whose body it keeps.</param>
    /// <param name="certificate">Of this stream; counts at or above <paramref name="floor"/> − 1.</param>
    public bool OnFloor(WitnessIndex from, Slot floor, VerifiedCertificate certificate)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        if (certificate.Batch.Stream != floor.Stream || certificate.Batch.Sequence.Following < floor.Sequence)
        {
            return false;
        }

        _floors[from.Value] = _floors[from.Value] is { } known && known > floor.Sequence ? known : floor.Sequence;
        return true;
    }

    /// <summary>A witness did not serve the slot that it had named as its floor. After <see cref="UnservedMax"/> times what it names counts no more, as long as another floor is left to go on from.</summary>
    /// <remarks>
    /// Otherwise one liar names the next slot, and the next, and is believed for ever. Not at once, and that it lacks the slot is counted still: retention moves the floors of
    /// correct witnesses too; the only other floor may be a liar's, above all that they keep.
    /// </remarks>
    public void OnUnserved(WitnessIndex from) => _unserved[from.Value]++;

    /// <summary>The same for a receiver, which goes from one witness to the next: meanwhile retention may move all floors above what was accepted, again and again.</summary>
    /// <param name="wanted">The slot that may be given up.</param>
    /// <param name="server">Who serves now, from the floor on that it named last. When n − f served in vain for a second time, that is where to go on, unless it is higher than floors rise in one round: a liar gains no more.</param>
    /// <param name="now">In ticks.</param>
    public Sequence? Accepted(Sequence wanted, WitnessIndex server, long now)
    {
        Sequence? accepted = Accepted(wanted);
        if (accepted is null || FloorOf(server) is not { } served || accepted >= served)
        {
            return accepted;
        }

        if (_inVain.Count == 0 || now - _since > RoundTicksMax)
        {
            (_inVain, _since) = (WitnessSet.Empty, now);
        }

        _inVain = _inVain.With(server);
        if (_inVain.Count < committee.Size.Responsive)
        {
            return accepted;
        }

        Sequence ofCorrect = committee.HighestOfCorrect(_floors)!.Value; // f + 1 named one
        bool isNear = _lastRound is var (before, at) && now - at <= RoundTicksMax && served.Value <= ofCorrect.Value + (ofCorrect.Value - before.Value);
        (_inVain, _lastRound) = (WitnessSet.Empty, (ofCorrect, now));
        return isNear ? served : ofCorrect;
    }

    /// <summary>What was accepted is served.</summary>
    public void OnServed() => _inVain = WitnessSet.Empty;

    /// <summary>The floor to go on from, when <paramref name="wanted"/> may be given up: n − f witnesses lack it, f + 1 of them by floor. The lowest one named by a witness that serves.</summary>
    public Sequence? Accepted(Sequence wanted)
    {
        int lacking = 0;
        int byFloor = 0;
        Sequence? lowest = null;
        Sequence? lowestServed = null;
        foreach (WitnessIndex witness in committee.Members)
        {
            if (_floors[witness.Value] is { } floor && floor > wanted)
            {
                byFloor++;
                lacking++;
                lowest = lowest < floor ? lowest : floor;
                lowestServed = _unserved[witness.Value] >= UnservedMax || lowestServed < floor ? lowestServed : floor;
            }
            else if (_ends[witness.Value] is { } end && end <= wanted)
            {
                lacking++;
            }
        }

        return lacking >= committee.Size.Responsive && (TrustsOne || byFloor >= committee.Size.OneCorrect) ? lowestServed ?? lowest : null;
    }
}
