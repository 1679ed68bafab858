using Bft.Crypto;
using Bft.Protocol.Model;
using static Bft.Configuration.EditDraft;

namespace Bft.Configuration;

/// <summary>Adds, rotates and removes clients, and keeps a key or a name from serving two of them.</summary>
internal sealed class ClientEdits(DirectoryEdit edit, EditDraft draft)
{
    private readonly Dictionary<PublicKey, string> _newKeys = [];
    private readonly List<string> _reusedNames = [];

    /// <summary>
    /// D6: whether the edit has to be checked against changes that the admin has passed over. A new key may have a name
    /// there, but that must not hold up the end of another key's rights.
    /// </summary>
    public bool NeedsWholeDirectory => edit.UnknownNames is not null
        && (edit.UnknownNames.Count + _reusedNames.Count > 0 || (_newKeys.Count > 0 && !draft.Changes.Any(entry => entry is RetiredKey)));

    public void AddClient(DirectoryClient client)
    {
        ArgumentNullException.ThrowIfNull(client);
        Refuse(draft.FindClient(client.Name) is { } other && other.Key != client.Key
            ? $"The client {other.Name} exists already, with another key. Rotate its key, or choose another name."
            : null);
        SetClient(client, isNew: true);
    }

    public void RotateClient(DirectoryClient client)
    {
        ArgumentNullException.ThrowIfNull(client);
        SetClient((draft.FindClient(client.Name) ?? throw NoClient(client.Name)) with { Key = client.Key, Proof = client.Proof });
    }

    public void RemoveClient(string name)
    {
        DirectoryEntry known = draft.FindOrClosed(new(EntryKind.Client, draft.Full(name))) ?? throw NoClient(name);
        Retire(known as DirectoryClient);
        draft.RemoveWithTopics(known, BuiltInTopics.OfClient(known.Name));
        edit.Lists.Unlist(known.Name);
        edit.Consumers.RemoveConsumer(known.Name);
        draft.Replay.Add(later => later.Draft.RemoveAgain(known, () => later.RemoveClient(name)));
    }

    /// <summary>With <paramref name="isNew"/>, another key under a closed name is another client, and no rotation.</summary>
    public void SetClient(DirectoryClient client, bool isNew = false)
    {
        Refuse(draft.WhyNot(client) ?? WhyNotItsKey(client, client.Key));
        Refuse(draft.Find(new(EntryKind.RetiredKey, client.Name, client.Key)) is null ? null
            : $"This key of {client.Name} was removed or replaced, and never counts again. Make a new one with `bft identity`.");
        DirectoryClient? old = draft.FindClient(client.Name);
        Refuse(old is not null || draft.Cluster.Rules.Clients.ClientWithName(client.Name) is null
            && draft.Cluster.Rules.Clients.ClientWithName(DirectoryNames.ShortOf(client.Name)) is null
            ? null
            : $"cluster.yaml already lists a client named {DirectoryNames.ShortOf(client.Name)}. Choose another name.");
        bool wasOther = draft.Before(client.Id) is Removal || (isNew && draft.Before(client.Id) is null
            && draft.Cluster.Directory.ClosedAs(client.Id) is { } closed && (closed as DirectoryClient)?.Key != client.Key);
        if (old is null && wasOther)
        {
            // An interrupted removal may have left rights and mail, which a new client of that name must not inherit.
            edit.Lists.Unlist(client.Name);
            RequireNoForeignRight(draft.Cluster, client.Name);
            _reusedNames.Add(client.Name);
        }

        if (draft.Find(client.Id) is Removal || (old is null && wasOther))
        {
            draft.Purges.AddRange(BuiltInTopics.OfClient(client.Name).Select(name =>
                new PurgeRequest(name, _ => true) { IsFirst = wasOther, IncludesEmpty = true }));
        }

        Retire(old?.Key == client.Key ? null : old);
        draft.Put(client);
        _newKeys[client.Key] = client.Name;
        draft.Replay.Add(later => later.Clients.SetClient(EntryMerge.Of(old, client, later.FindClient(client.Name)), isNew));
    }

