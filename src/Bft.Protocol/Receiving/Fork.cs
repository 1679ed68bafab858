using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Receiving;

/// <summary>A certificate, with the statements that show which batch it certifies for an earlier slot.</summary>
/// <param name="Certificate">The verified certificate.</param>
/// <param name="Chain">
/// The statements from the certificate's batch backwards. The last one names the batch in the slot as its predecessor.
/// The chain is empty if the slot is the certificate's own.
/// </param>
internal sealed record CertifiedClaim(VerifiedCertificate Certificate, IReadOnlyList<VerifiedStatement> Chain)
{
    internal static CertifiedClaim Of(CertifiedRange range, Sequence slot) => new(range.Certificate, range.ChainDownTo(slot));
}

/// <summary>
/// Two different batches were certified for one slot, which means that more witnesses are faulty than the cluster
/// tolerates. The subscription stops (R1, R4).
/// </summary>
/// <param name="Slot">The slot with two certified batches.</param>
/// <param name="First">The certificate seen first, or null if its batch was delivered in an earlier run.</param>
/// <param name="Second">The conflicting certificate.</param>
internal sealed record Fork(Slot Slot, CertifiedClaim? First, CertifiedClaim Second)
{
    /// <summary>
    /// Returns evidence against each witness whose acknowledgements in both certificates cover the slot (C2).
    /// </summary>
    public IReadOnlyList<Evidence> ToEvidence(Committee committee)
    {
        ArgumentNullException.ThrowIfNull(committee);
        if (First is null)
        {
            return [];
        }

        Committee newest = new[] { committee, First.Certificate.Committee, Second.Certificate.Committee }.MaxBy(each => each?.Epoch.Value)!;
        List<Evidence> evidence = [];
        foreach (CertificateEntry entry in First.Certificate.Certificate.Entries)
        {
            CertificateEntry? other = Second.Certificate.Certificate.Entries.FirstOrDefault(other => other.Witness == entry.Witness);
            if (other is not null && entry.Base <= Slot.Sequence && other.Base <= Slot.Sequence
                && WitnessEquivocation.Of(newest, SideOf(newest, First, entry), SideOf(newest, Second, other)) is { } found)
            {
                evidence.Add(found);
            }
        }

        return evidence;
    }

    private static AckWithChain SideOf(Committee committee, CertifiedClaim claim, CertificateEntry entry) =>
        new(claim.Certificate.AckOf(entry.Witness, committee)!.ToBundle(), [.. claim.Chain.Select(link => link.Statement.Bytes)]);
}
