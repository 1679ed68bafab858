using Bft.Crypto;
using Bft.Fuzz.Samples;
using Bft.Protocol.Membership;
using Bft.Protocol.Verification;

namespace Bft.Fuzz.Targets;

/// <summary>The chain of committees, as it comes at the start of a call and in receipts and exports.</summary>
internal sealed class ChainTarget() : Target<(Committee? Newest, RejectReason Reason)>("chain")
{
    public override IEnumerable<Seed> Seeds()
    {
        byte[] first = Changes.Last.Previous!.Chain.ToArray();
        byte[] second = Changes.Last.Proof!.Encode();
        return
        [
            .. Edges.Of("two-changes", Changes.Last.Chain.ToArray()),
            new("reversed", [.. second, .. first]),
            new("repeated", [.. first, .. first, .. second]),
            new("second-alone", second),
            new("only-approved", Changes.Approvals.Encode()),
            new("too-few-confirmations", Changes.TooFewConfirmations.Encode()),
            new("empty", []),
        ];
    }

    protected override (Committee? Newest, RejectReason Reason) Decode(byte[] input)
    {
        World.Committee.TryFollow(input, Ed25519.Instance, out Committee? newest, out RejectReason reason);
        return (newest, reason);
    }

    protected override Outcome Judge(byte[] input, (Committee? Newest, RejectReason Reason) decoded)
    {
        if (decoded.Newest is not { } newest)
        {
            return Outcome.Rejected((int)decoded.Reason);
        }

        Changes.RequireCertified(newest);
        OracleException.Require(
            Changes.Last.TryFollow(input, Ed25519.Instance, out Committee? same, out _) && same == Changes.Last,
            "A party that knows more changes refuses the chain, or goes back.");
        return Outcome.Accepted.With(newest.Epoch.Value).Sized(input.Length);
    }
}
