using System.Runtime.InteropServices;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>P8, P9: claims released streams from one committee until it wins one, and gives the stream up at the end.</summary>
/// <param name="committee">The witnesses.</param>
/// <param name="offers">Chooses the releases.</param>
/// <param name="certificates">Verifies the certificate of a released batch.</param>
/// <param name="timeouts">The publisher's timeouts.</param>
/// <param name="random">Gives random bits for nonces.</param>
/// <param name="send">Sends a frame to all witnesses that are connected.</param>
internal sealed class StreamClaims(
    Committee committee, ReleaseOffers offers, AckVerifier certificates, PublisherPatience timeouts, Func<ulong> random, Action<ClaimFrame> send)
{
    private Request? _open;
    private long _ticks;
    private long? _slowestRound; // the most ticks that n − f answers have taken, beginning with the standings

    /// <summary>The request that waits for answers. A witness that connects late is sent it too.</summary>
    public ClaimFrame? Open => _open?.Frame;

    /// <summary>The release that a quorum has granted, with the certificate of its batch.</summary>
    public (Release Release, VerifiedCertificate Tip)? Won { get; private set; }

    public void OnStanding(WitnessIndex witness, ReleaseOffer? offer)
    {
        if (offer is not null)
        {
            offers.Add(witness, offer);
        }
    }

    public void OnGrant(WitnessIndex witness, GrantReply reply)
    {
        if (_open is not { } open || open.Frame.Nonce != reply.Nonce || open.Answered.Contains(witness))
        {
            return;
        }

        open.Answered = open.Answered.With(witness);
        open.Grants += reply.IsGranted ? 1 : 0;
        if (open.Answered.Count == committee.Size.Responsive)
        {
            // The others may be down, so they get only as long again.
            open.Deadline = _ticks + Math.Max(timeouts.HandOverTicks, _ticks - open.SentAt);
            _slowestRound = Math.Max(_slowestRound ?? 0, _ticks - open.SentAt);
        }

        if (reply.Offer is { } offer)
        {
            offers.Add(witness, offer);
        }

        if (open.Tip is null && reply.Certificate is { } shown && shown.Batch == open.Release.Tip
            && certificates.TryVerify(shown, out VerifiedCertificate? tip, out _) && tip.Epoch == committee.Epoch)
        {
            open.Tip = tip;
        }
    }

    public void OnTick() => _ticks++;

    /// <summary>Judges the open claim, and makes the next if it is lost. Returns false when there is no more to wait for.</summary>
    /// <inheritdoc cref="ReleaseOffers.Next"/>
    public bool GoOn(Incarnation highest, bool isOverlapping)
    {
        if (_open is { } open)
        {
            int needed = committee.Size.Quorum;
#if PLANTED
            needed = Planted.Is("release-won-without-quorum") ? committee.Size.OneCorrect : needed;
#endif
            if (open.Grants >= needed && open.Tip is { } tip)
            {
                (Won, _open) = ((open.Release, tip), null);
                return false;
            }

            // n − f answers are awaited even for a lost claim, because their offers decide what comes next.
            int pending = PendingOf(open, committee.Set);
            bool isAnswered = pending <= committee.Size.FaultyMax;
            if (_ticks < open.Deadline && pending > 0 && (!isAnswered || open.Grants + pending >= needed))
            {
                return true;
            }

            Withdraw();
            _open = null;
            if (!isAnswered)
            {
                return false;
            }
        }

        if (offers.Next(highest, isOverlapping) is { } next)
        {
            Send(ClaimStep.Claim, next, NewNonce());
        }

        return _open is not null;
    }

    /// <summary>Gives up the open claim, if there is one. Its grants are never counted again.</summary>
    public void Withdraw()
    {
        if (_open is { } open)
        {
            Send(ClaimStep.Withdraw, open.Release, open.Frame.Nonce);
        }
    }

    public void Release(Release release) => Send(ClaimStep.Release, release, NewNonce());

    /// <summary>Tells whether a quorum can still confirm the last request, and has not yet.</summary>
    public bool AwaitsQuorum(WitnessSet connected) => _open is { } open && open.Answered.Count < committee.Size.Quorum
        && open.Answered.Count + PendingOf(open, connected) >= committee.Size.Quorum;

    private int PendingOf(Request request, WitnessSet among) =>
        committee.Members.Count(witness => among.Contains(witness) && !request.Answered.Contains(witness));

    private Digest NewNonce() => new(MemoryMarshal.AsBytes<ulong>([random(), random(), random(), random()]));

    private void Send(ClaimStep step, Release release, Digest nonce)
    {
        // A new stream stays for ever and needs the same witnesses, so slow ones are given more time.
        _slowestRound ??= _ticks;
        _open = new Request(new ClaimFrame(step, release.Encode(), nonce), release, _ticks)
        {
            Deadline = _ticks + Math.Max(2L * timeouts.ResendFirstTicks, Math.Min(4 * _slowestRound.Value, timeouts.ResendMaxTicks)),
        };
        send(_open.Frame);
    }

    private sealed record Request(ClaimFrame Frame, Release Release, long SentAt)
    {
        public long Deadline { get; set; }

        public WitnessSet Answered { get; set; }

        public int Grants { get; set; }

        public VerifiedCertificate? Tip { get; set; }
    }
}
