using Bft.Cli.Output;
using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Verification;

namespace Bft.Cli.Proofs;

/// <summary>Sums up who signed the certificates of a file, which may span several committees.</summary>
internal sealed class Certifiers
{
    private readonly SortedSet<uint> _epochs = []; // bound: the verified chain
    private WitnessSet _signers;
    private Committee? _newest;

    /// <summary>The fewest signatures in one certificate.</summary>
    public int WitnessesMin { get; private set; } = int.MaxValue;

    /// <summary>The size of the committee that made that certificate.</summary>
    public CommitteeSize Size { get; private set; }

    public uint LastEpoch => _epochs.Max;

    public IEnumerable<uint> Epochs => _epochs;

    private IEnumerable<WitnessIndex> All =>
        Enumerable.Range(0, CommitteeSize.Max).Select(index => new WitnessIndex(index)).Where(_signers.Contains);

    /// <summary>Returns sentences about the epochs, or null if the cluster has only ever had its first committee.</summary>
    /// <param name="known">The newest committee that the verifier knew before it read the file.</param>
    public string? DescribeEpochs(Committee known)
    {
        uint newest = Math.Max(LastEpoch, known.Epoch.Value);
        uint[] ended = [.. _epochs.Where(epoch => epoch < newest)];
        return newest == 0 || _epochs.Count == 0 ? null
            : $"The certificates are of {NameOf(_epochs)}."
                + (LastEpoch > known.Epoch.Value ? " The file proves the changes of committee that lead there." : "")
                + (ended.Length == 0 ? "" : $" Those of {NameOf(ended)} prove nothing if a quorum of the retired keys was stolen.");
    }

    /// <summary>Names the witnesses that have signed any certificate, if cluster.yaml knows an operator of theirs.</summary>
    public void SayWho(ClusterFile cluster, Action<TerminalText> say)
    {
        cluster = Newest(cluster);
        if (All.Any(witness => cluster.EntryOf(witness)?.Operator is not null))
        {
            say($"  The certificates have signatures of {Signers.Describe(cluster, All)}.");
        }

        foreach (string warning in Signers.Warnings(cluster))
        {
            say($"  {warning}");
        }
    }

    public RestoreReport Restores(ClusterFile cluster) => new(Newest(cluster).Committee.Restores);

    public IEnumerable<SignerJson> SignersIn(ClusterFile cluster) => Signers.ToJson(Newest(cluster), All);

    public override string ToString() => NameOf(_epochs);

    public void Add(VerifiedCertificate certificate)
    {
        _epochs.Add(certificate.Epoch.Value);
        _signers = certificate.Certificate.Entries.Aggregate(_signers, (set, entry) => set.With(entry.Witness));
        if (certificate.Epoch.Value == LastEpoch)
        {
            _newest = certificate.Committee;
        }

        if (certificate.WitnessCount < WitnessesMin)
        {
            (WitnessesMin, Size) = (certificate.WitnessCount, certificate.Committee!.Size);
        }
    }

    private ClusterFile Newest(ClusterFile cluster) => LastEpoch > cluster.Committee.Epoch.Value ? cluster.With(_newest!) : cluster;

    private static string NameOf(IReadOnlyCollection<uint> epochs) => $"{(epochs.Count == 1 ? "epoch" : "epochs")} {string.Join(", ", epochs)}";
}
