using Bft.Crypto;

namespace Bft.Configuration;

// What a rotated client needs to find the state that it has stored under an earlier key.
public sealed partial class ClusterFile
{
    /// <summary>Returns the retired keys of the client that has this key now, with the last one first.</summary>
    internal IEnumerable<PublicKey> FormerKeysOf(PublicKey key) =>
        ClientOf(key) is { } client && Directory.EntriesOf(client.Organisation) is { } entries
            ? entries.Records.Values.Select(signed => signed.Record)
                .Where(record => record.Entry is RetiredKey && record.Entry.Name == client.Name)
                .OrderByDescending(record => record.Version).Select(record => ((RetiredKey)record.Entry).Key)
            : [];

    /// <summary>Returns a key's folder, unless that is missing and a former key of the same client has one.</summary>
    internal string FolderOf(PublicKey key, Func<PublicKey, string> pathOf) =>
        FormerKeysOf(key).Prepend(key).Select(pathOf).FirstOrDefault(System.IO.Directory.Exists) ?? pathOf(key);
}
