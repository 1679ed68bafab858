using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>All that applies to one topic under one <see cref="ClusterRules"/>.</summary>
/// <remarks>
/// The answers never change. The entry and the policy are worked out at their first use, because a witness asks thousands
/// of topics for nothing but their promise. Two threads may both do that, and get the same answer.
/// </remarks>
internal sealed class TopicRules(ClusterRules cluster, Topic topic)
{
    private static readonly TimeSpan DoneHistoryAge = TimeSpan.FromMinutes(10);

    private ChosenEntry? _entry;
    private MadePolicy? _policy;

    public ClusterRules Cluster => cluster;

    public Topic Topic => topic;

    /// <summary>The organisation that owns the topic, or null if none does.</summary>
    public Organisation? Owner => cluster.Directory.OwnerOf(topic);

    /// <summary>The entry that applies, with its lists of names, or null if none does.</summary>
    public DirectoryTopic? Entry => Chosen.Entry;

    /// <summary>Where <see cref="Entry"/> comes from.</summary>
    public PolicySource Source => Chosen.Source;

    /// <summary>The entry with keys in place of names. Nobody may use a topic without a policy.</summary>
    public TopicPolicy? Policy => (_policy ??= new MadePolicy(cluster.Policies.PolicyOf(this))).Policy;

    /// <summary>U1: the clients, and the groups as <c>group/NAME</c>, for which the topic keeps its messages.</summary>
    public IReadOnlyList<string> Consumers => Policy?.UntilDone ?? [];

    /// <summary>U3, O16: all for whom a witness keeps the topic's batches. They differ from the consumers only where there is an order.</summary>
    public IReadOnlyList<string> Holders => field ??= HoldersWith(Consumers);

    /// <summary>O16: the rules of the ordered topic whose records this topic has, or null if it has none.</summary>
    public TopicRules? Ordered =>
        BuiltInTopics.OrderedBy(topic.Name) is { } name && cluster.Directory.OrderOf(name) is not null ? cluster.Of(new Topic(name)) : null;

    /// <summary>U1: the subjects that the owner has given to the groups among the consumers.</summary>
    public IReadOnlyList<GroupSubject> Subjects
    {
        get
        {
            if (Policy is not { UntilDone: [_, ..] consumers } policy)
            {
                return [];
            }

            IEnumerable<GroupSubject> given = cluster.Directory.EntriesOf(Owner?.Name)?.SubjectsOf(policy.Pattern) ?? [];
            return [.. given.Where(one => consumers.Contains(one.Consumer, StringComparer.Ordinal))];
        }
    }

    /// <summary>O1: the topic's order, or null if it is not ordered.</summary>
    public TopicOrder? Order => cluster.Directory.OrderOf(topic.Name);

    /// <summary>A1: the promise that the witnesses enforce, even before its confirmation.</summary>
    public AppendOnlyPromise? EnforcedPromise =>
        cluster.Directory.Promises.Made.TryGetValue(topic, out AppendOnlyPromise? promise) && !Overrules(promise) ? promise : null;

    /// <summary>A2: the promise that a quorum has confirmed, and heads state.</summary>
    public AppendOnlyPromise? ConfirmedPromise =>
        EnforcedPromise is null ? null : cluster.Directory.Promises.Confirmed.GetValueOrDefault(topic);

    /// <summary>X1, B2: the lowest counter that neither a closing nor a restore has closed.</summary>
    public ulong FirstOpenCounter =>
        Math.Max(cluster.Committee.EraStart, cluster.Directory.ClosedUpTo(topic) is > 0 and var closed ? closed + 1 : 0);

    /// <summary>B8: the owner's name if its restored entries may be out of date here. Otherwise null.</summary>
    public string? WaitingOwner =>
        cluster.Committee.EraToConfirm > 0 && Owner is { } owner && cluster.IsWaiting(owner.Name) && OperatorsEntry is null
            ? owner.Name
            : null;

    /// <summary>Whether this is the topic of encryption keys, and nobody has given it an entry.</summary>
    public bool IsBuiltInKeys => topic.Name == BuiltInTopics.Keys.Name && ReferenceEquals(Entry, BuiltInTopics.Keys);

    /// <summary>Whether it holds a group's or gateway's state, whose retention deletes only what a snapshot has replaced.</summary>
    public bool IsState => BuiltInTopics.IsState(topic.Name);

    /// <summary>What the policy alone says about keeping messages, or null if there is none.</summary>
    public RetentionTerms? ListedRetention => Policy is { } policy
        ? new RetentionTerms(policy.RetainBytes, policy.RetainAge, policy.RetainHistoryAge, policy.UntilDone)
        : null;

