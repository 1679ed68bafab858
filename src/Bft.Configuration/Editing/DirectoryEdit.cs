using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>A change of the directory was refused, or did not take effect. The message says why.</summary>
public sealed class DirectoryException(string message) : BftException(PlainText.Escape(message));

/// <summary>
/// Collects an admin's changes, and checks each against the directory. Nothing happens until the edit is applied.
/// </summary>
/// <remarks>
/// Short names mean the admin's own organisation. A method that refuses a change throws <see cref="DirectoryException"/>.
/// Asking for what is already the case changes nothing, so an edit whose outcome is unknown can be repeated.
/// </remarks>
public sealed class DirectoryEdit
{
    internal DirectoryEdit(ClusterFile cluster, PublicKey admin, ISignatureScheme scheme)
    {
        Organisation managed = cluster.Directory.ManagedBy(admin) ?? throw new DirectoryException(cluster.Directory.IsUsed
            ? $"The key of {cluster.NameOf(admin) ?? admin.ToString()} is not listed under the admins of any organisation."
            : "This cluster has no directory, because the witnesses' cluster.yaml has no organisations. See docs/directory.md.");
        Scheme = scheme;
        Draft = new EditDraft(cluster, admin, managed);
        Lists = new NameLists(this, Draft);
        Clients = new ClientEdits(this, Draft);
        Topics = new TopicEdits(this, Draft);
        Groups = new GroupEdits(this, Draft);
        Consumers = new ConsumerEdits(this, Draft);
        Orders = new OrderEdits(this, Draft);
        Files = new FileEdits(this, Draft);
        Records = new EditRecords(this, Draft);
    }

    /// <summary>The admin's organisation.</summary>
    public Organisation Organisation => Draft.Organisation;

    /// <summary>The entries that will be published, apart from purges.</summary>
    public IReadOnlyList<DirectoryEntry> Changes => Draft.Changes;

    /// <summary>Sentences about changes that are valid, but may not do what was meant.</summary>
    public IReadOnlyList<string> Notes => Draft.Notes;

    internal EditDraft Draft { get; }

    internal NameLists Lists { get; }

    internal ClientEdits Clients { get; }

    internal TopicEdits Topics { get; }

    internal GroupEdits Groups { get; }

    internal ConsumerEdits Consumers { get; }

    internal OrderEdits Orders { get; }

    internal FileEdits Files { get; }

    internal EditRecords Records { get; }

    internal ClusterFile Cluster => Draft.Cluster;

    internal PublicKey Admin => Draft.Admin;

    internal ISignatureScheme Scheme { get; }

    /// <summary>Signs an order's first charter.</summary>
    internal ISigner? Signer { get; init; }

    /// <summary>The time at which the edit began. It tells two orders of one topic apart.</summary>
    internal long ClockMs { get; init; }

    /// <summary>Whether a file also changes the orderers of present orders, and resumes ended ones. Only the admin knows which are right.</summary>
    internal bool ReplacesOrders { get; set; }

    /// <summary>D10: the edit as it was merged and published, or null before that.</summary>
    internal DirectoryEdit? Applied { get; set; }

    /// <summary>D10: the lists that were given whole, so that another change of them is a conflict.</summary>
    internal EntryLists ReplacedLists { get; set; }

    /// <summary>D6: the names that must be checked once the other organisations' changes are read, or null if those are.</summary>
    internal List<string>? UnknownNames { get; init; }

    /// <summary>Purges that delete nothing more. They tell clients which of their state is of no use.</summary>
    internal DirectoryRecord[] AdoptedPurges { get; private set; } = [];

    /// <summary>B8: the record that ends the organisation's wait. It is published last.</summary>
    internal DirectoryRecord? Confirmed { get; private set; }

    /// <summary>The changes, the promises and the confirmation.</summary>
    internal IEnumerable<DirectoryEntry> Outcome => Changes.Concat(Draft.Promises).Concat(Confirmed is null ? [] : [Confirmed.Entry]);

