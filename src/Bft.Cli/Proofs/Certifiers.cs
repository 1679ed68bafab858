using Bft.Protocol.Membership;
using Bft.Protocol.Verification;

namespace Bft.Cli.Proofs;

/// <summary>Sums up who signed the certificates of a file, which may span several committees.</summary>
internal sealed class Certifiers
{
    /// <summary>The fewest signatures in one certificate.</summary>
    public int WitnessesMin { get; private set; } = int.MaxValue;

    /// <summary>The size of the committee that made that certificate.</summary>
    public CommitteeSize Size { get; private set; }

    public uint LastEpoch { get; private set; }

    /// <summary>A sentence about the epochs, or null if the first committee signed everything.</summary>
    public string? Epochs => LastEpoch == 0 ? null
        : $"The latest certificate is of epoch {LastEpoch}. The file proves the changes of committee that lead there.";

    public void Add(VerifiedCertificate certificate)
    {
        LastEpoch = Math.Max(LastEpoch, certificate.Epoch.Value);
        if (certificate.WitnessCount < WitnessesMin)
        {
            (WitnessesMin, Size) = (certificate.WitnessCount, certificate.Committee!.Size);
        }
    }
}
