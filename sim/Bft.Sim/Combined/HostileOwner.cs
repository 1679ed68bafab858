using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>
/// The admin of b. It deletes and purges, then promises, and tries to break its promises. It closes streams far ahead to
/// spoil the promises of a, and gives its topic one order after another. Records that a command would refuse, it signs itself.
/// </summary>
internal sealed class HostileOwner(SimulatedCluster cluster, int id, string name) : OwnerParty(cluster, id, name, "b")
{
    private const int HourMs = 3_600_000;
    private const int SendingMs = 600;

    private Topic Topic => Combined.HostileTopic;

    protected override bool TryRepair(DirectoryEdit edit) => false;

    protected override Task CommandAsync(DirectoryEdit edit, Lot lot) => lot.Below(10) switch
    {
        _ when edit.FindTopic(Topic.Name) is null => SetEntryAsync(edit, lot),
        0 => SignAsync(new DirectoryTopic(Topic.Name, ["*"], ["*"]) { RetainBytes = 1 }),
        1 => PurgeAsync(edit),
        2 => SignAsync(new TopicClosing(Topic.Name), CounterNow + (ulong)lot.Of([0, 20 * HourMs])),
        3 or 4 or 5 => PromiseAsync(edit, lot),
        6 => SignAsync(new Removal(EntryKind.Order, Topic.Name)),
        _ => BeginOrderAsync(),
    };

    private async Task SetEntryAsync(DirectoryEdit edit, Lot lot)
    {
        edit.SetTopic(NewEntry(Topic, ref lot));
        await ApplyAsync(edit).ConfigureAwait(false);
        if (lot.Below(2) == 0)
        {
            await BeginOrderAsync().ConfigureAwait(false);
        }
    }

    private Task PurgeAsync(DirectoryEdit edit)
    {
        edit.PurgeTopic(Topic.Name);
        return ApplyAsync(edit);
    }

    /// <summary>A2: it may collect the consent to a purge first, and uses that after the promise.</summary>
    private async Task PromiseAsync(DirectoryEdit edit, Lot lot)
    {
        TimeSpan? age = lot.Of<TimeSpan?>([null, TimeSpan.FromSeconds(4), TimeSpan.FromHours(1)]);
        edit.SetTopic(new DirectoryTopic(Topic.Name, ["*"], ["*"]) { RetainAge = age });
        edit.MakeAppendOnly(Topic.Name);
        DirectoryChange? hoarded = null;
        if (lot.Below(4) == 0)
        {
            DirectoryRecord purge = new(new TopicPurge(Topic.Name), CounterNow);
            await PublishAsync([new DirectoryChange("b", ClockMs, [purge with { Entry = new TopicClosing(Topic.Name) }])]).ConfigureAwait(false);
            hoarded = new DirectoryChange("b", ClockMs, [purge]) { Consent = await ConsentAsync(edit, [purge]).ConfigureAwait(false) };
        }

        await ApplyAsync(edit).ConfigureAwait(false);
        if (hoarded is not null)
        {
            Cluster.Probe("purge published after a promise (A2)", Id);
            await SendAsync(hoarded).ConfigureAwait(false);
        }
    }

    /// <summary>The owner is the order's only orderer, and signs cuts only for the relay's files.</summary>
    private Task BeginOrderAsync()
    {
        Charter charter = new(ClockMs, [Key]);
        OrderGenesis genesis = OrderGenesis.Sign(Cluster.Cluster, Topic, charter, Cluster.SignerOf(this));
        Combined.Hoard.AddOwnersOrder(genesis);
        return SignAsync(new TopicOrder(Topic.Name, genesis, charter, []));
    }

    private Task SignAsync(DirectoryEntry entry, ulong? version = null)
    {
        ulong next = Math.Max((ulong)ClockMs, Settings.Directory.EntriesOf("b")?.Version ?? 0) + 1;
        return SendAsync(new DirectoryChange("b", ClockMs, [new DirectoryRecord(entry, version ?? next)]));
    }

    private Task SendAsync(DirectoryChange change)
    {
        VerifiedBatch batch = PublishAlone(change);
        long untilMs = SteadyMs + SendingMs;
        return Calls.UntilAsync(() => Cluster.Changes.IsReadable(batch) || SteadyMs >= untilMs);
    }
}