    /// <summary>Returns the organisation's client with this name, or null.</summary>
    public DirectoryClient? FindClient(string name) => Draft.FindClient(name);

    /// <summary>Returns the organisation's entry with exactly this name or pattern, or null.</summary>
    public DirectoryTopic? FindTopic(string pattern) => Draft.FindTopic(pattern);

    /// <summary>Returns the organisation's group with this name, or null.</summary>
    public DirectoryGroup? FindGroup(string name) => Draft.FindGroup(name);

    /// <summary>Adds a client, or changes the weight and rates of one that has this key already.</summary>
    public void AddClient(DirectoryClient client) => Clients.AddClient(client);

    /// <summary>
    /// Gives a client another key. It keeps its rights, rates, mailbox and groups, and the old key never counts again.
    /// </summary>
    public void RotateClient(DirectoryClient client) => Clients.RotateClient(client);

    /// <summary>
    /// Removes a client, also from the organisation's lists, and purges its mailbox. Its key never counts again.
    /// </summary>
    public void RemoveClient(string name) => Clients.RemoveClient(name);

    /// <summary>Adds or replaces the entry for a topic or prefix.</summary>
    public void SetTopic(DirectoryTopic topic) => Topics.SetTopic(topic);

    /// <summary>Lets an entry's topics keep each message until these consumers are done with it. An empty list ends that.</summary>
    /// <param name="pattern">The entry's name or pattern.</param>
    /// <param name="consumers">
    /// Groups, and clients such as a gateway. <c>group/NAME</c> and <c>client/NAME</c> say which is meant. A group that takes
    /// only some subjects is listed as <c>NAME=PATTERN</c>, once for each pattern.
    /// </param>
    public void KeepUntilDone(string pattern, IEnumerable<string> consumers) =>
        Consumers.KeepUntilDone(pattern, consumers);

    /// <summary>Promises that a topic is never purged, and keeps each message for its entry's age, or else for ever.</summary>
    /// <remarks>Nobody can take this back. The topic needs an entry of its own, without a limit in bytes.</remarks>
    public void MakeAppendOnly(string topic) => Topics.MakeAppendOnly(topic);

    /// <summary>Removes an entry, and purges the topics to which it applied.</summary>
    /// <remarks>If a wider entry has other readers, those topics stay closed until they get an entry again.</remarks>
    /// <param name="pattern">The entry's name or pattern.</param>
    /// <param name="keepMessages">
    /// Purges nothing. If a wider entry would then show the messages to other readers, the entry stays, and admits nobody.
    /// </param>
    public void RemoveTopic(string pattern, bool keepMessages = false) => Topics.RemoveTopic(pattern, keepMessages);

    /// <summary>Deletes all messages of a topic, or of the organisation's topics with a prefix. Their rights stay.</summary>
    public void PurgeTopic(string pattern) => Topics.PurgeTopic(pattern);

    /// <summary>Adds or replaces a group.</summary>
    public void SetGroup(DirectoryGroup group) => Groups.SetGroup(group);

    /// <summary>Removes a group, and purges its progress and its dead letters.</summary>
    public void RemoveGroup(string name) => Groups.RemoveGroup(name);

    /// <summary>Gives a topic one order for all readers, or asks its orderers to hand over to others.</summary>
    /// <remarks>The topic needs an entry of its own. Its orderers may read it. To name those of other organisations, refresh the directory first.</remarks>
    /// <param name="topic">The topic's name.</param>
    /// <param name="orderers">
    /// From 1 to 16 clients. Null keeps the present ones. A new order then gets the client <c>orderer</c> of each
    /// organisation, or, if there is only one organisation, all clients whose names begin with that word.
    /// </param>
    public void SetOrderers(string topic, IEnumerable<string>? orderers = null) => Orders.SetOrderers(topic, orderers);

    /// <summary>Takes away the rights of a topic's former orderers. Call it when the new ones have ordered something.</summary>
    public void DropFormerOrderers(string topic) => Orders.DropFormerOrderers(topic);

