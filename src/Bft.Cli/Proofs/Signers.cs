using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Cli.Proofs;

/// <summary>Names witnesses with the operators that the verifier's own cluster.yaml gives them.</summary>
internal static class Signers
{
    public static string Describe(ClusterFile cluster, IEnumerable<WitnessIndex> witnesses) => string.Join(", ", witnesses.Select(
        witness => cluster.EntryOf(witness)?.Operator is { } name ? $"witness {witness} ({name})" : $"witness {witness}"));

    public static IEnumerable<SignerJson> ToJson(ClusterFile cluster, IEnumerable<WitnessIndex> witnesses) =>
        witnesses.Select(witness => new SignerJson(witness.Value, cluster.EntryOf(witness)?.Operator));

    /// <summary>Returns a sentence for each operator that has more witnesses than may be faulty.</summary>
    public static IEnumerable<string> Warnings(ClusterFile cluster) => cluster.Witnesses.Select(entry => entry.Operator).OfType<string>()
        .CountBy(name => name, StringComparer.OrdinalIgnoreCase).Where(one => one.Value > cluster.Committee.Size.FaultyMax)
        .Select(one => $"{one.Key} runs {one.Value} of the {cluster.Witnesses.Count} witnesses, and only "
            + $"{cluster.Committee.Size.FaultyMax} may be faulty. The guarantees do not hold against this operator.");
}
