using Bft.Protocol.Membership;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Receiving;

/// <summary>A covered slot that is not delivered yet.</summary>
internal sealed class BufferedBatch(VerifiedStatement statement, CertifiedRange range)
{
    public VerifiedStatement Statement { get; } = statement;

    public CertifiedRange Range { get; } = range;

    /// <summary>Null until the body is here.</summary>
    public VerifiedBatch? Batch { get; set; }

    /// <summary>M3: the witnesses that have said that this receiver may not read the body.</summary>
    public WitnessSet WithheldBy { get; set; }
}
