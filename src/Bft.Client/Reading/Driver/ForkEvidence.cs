using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Finds what a fork proves against the parties that signed both of its sides.</summary>
internal static class ForkEvidence
{
    public static List<VerifiedEvidence> Of(Fork fork, Committee committee, ISignatureScheme scheme)
    {
        EvidenceVerifier verifier = new(committee, scheme);
        List<VerifiedEvidence> evidence = [];
        foreach (Evidence claim in fork.ToEvidence(committee))
        {
            if (verifier.TryVerify(claim, out VerifiedEvidence? verified, out _))
            {
                evidence.Add(verified);
            }
        }

        return evidence;
    }
}