    private ChosenEntry Chosen => _entry ??= new ChosenEntry(cluster.Entries.EntryFor(topic, out PolicySource source), source);

    /// <summary>D5: an entry of cluster.yaml other than <c>*</c>, which wins over all that the directory says.</summary>
    private TopicPolicy? OperatorsEntry => cluster.Entries.ListedFor(topic) is { Pattern: not "*" } listed ? listed : null;

    public bool MayPublish(PublicKey key) => Policy?.Publishers.Contains(key) == true && WaitedFor(key) is null;

    public bool MayRead(PublicKey key) => Policy?.Readers.Contains(key) == true && WaitedFor(key) is null;

    /// <summary>An admin sees the figures of its organisation's topics, even where it may not read the messages.</summary>
    public bool MayList(PublicKey key) => MayRead(key) || (cluster.Directory.ManagedBy(key) is { } managed && Owner == managed);

    /// <summary>B8: returns the organisation for which a key waits in this topic, or null.</summary>
    public string? WaitedFor(PublicKey key) => cluster.WaitedFor(key, this);

    /// <summary>D5: an operator's own entry wins even over a promise.</summary>
    public bool Overrules(AppendOnlyPromise promise) =>
        OperatorsEntry is { } listed && (listed.RetainBytes is not null || listed.RetainAge < (promise.Age ?? TimeSpan.MaxValue));

    /// <summary>S2: returns the one retention that a witness applies.</summary>
    /// <remarks>Nothing is deleted while the owner waits (B8), because it may have replaced the restored retention.</remarks>
    /// <param name="kept">The witness's own notes, which are no part of the cluster's rules.</param>
    public RetentionPolicy Retention(KeptRetentions kept) => WaitingOwner is null ? PromisedRetention(kept) : RetentionPolicy.KeepAll;

    /// <summary>B4: tells whether only the owner's wait keeps the retention from deleting.</summary>
    public bool HasWaitingRetention(KeptRetentions kept) => WaitingOwner is not null && PromisedRetention(kept).MayDelete;

    /// <summary>Tells whether the entry sets any retention. A state has one without asking for it.</summary>
    public bool AsksForRetention(KeptRetentions kept) => !IsState && OwnRetention(kept) != RetentionPolicy.KeepAll;

    private RetentionPolicy PromisedRetention(KeptRetentions kept) => OwnRetention(kept).Keeping(EnforcedPromise);

    private RetentionPolicy OwnRetention(KeptRetentions kept)
    {
        // A witness whose operator has not added the organisations yet must not delete the directory under a wider entry.
        if (topic == ClusterDirectory.Topic || kept.RetentionOf(this) is not { } terms)
        {
            return RetentionPolicy.KeepAll;
        }

        RetentionPolicy own = new()
        {
            Bytes = IsBuiltInKeys ? null : terms.RetainBytes,
            Age = terms.RetainAge,
            HistoryAge = terms.RetainHistoryAge,
            Consumers = HoldersWith(terms.Consumers) is [_, ..] holders ? holders : RetentionPolicy.KeepAll.Consumers,
        };

        // U3: without a limit of its own, the topic keeps only what its consumers need.
        // Nobody has asked for that in a mailbox or in dead letters, which name their reader by themselves (M1).
        // Nor does it hold for an order's records, in which readers must find its end.
        bool keepsOnlyNeeded = own is { Consumers: [_, ..], Bytes: null, Age: null } && !IsState
            && BuiltInTopics.ReaderOf(topic.Name) is null && Ordered is null;
        return keepsOnlyNeeded ? own with { Bytes = 0, HistoryAge = DoneHistoryAge } : own;
    }

    private IReadOnlyList<string> HoldersWith(IReadOnlyList<string> consumers)
    {
        if (Ordered is { } ordered)
        {
            // U1: a topic whose list of consumers is void keeps everything, and so its records have a holder that never moves.
            bool isVoid = ordered.Entry is { } entry && cluster.Directory.HasVoidConsumers(entry.Name);
            return isVoid ? [BuiltInTopics.OrderConsumer] : ordered.Consumers;
        }

        return consumers is [] || Order is null ? consumers : [.. consumers, BuiltInTopics.OrderConsumer];
    }

    private sealed record ChosenEntry(DirectoryTopic? Entry, PolicySource Source);

    private sealed record MadePolicy(TopicPolicy? Policy);
}
