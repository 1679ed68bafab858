using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;

namespace Bft.Node;

/// <summary>X1, A1, A2: signs purges and promises, and remembers how far the purges reach that may have been signed.</summary>
/// <remarks>
/// An admin can ask about any number of topics, so the counters are kept for the patterns of cluster.yaml. Nobody knows what an
/// earlier release or committee has signed, so that counts as reaching as far as it could, in all topics.
/// </remarks>
/// <param name="cluster">Returns the witness's present settings.</param>
/// <param name="record">Appends a note to the journal. An answer leaves only when that is durable.</param>
internal sealed class Consents(Func<ClusterFile> cluster, Action<AdminPart> record)
{
    private const string AllTopics = "*";

    /// <summary>Counters are rounded up to this, so that questions cannot fill the journal.</summary>
    private const ulong StepMs = 1000;

    private readonly SortedDictionary<string, ulong> _reach = new(StringComparer.Ordinal); // bound: the patterns ever listed
    private Epoch? _epoch; // in which all consents are known

    public IEnumerable<AdminPart> Save() => _epoch is null ? [] : [Note()];

    public void Restore(AdminPart note)
    {
        _epoch = new Epoch((uint)note.Bytes);
        foreach (DirectoryRecord purge in note.Records)
        {
            _reach[purge.Entry.Name] = purge.Version;
        }
    }

    public void OnNewJournal()
    {
        _epoch = Epoch.Zero;
        Record();
    }

    public void OnTick(WitnessRole role, ulong counterNow)
    {
        if (!role.IsMember || !role.HasTakenOver)
        {
            return;
        }

        bool hasRisen = Raise(AllTopics, role.LostMemory?.Until ?? 0);
        if (_epoch != role.Committee.Epoch)
        {
            _epoch = role.Committee.Epoch;
            Raise(AllTopics, counterNow + DirectoryKeeper.PurgeAheadMaxMs);
            hasRisen = true;
        }

        if (hasRisen)
        {
            Record();
        }
    }

    /// <summary>Returns the lowest counter that no purge with this witness's consent covers.</summary>
    public ulong FirstSafeCounter(string topic) =>
        _reach.Where(one => TopicPatterns.Covers(one.Key, OwnedNameOf(topic))).Select(one => one.Value + 1).DefaultIfEmpty().Max();

    /// <summary>Tells whether a topic may not be purged, which holds even if cluster.yaml overrules its retention. Any thread may call it.</summary>
    public bool IsPromised(string topic) =>
#if PLANTED
        !Planted.Is("promised-topic-purged") &&
#endif
        Topic.WhyIllegal(topic) is null && cluster().Directory.Promises.Made.ContainsKey(new Topic(topic));

    /// <summary>Returns null if this witness does not allow the records.</summary>
    public Signature? Sign(IReadOnlyList<DirectoryRecord> records, PublicKey admin, WitnessRole role, ulong counterNow)
    {
        Ownership ownership = cluster().Ownership;
        if (records is [] || !ownership.Allows(admin, records))
        {
            return null;
        }

        OnTick(role, counterNow);
        Organisation owner = ownership.ManagedBy(admin)!;
        if (!records.All(one => Allows(owner, one, counterNow + DirectoryKeeper.PurgeAheadMaxMs))
            || role.SignConsent(PurgeConsent.Statement(role.Committee, admin, owner.Name, records)) is not { } signature)
        {
            return null;
        }

        bool hasRisen = false;
        foreach (DirectoryRecord purge in records.Where(one => one.Entry is TopicPurge && !BuiltInTopics.Includes(one.Entry.Name)))
        {
            string name = OwnedNameOf(purge.Entry.Name);
            hasRisen |= Raise(owner.Topics.FirstOrDefault(pattern => TopicPatterns.Covers(pattern, name), AllTopics), purge.Version);
        }

#if PLANTED
        if (Planted.Is("promise-forgets-consent"))
        {
            _reach.Clear();
            hasRisen = true;
        }
#endif
        if (hasRisen)
        {
            Record();
        }

        return signature;
    }

    /// <summary>An order's records belong to the pattern of the topic that they order.</summary>
    private static string OwnedNameOf(string topic) => BuiltInTopics.OrderedBy(topic) is { } ordered ? OwnedNameOf(ordered) : topic;

    private bool Allows(Organisation owner, DirectoryRecord wanted, ulong counterMax)
    {
        AppendOnlyPromise? made = cluster().EnforcedPromiseOf(new Topic(wanted.Entry.Name));
        return wanted.Entry switch
        {
            TopicPromise promise when cluster().Directory.Promises.HasOtherOrderThan(promise) => false,
            TopicPromise { Promise.IsConfirmed: false } promise => cluster().WhyNoPromise(owner, promise) is null,
            TopicPromise promise => made?.Seconds >= promise.Promise.Seconds && wanted.Version >= FirstSafeCounter(promise.Name)
                && wanted.Version <= counterMax + DirectoryKeeper.PurgeAheadMaxMs,
            _ => !IsPromised(wanted.Entry.Name) && wanted.Version <= counterMax,
        };
    }

    private bool Raise(string pattern, ulong counter)
    {
        if (counter <= _reach.GetValueOrDefault(pattern))
        {
            return false;
        }

        _reach[pattern] = counter - (counter % StepMs) + StepMs - 1;
        return true;
    }

    private void Record() => record(Note());

    private AdminPart Note() => AdminPart.OfNote(AdminPart.ConsentNote) with
    {
        Bytes = _epoch!.Value.Value,
        Records = [.. _reach.Select(one => new DirectoryRecord(new TopicPurge(one.Key), one.Value))],
    };
}
