using System.Runtime.InteropServices;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>P8, P9: claims released streams from one committee until it wins one, and gives the stream up at the end.</summary>
/// <param name="sessions">The publisher's sessions with that _committee.</param>
/// <param name="isValid">Tells whether a release is the publisher's own, and of a stream that is still open.</param>
/// <param name="timeouts">The publisher's timeouts.</param>
/// <param name="random">Gives random bits for nonces.</param>
/// <param name="outputs">Sends the requests.</param>
internal sealed class StreamClaims(
    PublisherSessions sessions, Predicate<Release> isValid, PublisherTimeouts timeouts, Func<ulong> random, IPublisherOutputs outputs)
{
    private readonly Committee _committee = sessions.Committee;
    private readonly ReleaseOffers _offers = new(sessions.Committee.Size, timeouts.SpareStreams, isValid, random);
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
            _offers.Add(witness, offer);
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
        if (open.Answered.Count == _committee.Size.Responsive)
        {
            // The others may be down, so they get only as long again.
            open.Deadline = _ticks + Math.Max(timeouts.HandOverTicks, _ticks - open.SentAt);
            _slowestRound = Math.Max(_slowestRound ?? 0, _ticks - open.SentAt);
        }

        if (reply.Offer is { } offer)
        {
            _offers.Add(witness, offer);
        }

        if (open.Tip is null && reply.Certificate is { } shown && shown.Batch == open.Release.Tip
            && sessions.Certificates.TryVerify(shown, out VerifiedCertificate? tip, out _) && tip.Epoch == _committee.Epoch)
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
            int needed = _committee.Size.Quorum;
#if PLANTED
            needed = Planted.Is("release-won-without-quorum") ? _committee.Size.OneCorrect : needed;
#endif
            if (open.Grants >= needed && open.Tip is { } tip)
            {
                (Won, _open) = ((open.Release, tip), null);
                return false;
            }

            // n − f answers are awaited even for a lost claim, because their offers decide what comes next.
            int pending = PendingOf(open, _committee.Set);
            bool isAnswered = pending <= _committee.Size.FaultyMax;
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

        if (_offers.Next(highest, isOverlapping) is { } next)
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

    /// <summary>P8: offers the stream to a later run, from its last certified batch on.</summary>
    public void Release(StreamHeader stream, VerifiedCertificate tip, ISigner signer)
    {
        // The next run gets the certificate from the witnesses, which may not have assembled it yet.
        foreach (WitnessIndex witness in sessions.ConnectedMembers)
        {
            outputs.Send(witness, new CertifiedFrame(tip.Certificate.Bytes, []));
        }

        ulong number = Won is var (won, _) && won.Tip.Stream == stream.Id ? won.Number + 1 : 1;
        Send(ClaimStep.Release, Protocol.Verification.Release.Sign(stream, _committee.Epoch, tip.Batch, number, signer), NewNonce());
    }

    /// <summary>Tells whether a quorum can still confirm the last request, and has not yet.</summary>
    public bool AwaitsQuorum => _open is { } open && open.Answered.Count < _committee.Size.Quorum
        && open.Answered.Count + PendingOf(open, sessions.Connected) >= _committee.Size.Quorum;

    private int PendingOf(Request request, WitnessSet among) =>
        _committee.Members.Count(witness => among.Contains(witness) && !request.Answered.Contains(witness));

    private Digest NewNonce() => new(MemoryMarshal.AsBytes<ulong>([random(), random(), random(), random()]));

    private void Send(ClaimStep step, Release release, Digest nonce)
    {
        // A new stream stays for ever and needs the same witnesses, so slow ones are given more time.
        _slowestRound ??= _ticks;
        _open = new Request(new ClaimFrame(step, release.Encode(), nonce), release, _ticks)
        {
            Deadline = _ticks + Math.Max(2L * timeouts.ResendFirstTicks, Math.Min(4 * _slowestRound.Value, timeouts.ResendMaxTicks)),
        };
        foreach (WitnessIndex witness in sessions.ConnectedMembers)
        {
            outputs.Send(witness, _open.Frame);
        }
    }

    private sealed record Request(ClaimFrame Frame, Release Release, long SentAt)
    {
        public long Deadline { get; set; }

        public WitnessSet Answered { get; set; }

        public int Grants { get; set; }

        public VerifiedCertificate? Tip { get; set; }
    }
}
