using Bft.Crypto;

namespace Bft.Configuration;

/// <summary>
/// The keys that a list of names stands for. A list with <c>*</c> is not expanded unless somebody enumerates it.
/// </summary>
internal sealed class ClientSet(KnownClients clients, IReadOnlyList<string> names) : IReadOnlySet<PublicKey>
{
    public int Count => Keys.Count;

    private HashSet<PublicKey> Keys => field ??=
    [
        .. (names.Any(name => name.StartsWith('*'))
            ? clients.All
            : names.Select(clients.ClientWithName).OfType<ClientEntry>())
            .Select(client => client.Key).Where(Contains),
    ];

    public bool Contains(PublicKey item) =>
        clients.ClientOf(item) is { } client && names.Any(name => DirectoryNames.Means(name, client));

    public bool IsProperSubsetOf(IEnumerable<PublicKey> other) => Keys.IsProperSubsetOf(other);

    public bool IsProperSupersetOf(IEnumerable<PublicKey> other) => Keys.IsProperSupersetOf(other);

    public bool IsSubsetOf(IEnumerable<PublicKey> other) => Keys.IsSubsetOf(other);

    public bool IsSupersetOf(IEnumerable<PublicKey> other) => Keys.IsSupersetOf(other);

    public bool Overlaps(IEnumerable<PublicKey> other) => Keys.Overlaps(other);

    public bool SetEquals(IEnumerable<PublicKey> other) => Keys.SetEquals(other);

    public IEnumerator<PublicKey> GetEnumerator() => Keys.GetEnumerator();

    System.Collections.IEnumerator System.Collections.IEnumerable.GetEnumerator() => GetEnumerator();
}
