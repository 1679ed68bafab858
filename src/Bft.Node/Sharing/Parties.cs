using Bft.Configuration;
using Bft.Crypto;

namespace Bft.Node;

/// <summary>D8: says whom a key is charged to, and what is reserved for that party. Thread-safe.</summary>
/// <remarks>
/// An organisation can make thousands of keys, so a limit for each key is none for it. With fewer than two
/// organisations there are no parties, and only the limits for each key and for all keys apply.
/// </remarks>
internal sealed class Parties(Func<ClusterFile?> cluster)
{
    private const int AdminsDivisor = 8;

    public static Parties None { get; } = new(static () => null);

    public bool AreSeveral => cluster()?.Directory.Organisations.Count > 1;

    public Party? Of(PublicKey? caller)
    {
        if (caller is not { } key || cluster() is not { Directory.Organisations.Count: > 1 } now)
        {
            return null;
        }

        if (now.WitnessOf(key) is not null)
        {
            return new Party(PartyKind.Witness, key.ToString());
        }

        return now.Directory.OrganisationOf(key) is { } name
            ? new Party(now.Directory.ManagedBy(key) is null ? PartyKind.Clients : PartyKind.Admins, name)
            : new Party(PartyKind.Listed, "");
    }

    /// <summary>Half of a limit is reserved in equal parts. The clients of cluster.yaml count as an organisation.</summary>
    public long ReserveOf(Party party, long limit)
    {
        ClusterFile now = cluster()!;
        long part = limit / 2 / Math.Max(1, now.Directory.Organisations.Count + Math.Min(1, now.Clients.Count));
        return party.Kind == PartyKind.Admins ? part / AdminsDivisor : part - (part / AdminsDivisor);
    }

    /// <summary>Returns the items of the organisation that holds most, and of those either its clients' or its admins'.</summary>
    public IEnumerable<T> Heaviest<T>(IEnumerable<T> items, Func<T, PublicKey?> keyOf, Func<T, long> sizeOf) =>
        items.GroupBy(item => Of(keyOf(item)))
            .GroupBy(party => party.Key?.Name, StringComparer.Ordinal)
            .MaxBy(organisation => organisation.Sum(party => party.Sum(sizeOf)))?
            .MaxBy(party => party.Sum(sizeOf)) ?? Enumerable.Empty<T>();
}
