using Bft.Crypto;

namespace Bft.Configuration;

/// <summary>D5: the names and keys of all clients. A client of cluster.yaml wins over one of the directory.</summary>
internal sealed class KnownClients(ClusterFile file, ClusterDirectory directory)
{
    /// <summary>The clients of cluster.yaml with its admins and orderers, and the clients of the directory.</summary>
    public IEnumerable<ClientEntry> All => file.Clients.Concat(directory.Ownership.Clients).Select(client => client.Key)
        .Concat(directory.Clients.Select(client => client.Key)).Distinct().Select(ClientOf).OfType<ClientEntry>();

    /// <summary>Returns the client with this public key, or null if there is none.</summary>
    public ClientEntry? ClientOf(PublicKey key) => file.ClientsByKey.GetValueOrDefault(key) ?? UnlistedClientOf(key);

    /// <summary>Returns the name of the client that has or had this key, or null if there is none.</summary>
    public string? NameOf(PublicKey key) => ClientOf(key)?.Name
        ?? (directory.RegistrationOf(key)?.Name is { } former && !file.ClientsByName.ContainsKey(former) ? former : null);

    /// <summary>Returns a key's name, or else its first digits.</summary>
    public string LabelOf(PublicKey key) => NameOf(key) ?? key.ToString()[..8];

    /// <summary>Returns the client with a name, or null if there is none.</summary>
    /// <param name="name">A name from cluster.yaml, a full name, or a short name within the asker's organisation.</param>
    /// <param name="asker">The key of the client that asks.</param>
    public ClientEntry? ClientNamed(string name, PublicKey asker) =>
        ClientWithName(name) ?? (HomeOf(asker) is { } home ? ClientWithName(DirectoryNames.FullOf(name, home)) : null);

    /// <summary>Returns the full name of a group in the asker's organisation. Any other name is returned as it is.</summary>
    public string GroupNamed(string name, PublicKey asker) =>
        HomeOf(asker) is { } home && directory.GroupOf($"{name}@{home}") is { } group ? group.Name : name;

    public ClientEntry? ClientWithName(string name) =>
        file.ClientsByName.GetValueOrDefault(name)
            ?? (directory.KeyOf(name) is { } key && ClientOf(key) is { } client && client.Name == name ? client : null);

    /// <summary>Returns the organisation in which a key's short names are meant.</summary>
    public string? HomeOf(PublicKey key) =>
        ClientOf(key)?.Organisation ?? directory.ManagedBy(key)?.Name
            ?? (directory.Organisations is [var only] ? only.Name : null);

    public IEnumerable<string> NamesOf(IEnumerable<PublicKey> keys) => keys.Select(key => ClientOf(key)?.Name).OfType<string>();

    /// <summary>Returns the retired keys of the client that has this key now, with the last one first.</summary>
    public IEnumerable<PublicKey> FormerKeysOf(PublicKey key) =>
        ClientOf(key) is { } client && directory.EntriesOf(client.Organisation) is { } entries
            ? entries.Records.Values.Select(signed => signed.Record)
                .Where(record => record.Entry is RetiredKey && record.Entry.Name == client.Name)
                .OrderByDescending(record => record.Version).Select(record => ((RetiredKey)record.Entry).Key)
            : [];

    /// <summary>Returns a key's folder, unless that is missing and a former key of the same client has one.</summary>
    public string FolderOf(PublicKey key, Func<PublicKey, string> pathOf) =>
        FormerKeysOf(key).Prepend(key).Select(pathOf).FirstOrDefault(Directory.Exists) ?? pathOf(key);

    private ClientEntry? UnlistedClientOf(PublicKey key) =>
        directory.ClientOf(key) is { } client && !file.ClientsByName.ContainsKey(client.Name)
            && !file.Blocked.Any(name => DirectoryNames.Means(name, client))
            ? client
            : null;
}
