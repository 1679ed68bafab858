using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;

namespace Bft.Node;

/// <summary>X1, A1, A2: signs purges and promises so that no purge can ever cover a confirmed promise.</summary>
/// <remarks>
/// A purge gets consent only up to its topic's closing, and a promise only above it. Closings never end, and a take-over
/// hands them on (E13), so a member need not remember what it has signed.
/// </remarks>
/// <param name="cluster">Returns the witness's present settings.</param>
/// <param name="store">Has the purges that were made.</param>
internal sealed class Consents(Func<ClusterFile> cluster, BatchStore store)
{
    /// <summary>The last note of the journal, which repeats the earlier ones.</summary>
    public ConsentNote? Note { get; set; }

    /// <summary>Returns the lowest counter that no purge with this witness's consent covers.</summary>
    public ulong FirstSafeCounter(string name, WitnessRole role)
    {
        if (Topic.WhyIllegal(name) is not null)
        {
            return 0;
        }

        Topic topic = new(name);
        ulong reach = Math.Max(cluster().RulesOf(topic).FirstOpenCounter, Above(store.PurgedUpTo(topic)));
#if PLANTED
        reach = Planted.Is("promise-forgets-consent") ? 0
            : Planted.Is("rival-spoils-promise") ? store.TopicNames.Select(one => cluster().RulesOf(one).FirstOpenCounter).Append(reach).Max()
            : reach;
#endif

        // W9: a lost disk may have held a closing that the peers have yet to hand back.
        reach = Math.Max(reach, Above(role.LostMemory?.Until ?? 0));
        foreach (ConsentReach signed in Note?.Reaches ?? [])
        {
            if (TopicPatterns.Covers(signed.Pattern, OwnedNameOf(name)))
            {
                reach = Math.Max(reach, Above(signed.Counter));
            }
        }

        return reach;
    }

    /// <summary>Tells whether a topic may not be purged, which holds even if cluster.yaml overrules its retention. Any thread may call it.</summary>
    public bool IsPromised(string topic) =>
#if PLANTED
        !Planted.Is("promised-topic-purged") &&
#endif
        Topic.WhyIllegal(topic) is null && cluster().Directory.Promises.Made.ContainsKey(new Topic(topic));

    /// <summary>Tells whether all streams that a purge covers are closed. Any thread may call it.</summary>
    public bool IsClosed(DirectoryRecord purge) =>
#if PLANTED
        Planted.Is("failed-purge-strikes-later") ||
#endif
        purge.Version <= cluster().Directory.ClosedUpTo(purge.Entry.Name);

    /// <summary>Returns null if this witness does not allow the records.</summary>
    public Signature? Sign(IReadOnlyList<DirectoryRecord> records, PublicKey admin, WitnessRole role, ulong counterNow)
    {
        Ownership ownership = cluster().Ownership;
        if (records is [] || !ownership.Allows(admin, records))
        {
            return null;
        }

        Organisation owner = ownership.ManagedBy(admin)!;
        return records.All(one => Allows(owner, one, role, counterNow + DirectoryKeeper.PurgeAheadMaxMs))
            ? role.SignConsent(PurgeConsent.Statement(role.Committee, admin, owner.Name, records))
            : null;
    }

    /// <summary>The counter 0 stands for no purge.</summary>
    private static ulong Above(ulong counter) => counter == 0 ? 0 : counter + 1;

    /// <summary>An order's records belong to the pattern of the topic that they order.</summary>
    private static string OwnedNameOf(string topic) => BuiltInTopics.OrderedBy(topic) is { } ordered ? OwnedNameOf(ordered) : topic;

    private bool Allows(Organisation owner, DirectoryRecord wanted, WitnessRole role, ulong counterMax)
    {
        AppendOnlyPromise? made = cluster().RulesOf(new Topic(wanted.Entry.Name)).EnforcedPromise;
        return wanted.Entry switch
        {
            TopicPromise promise when cluster().Directory.Promises.HasOtherOrderThan(promise) => false,
            TopicPromise { Promise.IsConfirmed: false } promise => cluster().Rules.WhyNoPromise(owner, promise) is null,
            TopicPromise promise => made?.Seconds >= promise.Promise.Seconds && wanted.Version >= FirstSafeCounter(promise.Name, role)
                && wanted.Version <= counterMax + DirectoryKeeper.PurgeAheadMaxMs,
            _ => !IsPromised(wanted.Entry.Name) && IsClosed(wanted) && wanted.Version <= counterMax,
        };
    }
}
