using Bft.Configuration;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Tests.Support;

namespace Bft.Node.Tests.Sharing;

/// <summary>A directory in which greedy has the publishers 0 to 19 of a <see cref="TestCluster"/>, and acme the next.</summary>
internal static class TwoOrganisations
{
    public const int AcmeNumber = 20;

    public static PublicKey[] Greedy { get; } = KeysOf('p', AcmeNumber);

    public static PublicKey[] GreedyAdmins { get; } = KeysOf('a', 8);

    public static PublicKey Acme { get; } = TestCluster.SignerOf('p', AcmeNumber).PublicKey;

    public static ClusterFile Cluster { get; } = Make();

    public static Parties Shared { get; } = new(() => Cluster);

    private static PublicKey[] KeysOf(char kind, int count) =>
        [.. Enumerable.Range(0, count).Select(number => TestCluster.SignerOf(kind, number).PublicKey)];

    public static ClusterFile Make(params string[] topicsOfAcme) => Make(retainBytesOfAcme: null, topicsOfAcme);

    public static ClusterFile Make(long? retainBytesOfAcme, params string[] topicsOfAcme)
    {
        using TestCluster cluster = new();
        Organisation greedy = new("greedy", GreedyAdmins, []), acme = new("acme", KeysOf('b', 1), topicsOfAcme) { RetainBytes = retainBytesOfAcme };
        ClusterFile file = PolicyFile
            .Of(cluster, "  orders:\n    publish: [\"*\"]\n    read: [\"*\"]\n", new ClientEntry("listed", KeysOf('c', 1)[0]))
            .WithOrganisations([greedy, acme]);
        return file.With(new ClusterDirectory(
            file.Ownership, new(StringComparer.Ordinal) { ["greedy"] = EntriesOf(greedy, Greedy), ["acme"] = EntriesOf(acme, [Acme]) }));

        static OrganisationEntries EntriesOf(Organisation owner, PublicKey[] keys) => new(owner, keys.Select((key, number) =>
            new SignedRecord(new(new DirectoryClient($"k{number}@{owner.Name}", key, default), 1), owner.Admins[0])));
    }
}
