using Bft.Protocol.Membership;
using Bft.Protocol.Publishing;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>Whether a publisher without a journal continues the stream of an earlier run.</summary>
internal enum StreamReuse
{
    None,

    /// <summary>It does, and the witnesses say whether another run is open.</summary>
    Allowed,

    /// <summary>It does, and another run is open, because that one holds the journal.</summary>
    Overlapping,
}

// How a run without a journal takes over a released stream, and releases it at its end. Rules P8 and P9.
internal sealed partial class PublisherDriver
{
    private StreamClaims? _claims;
    private Release? _claimed;

    /// <summary>A publisher with a journal keeps its stream by itself, and ignores this.</summary>
    public StreamReuse Reuse
    {
        get;
        init
        {
            field = _journal is null ? value : StreamReuse.None;
            _claims = NewClaims();
            _recovery.WantsOffer = _claims is not null;
        }
    }

    /// <summary>After <see cref="Leave"/>: whether it is worth waiting for the witnesses' answers.</summary>
    public bool IsLeaving => _claims?.AwaitsQuorum(_connected) == true;

    /// <summary>P8: signs no more batches, and releases the stream if all of them are certified.</summary>
    public void Leave()
    {
        if (IsEnded || _claims is null)
        {
            return;
        }

        IsEnded = true;
        _claims.Withdraw();
        bool isClean = _inFlight.Count == 0;
#if PLANTED
        isClean |= Crypto.Planted.Is("release-with-open-batch");
#endif
        if (isClean && OpenRole is { End: null } role && _covered is { } tip && tip.Epoch == _committee.Epoch)
        {
            // The next run gets the certificate from the witnesses, which may not have assembled it yet.
            SendToAll(new CertifiedFrame(tip.Certificate.Bytes, []));
            ulong number = _claimed?.Tip.Stream == role.Header.Id ? _claimed.Number + 1 : 1;
            _claims.Release(Release.Sign(role.Header, _committee.Epoch, tip.Batch, number, _signer));
        }
    }

    private StreamClaims? NewClaims() => Reuse == StreamReuse.None
        ? null
        : new(
            _committee, new ReleaseOffers(_committee.Size, _patience.SpareStreams, IsValid, _random), _tipVerifier, _patience,
            _random, SendToAll);

    private bool IsValid(Release release) =>
#if PLANTED
        Crypto.Planted.Is("release-not-verified") ||
#endif
        (release.Epoch == _committee.Epoch && !_recovery.IsClosed(release.Incarnation)
            && release.IsSigned(_recovery.HeaderOf(release.Incarnation), _scheme));

    private void SendToAll(IPublishRequest frame)
    {
        foreach (WitnessIndex witness in _committee.Members.Where(_connected.Contains))
        {
            _outputs.Send(witness, frame);
        }
    }

    /// <summary>P9: a quorum of grants has made this run the stream's only writer.</summary>
    private void ContinueReleased(Release release, VerifiedCertificate tip)
    {
        (_claimed, _covered) = (release, tip);
        _role = new PublisherRole(_committee, _recovery.HeaderOf(release.Incarnation), _signer, _patience);
        _role.Restore(tip, []);
        _role.Continue();
        OnOpened($"Continuing the stream of an earlier run at batch {_role.Next}.");
    }
}
