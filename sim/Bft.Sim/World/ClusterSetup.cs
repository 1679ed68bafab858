using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Publishing;

namespace Bft.Sim;

/// <summary>Turns a plan into the product's settings.</summary>
internal static class ClusterSetup
{
    /// <param name="plan">The plan.</param>
    /// <param name="keys">The key of each party, the witnesses first.</param>
    /// <param name="access">The topic policies.</param>
    /// <param name="unlisted">The parties that only the organisations and the directory name.</param>
    /// <returns>Each witness's own cluster.yaml.</returns>
    public static ClusterFile[] FilesOf(
        RunPlan plan, IReadOnlyList<PublicKey> keys, AccessRules access, IEnumerable<int> unlisted)
    {
        (int Party, PublicKey Key)[] clients = [.. keys.Index().Skip(plan.AllWitnesses).ExceptBy(unlisted, key => key.Index)];
        ClusterFile common = NewCluster.Create(
            "simulated",
            new byte[32],
            [.. Enumerable.Range(0, plan.Witnesses)
                .Select(i => new WitnessEntry(new WitnessIndex(i), new Uri($"https://w{i}:1"), keys[i], default))],
            [.. clients.Select(client => new ClientEntry($"c{client.Party}", client.Key))],
            LimitsOf(plan));
        return [.. Enumerable.Range(0, plan.AllWitnesses).Select(witness => plan.TrespassPpm + plan.AdminCommands == 0
            ? common
            : new ClusterFile(
                common.Genesis, common.Nonce, common.Witnesses, common.Clients, [.. PoliciesOf(witness).Select(Retained)]))];

        // D2: the publishers go on when the admin is removed that has made their topic append-only.
        IEnumerable<TopicPolicy> PoliciesOf(int witness) => plan is { HasProofs: true, IsCombined: false }
            ? access.PoliciesOf(witness, clients).Append(common.Topics[0] with { Pattern = "topic-*" })
            : access.PoliciesOf(witness, clients);

        // U3: a witness that misses a topic's entry must have a reason to delete.
        TopicPolicy Retained(TopicPolicy policy) => plan is { HasConsumers: true, RetainBytes: > 0 } ? policy with { RetainBytes = plan.RetainBytes } : policy;
    }

    /// <summary>Returns a cluster.yaml in a later epoch, which lists the next joiners as followers.</summary>
    public static ClusterFile FileIn(ClusterFile first, Committee committee, CommitteeSchedule schedule) =>
        new ClusterFile(first.Genesis, first.Nonce, first.Witnesses, first.Clients, first.Topics)
        {
            Followers = [.. schedule.JoinersAfter(committee.Epoch.Value).Select(joiner =>
                new WitnessEntry(new WitnessIndex(joiner), new Uri($"https://w{joiner}:1"), schedule.SignerOf(joiner, 0).PublicKey, default))],
        }.With(committee);

    public static NodeLimits NodeLimitsOf(RunPlan plan) => NodeLimits.Default with
    {
        HeldBytesMax = RunPlan.HeldBytesMax,
        UnknownAcksMax = RunPlan.UnknownAcksMax,
        LiveIncarnationsMax = plan.LiveIncarnations,
        StreamsPerPublisherMax = plan.StreamsPerPublisherMax,
        UncertifiedSlotsMax = plan.UncertifiedSlotsMax,
        InventoryPendingMax = plan.InventoryPendingMax,
        UncertifiedBytesMax = plan.UncertifiedBytesMax,
        StreamsMax = plan.StreamsMax,
        StreamsGuaranteed = plan.StreamsGuaranteed,
        ProvenStreamsMax = plan.ProvenStreamsMax,
        InventoryEntriesMax = plan.HasSmallLimits ? 3 : InventoryPage.EntriesMax,
        FetchAfterTicks = plan.HasRealTimeouts ? NodeLimits.Default.FetchAfterTicks : 2,
        FetchTimeoutTicks = plan.HasRealTimeouts ? NodeLimits.Default.FetchTimeoutTicks : plan.FetchTimeoutTicks,
    };

    public static PublisherTimeouts TimeoutsOf(RunPlan plan) => plan.HasRealTimeouts
        ? PublisherTimeouts.Default with { RetiredTicks = plan.RetiredTicks }
        : new PublisherTimeouts
        {
            ResendFirstTicks = 10,
            ResendMaxTicks = 60,
            HandOverTicks = 4,
            RetiredTicks = plan.RetiredTicks,
            SpareStreams = 1,
        };

    /// <summary>S2: one witness's policy for every topic.</summary>
    public static RetentionPolicy RetentionOf(RunPlan plan, int witness) => witness < plan.WitnessesKeepingAll
        ? RetentionPolicy.KeepAll
        : new RetentionPolicy
        {
            Bytes = plan.RetainBytes > 0 ? plan.RetainBytes : null,
            Age = AgeOf(plan.RetainMilliseconds),
            HistoryAge = AgeOf(plan.RetainHistoryMilliseconds),
        };

    private static TimeSpan? AgeOf(int milliseconds) => milliseconds > 0 ? TimeSpan.FromMilliseconds(milliseconds) : null;

    private static ClusterLimits LimitsOf(RunPlan plan) => new()
    {
        WindowSlots = plan.WindowSlots,
        BatchBytesMax = plan.BatchBytesMax,
        MessageBytesMax = plan.MessageBytesMax,
        MessageCountMax = plan.MessageCountMax,
        TableBytesMax = plan.BatchBytesMax / 16,
        WindowBytes = plan.HasSmallLimits ? plan.BatchBytesMax : ClusterLimits.Default.WindowBytes,
    };
}