    public void SetRetired(RetiredKey retired)
    {
        Refuse(draft.WhyNot(retired) ?? (draft.Find(retired.Id) is null ? WhyNotItsKey(retired, retired.Key) : null));
        draft.Put(retired);
        _newKeys[retired.Key] = retired.Name;
        draft.Replay.Add(later => later.Clients.SetRetired(retired));
    }

    public void PurgeLeftMail()
    {
        draft.Purges.AddRange(BuiltInTopics.OfClient("*").Select(pattern => new PurgeRequest(pattern, IsLeftMail) { IsFirst = true }));
        draft.Replay.Add(later => later.Clients.PurgeLeftMail());
    }

    public bool IsNewKey(PublicKey key) => _newKeys.ContainsKey(key);

    public void CheckAgainst(ClusterFile whole)
    {
        if (edit.UnknownNames?.Find(name => whole.Rules.Entries.ClientsOf(name) is null) is { } unknown)
        {
            throw NameLists.NoSuchName(unknown);
        }

        foreach (string name in _reusedNames)
        {
            RequireNoForeignRight(whole, name);
        }

        foreach ((PublicKey key, string name) in _newKeys)
        {
            Refuse(whole.NameOf(key) is { } other && other != name ? KeyIsTaken(name, other) : null);
        }
    }

    private static string KeyIsTaken(string name, string other) =>
        $"The key of {name} belongs to {other}. Each client needs a key of its own.";

    /// <summary>Only its owner can take a former client out of an entry, so the name is not free before that.</summary>
    private void RequireNoForeignRight(ClusterFile cluster, string client)
    {
        foreach (Organisation other in cluster.Directory.Organisations.Where(one => one.Name != draft.Organisation.Name))
        {
            if (cluster.Directory.EntriesOf(other.Name)?.Entries
                .FirstOrDefault(entry => NameLists.ListsOf(entry).Contains(client, StringComparer.Ordinal)) is { } naming)
            {
                Refuse($"The entry '{naming.Name}' of {other.Name} still names the former client {client}, whose rights a new one "
                    + $"must not inherit. Choose another name, or ask an admin of {other.Name} to take it out.");
            }
        }
    }

    private bool IsLeftMail(Topic topic) =>
        BuiltInTopics.Split(topic.Name) is var (_, name) && draft.Before(new(EntryKind.Client, name)) is Removal;

    private string? WhyNotItsKey(DirectoryEntry entry, PublicKey key) =>
        (_newKeys.GetValueOrDefault(key) ?? draft.Cluster.NameOf(key)) is { } other && other != entry.Name
            ? KeyIsTaken(entry.Name, other)
        : draft.Cluster.Directory.RegistrationOf(key) is { Name: null }
            ? $"The key of {entry.Name} has signed for several names, so it counts for none."
        : DirectoryCodec.AreEqual(entry, draft.Before(entry.Id)) || NameProof.Holds(entry, draft.Cluster.Committee.Cluster, edit.Scheme) ? null
        : $"The key has not signed for the name {entry.Name} in this cluster. Its owner makes the entry with "
            + $"`bft identity {entry.Name} --cluster FILE --out DIR --show`.";

    private void Retire(DirectoryClient? client)
    {
        if (client is not null)
        {
            RetiredKey retired = new(client.Name, client.Key, client.Proof);
            draft.Put(retired);
            edit.Orders.NoteRetiredOrderer(retired, "Unless it is stolen, have the topic's owner replace it first with `bft topic edit --orderers`.");
        }
    }

    private DirectoryException NoClient(string name) => new(
        draft.Cluster.ClientNamed(name, draft.Admin) is not { } client ? $"{draft.Organisation.Name} has no client '{name}'."
        : draft.Organisation.Admins is [var last] && last == client.Key
            ? $"{client.Name} is the last admin of {draft.Organisation.Name}, so that would lock the organisation out. To replace its "
                + "key, see 'Replace an admin key' in docs/directory.md."
        : client.Organisation is null || draft.Cluster.Directory.Ownership.ClientOf(client.Key) is not null
            ? $"{client.Name} is listed in cluster.yaml, so only the witnesses' operators can change it."
        : $"The client {client.Name} does not belong to {draft.Organisation.Name}.");
}
