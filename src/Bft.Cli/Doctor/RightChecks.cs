using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Cli.Doctor;

/// <summary>Finds rights that are wider than their owner has set them, and entries that give none any more.</summary>
internal static class RightChecks
{
    private const int NamesShown = 5;

    public static IEnumerable<Finding> Of(ClusterFile cluster) => [.. Closed(cluster), .. Overridden(cluster)];

    private static string SomeOf(string[] names) =>
        string.Join(", ", names.Take(NamesShown)) + (names.Length > NamesShown ? " and others" : "");

    private static IEnumerable<Finding> Closed(ClusterFile cluster)
    {
        foreach (Organisation owner in cluster.Directory.Organisations)
        {
            if (cluster.Directory.ClosedIn(owner.Name).Select(entry => entry.Name).Distinct().ToArray() is [_, ..] closed)
            {
                yield return new Finding("closed-entries", owner.Name,
                    $"Nobody can use these entries of '{owner.Name}', because their last change no longer counts: "
                    + $"{SomeOf(closed)}.",
                    "Have its admin add or remove each. `bft directory show --trust OLDKEY` prints a former admin's entries for `bft directory apply`.");
            }
        }
    }

    /// <summary>D5: an entry of cluster.yaml wins over the directory's, so the directory's narrower lists keep nobody out.</summary>
    private static IEnumerable<Finding> Overridden(ClusterFile cluster)
    {
        foreach (DirectoryTopic entry in cluster.Directory.Topics.Where(entry => Topic.WhyIllegal(entry.Name) is null))
        {
            if (cluster.RulesOf(new Topic(entry.Name)) is not { Source: PolicySource.File, Policy: { } applied })
            {
                continue;
            }

            TopicPolicy meant = cluster.Rules.Policies.PolicyOf(entry);
            PublicKey[] extra = [.. applied.Publishers.Except(meant.Publishers).Union(applied.Readers.Except(meant.Readers))];
            if (extra.Length > 0)
            {
                string names = SomeOf([.. extra.Select(cluster.LabelOf).Order(StringComparer.Ordinal)]);
                yield return new Finding("wider-rights", entry.Name,
                    $"The entry '{applied.Pattern}' in cluster.yaml overrides the directory's entry '{entry.Name}', and gives more rights to "
                    + $"{names}.",
                    "Remove or narrow that entry in every cluster.yaml, and reload the witnesses.");
            }
        }
    }
}