    /// <summary>Ends a topic's order, and deletes its records unless they are append-only. The messages stay.</summary>
    /// <remarks>The topic can get another order only after a purge, and its exports are partial from now on.</remarks>
    public void EndOrder(string topic) => Orders.EndOrder(topic);

    /// <summary>Adds and replaces entries as a file says. A client with another key is rotated.</summary>
    /// <param name="file">The entries.</param>
    /// <param name="prune">Also removes the clients, topics and groups that the file lacks.</param>
    public void Apply(DirectoryFile file, bool prune = false) => Files.Apply(file, prune);

    /// <summary>Lets the organisation's orderers order the topics of another organisation that name them.</summary>
    /// <remarks>Their records count towards this organisation's rates.</remarks>
    public void AcceptOrdersOf(string owner) => Orders.Decide(owner, isAccepted: true);

    /// <summary>Stops the organisation's orderers in all topics of another organisation. They keep their votes.</summary>
    public void RefuseOrdersOf(string owner) => Orders.Decide(owner, isAccepted: false);

    /// <summary>
    /// Signs everything again that another admin has signed, so that it stays when that admin's key is removed.
    /// </summary>
    public void Adopt()
    {
        AdoptedPurges = [.. Draft.Base.Records.Values.Where(one => one.Admin != Admin && one.Record.Entry is TopicPurge)
            .Where(one => !Cluster.Directory.Promises.Made.ContainsKey(new Topic(one.Record.Entry.Name)))
            .Select(one => one.Record)];
        foreach ((EntryId id, SignedRecord signed) in Draft.Base.Records.Where(
            pair => pair.Value.Admin != Admin && pair.Value.Record.Entry is not CounterEntry))
        {
            Draft.Changed.TryAdd(id, signed.Record.Entry);
        }

        Draft.Replay.Add(later => later.Adopt());
    }

    /// <summary>B8: repeats what a restore has lost, as far as that deletes nothing, and then ends the organisation's wait.</summary>
    /// <param name="earlier">The copies of the directory from before the restore, the newest first.</param>
    internal void Confirm(IReadOnlyList<ClusterDirectory> earlier)
    {
        if (!Cluster.Rules.IsWaiting(Organisation.Name))
        {
            return;
        }

        // Another command may repeat some of it meanwhile, so a rebase compares the copies again.
        int replayed = Draft.Replay.Count;
        LostChanges.Repeat(this, earlier);
        Confirmed = new DirectoryRecord(new Confirmation(Organisation.Name), (ulong)Cluster.Committee.Restores.Count);
        Draft.Replay.RemoveRange(replayed, Draft.Replay.Count - replayed);
        Draft.Replay.Add(later => later.Confirm(earlier));
    }

    /// <summary>Returns the same changes, merged into the present directory.</summary>
    /// <param name="present">The settings with that directory.</param>
    /// <param name="published">What an earlier attempt has published before it lost its lease, or null.</param>
    /// <exception cref="DirectoryException">A change conflicts with another, or is no longer valid.</exception>
    internal DirectoryEdit Rebase(ClusterFile present, IEnumerable<DirectoryEntry>? published)
    {
        DirectoryEdit later = new(present, Admin, Scheme);
        if (later.Draft.Base == Draft.Base && published is null)
        {
            return this;
        }

        try
        {
            foreach (Action<DirectoryEdit> change in Draft.Replay)
            {
                change(later);
            }
        }
        catch (DirectoryException conflict) when (published is not null)
        {
            throw new DirectoryException($"{conflict.Message} The rest of this change has taken effect.");
        }

        if (published is not null)
        {
            // Nobody can undo a purge, but the entries must get above a rival's record that arrives late.
            later.Draft.Purges.Clear();
            later.Draft.NamedPurges.Clear();
            foreach (DirectoryEntry entry in published.Select(one => later.Draft.Before(one.Id)).OfType<DirectoryEntry>())
            {
                later.Draft.Changed.TryAdd(entry.Id, entry);
            }
        }

        return later;
    }

    internal void Note(string sentence) => Draft.Note(sentence);
}
