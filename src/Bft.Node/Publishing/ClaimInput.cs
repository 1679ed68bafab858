using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>W12: a run releases a stream, claims a release or withdraws its claim.</summary>
/// <remarks>The call has proved its key, and can name only that key's streams. So the release's signature is left to the runs.</remarks>
internal sealed class ClaimInput(
    ClaimFrame frame, Release release, StreamUsers.Call call, ClusterFile cluster, Action<IPublishReply, int> reply) : CoreInput
{
    private bool _isGranted;
    private OfferFields? _offer;

    public static OfferFields OfferOf(WitnessRole role, StreamUsers.Call call, Topic topic) => new(
        [.. role.Releases.Offered(call.Client, topic).Take(OfferFields.ReleasesMax).Select(free => free.Encode())],
        call.UsedByOthers(topic).DefaultIfEmpty().Max());

    public override void Apply(WitnessRole role, WitnessEffects effects)
    {
        if (role.Releases.StreamOf(release, call.Client) is not { } header || !cluster.MayPublish(header.Topic, call.Client))
        {
            return;
        }

        switch (frame.Step)
        {
            case ClaimStep.Release:
                call.Use(null);
                role.Releases.OnRelease(header, release, effects);
                break;
            case ClaimStep.Claim:
                // The run may win without this witness's grant.
                call.Use(header);
                _isGranted = role.Releases.OnClaim(header, release, frame.Nonce, effects);
                _offer = _isGranted ? null : OfferOf(role, call, header.Topic);
                break;
            case ClaimStep.Withdraw:
                call.Use(null);
                role.Releases.OnWithdrawal(header, release, frame.Nonce, effects);
                break;
            case ClaimStep.Unspecified:
            default:
                break;
        }
    }

    public override Action Answer(BatchStore store)
    {
        ReadOnlyMemory<byte> certificate = _isGranted && store.TryFind(release.Tip.Stream, out StreamLog? log)
            && log.Tip == release.Tip && log.TryReadTip(out VerifiedCertificate? tip) ? tip.Certificate.Bytes : default;
        GrantFrame answer = new(frame.Nonce, _isGranted, certificate, _offer);
        int bytes = FrameBytes.Overhead + certificate.Length + FrameBytes.Of(_offer);
        Charge(bytes);
        return () => reply(answer, bytes);
    }
}
