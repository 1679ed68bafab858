using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;

namespace Bft.Cli.Proofs;

/// <summary>D4: names the keys in a proof by the directory's whole history, so that no later record hides an author.</summary>
internal sealed class Authors(ClusterFile cluster)
{
    private readonly ILookup<PublicKey, string> _names =
        cluster.Directory.NamesEverGiven().ToLookup(one => one.Key, one => one.Name);

    private readonly ILookup<string, PublicKey> _keys =
        cluster.Directory.NamesEverGiven().ToLookup(one => one.Name, one => one.Key, StringComparer.Ordinal);

    /// <summary>Returns all names of a key as one text, or null if it has none.</summary>
    public string? Describe(PublicKey key) => NamesOf(key) is [_, ..] names ? string.Join(" alias ", names) : null;

    /// <summary>Returns all keys that have had a name. With only one organisation, the name may lack that part.</summary>
    public PublicKey[] KeysOf(string name)
    {
        if (cluster.Clients.Where(listed => listed.Name == name).Select(listed => listed.Key).ToArray() is [_, ..] listed)
        {
            return listed;
        }

        string full = cluster.Ownership.Organisations is [var only] && !name.Contains('@', StringComparison.Ordinal) ? $"{name}@{only.Name}" : name;
        IEnumerable<PublicKey> ofOrganisations = cluster.Ownership.Clients.Select(client => client.Key);
        return [.. _keys[full].Concat(ofOrganisations).Where(key => NamesOf(key).Contains(full, StringComparer.Ordinal))];
    }

    /// <summary>Says what a reader should know before it relies on the names of these keys.</summary>
    public void Explain(IEnumerable<PublicKey> keys, Action<TerminalText> say)
    {
        if (cluster.Directory.CompleteAsOf is { } time)
        {
            say($"  The names are those of the directory as of {ProofWords.Time(time)}.");
        }

        PublicKey[] signers = [.. keys.Distinct()];
        foreach (PublicKey key in signers.Where(key => !SharesName(key)))
        {
            if (NamesOf(key) is [] && cluster.Ownership.Organisations.Count > 0)
            {
                say($"  To name the key {StartOf(key)}, use a recent --directory, and a cluster.yaml that lists the admin who added it.");
            }

            if (IsRetired(key))
            {
                say($"  The key {StartOf(key)} of {Describe(key)} is retired. The file does not show when it signed.");
            }
        }

        foreach (string name in signers.SelectMany(NamesOf).Distinct().Where(HasHadSeveralKeys))
        {
            IEnumerable<string> used = signers.Where(key => NamesOf(key).Contains(name))
                .Select(key => IsRetired(key) ? $"{StartOf(key)} (retired)" : StartOf(key));
            say($"  An admin has given {name} {_keys[name].Count()} keys, of which this file has {string.Join(" and ", used)}. "
                + "The file does not show who held a key, or when it signed.");
        }
    }

    /// <summary>Returns the only name that a key has had, or else its present one.</summary>
    public string? NameOf(PublicKey key) => NamesOf(key) is [var only] ? only : cluster.NameOf(key);

    public bool IsRetired(PublicKey key) =>
        _names.Contains(key) && cluster.ClientOf(key) is null && cluster.Directory.ClientOf(key) is null;

    /// <summary>Tells whether a name of this key has had another key too.</summary>
    public bool SharesName(PublicKey key) => NamesOf(key).Any(HasHadSeveralKeys);

    /// <summary>D5: a name that cluster.yaml lists belongs to the key that it lists.</summary>
    public string[] NamesOf(PublicKey key) =>
    [
        .. _names[key].Where(name => cluster.Clients.All(listed => listed.Name != name)).Order(StringComparer.Ordinal)
            .Prepend(cluster.NameOf(key)).OfType<string>().Distinct(StringComparer.Ordinal),
    ];

    private static string StartOf(PublicKey key) => key.ToString()[..8];

    private bool HasHadSeveralKeys(string name) => _keys[name].Skip(1).Any();
}
