using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>D6, D10, X1: the steps that put one edit of the directory into force.</summary>
/// <remarks>
/// A command takes its organisation's lease, and merges its edit into the present directory. It then takes rights away, sets
/// entries, closes and purges topics, and removes entries. Each step is complete before the next begins, so a command may
/// fail anywhere. All waiting is the host's, so the simulator runs this code too.
/// </remarks>
internal sealed class AdminCommand(IAdminHost host, DirectoryEdit asked)
{
    private const int LeaseLossesMax = 8;

    /// <summary>X1: a counter may rise this much more than the clock before it shows a stream that was missed.</summary>
    private const long CounterSlackMs = 500;
    private const long ClosingAheadMaxMs = 60_000;

    private readonly List<TopicInfo> _purged = [];
    private readonly DirectoryEdit _asked = asked;
    private DirectoryEdit _edit = asked;
    private WitnessIndex[]? _pending; // the witnesses that have not confirmed the last step
    private bool _hasRevoked;

    /// <exception cref="DirectoryException">The edit is refused, or conflicts with another one.</exception>
    public async Task<DirectoryResult> RunAsync()
    {
        IReadOnlyList<DirectoryEntry>? published = null;
        for (int losses = 0; losses < LeaseLossesMax; losses++)
        {
            await host.AcquireLeaseAsync().ConfigureAwait(false);
            await host.RefreshAsync(hasPublished: false).ConfigureAwait(false);
            _edit = _asked.Rebase(host.Settings, published);

            // D10: a time within the lease is below that of the next holder, however late these records arrive.
            long nowMs = host.ClockMs;
            if (!await host.HoldsLeaseAsync().ConfigureAwait(false))
            {
                continue;
            }

            await TakeStepsAsync(nowMs).ConfigureAwait(false);
            published = [.. _edit.Changes];
            if (await host.HoldsLeaseAsync().ConfigureAwait(false))
            {
                RequireWon();
                _asked.Applied = _edit;
                return new DirectoryResult([.. _edit.Outcome], [.. _purged.DistinctBy(one => one.Topic)], _pending!);
            }
        }

        throw new DirectoryException(
            "The witnesses could not confirm that no other change was made at the same time, so this one may not be in force. "
            + "Check `bft status`, and try again.");
    }

    private void RequireWon(IEnumerable<DirectoryEntry>? published = null)
    {
        if (_edit.Records.WhyLost(host.Settings.Directory, published) is { } lost)
        {
            throw new DirectoryException(lost);
        }
    }

    private async Task TakeStepsAsync(long nowMs)
    {
#if PLANTED
        nowMs = Crypto.Planted.Is("failed-change-overrules-later") ? 0 : nowMs;
#endif
        (DirectoryRecord[] revoking, DirectoryRecord[] setting, DirectoryRecord[] removing) = _edit.Records.ToSteps(nowMs);
        _pending = null;
        await RequireRemovableAsync().ConfigureAwait(false);
        await RequireEmptyForSecondOrdersAsync().ConfigureAwait(false);
        await PurgeAsync(isFirst: true).ConfigureAwait(false);
        await PublishAsync(revoking).ConfigureAwait(false);
        _hasRevoked |= revoking.Length > 0;
        await PublishAsync(setting).ConfigureAwait(false);
        RequireWon(revoking.Select(record => record.Entry));

        // X1: the rights are gone by now, so no stream can begin after the counters are chosen.
        await PurgeAsync(isFirst: false).ConfigureAwait(false);
        await PublishAsync(removing).ConfigureAwait(false);
        await CloseAndPurgeAsync(_edit.AdoptedPurges).ConfigureAwait(false);
        await PublishAsync(_edit.Confirmed is { } confirmation ? [confirmation] : []).ConfigureAwait(false);
        _pending ??= await ConfirmAsync([], []).ConfigureAwait(false);
        foreach (TopicPromise promise in _edit.Draft.Promises)
        {
            await PromiseAsync(promise).ConfigureAwait(false);
        }
    }

    /// <summary>A1: the admin may not have read a former admin's promise, so it asks before it takes a topic's rights away.</summary>
    private async Task RequireRemovableAsync()
    {
        PurgeRequest[] removals = [.. _edit.Draft.Purges.Where(one => one.IsRemoval && !BuiltInTopics.Includes(one.Pattern))];
        if (removals is [] || host.Settings.Directory.Organisations.Count == 1)
        {
            return;
        }

        TopicInfo[] found = await host.FindAsync(_edit, removals).ConfigureAwait(false);
        foreach (TopicInfo[] part in found.Chunk(DirectoryQuestion.TopicsMax))
        {
            await host.ConsentAsync(_edit, [.. part.Select(one => new DirectoryRecord(new TopicPurge(one.Topic.Name), 0))]).ConfigureAwait(false);
        }
    }

    /// <summary>O12: the witnesses would not ack such an order, but they would also not refuse it for good.</summary>
    private async Task RequireEmptyForSecondOrdersAsync()
    {
        foreach (TopicOrder order in _edit.Changes.OfType<TopicOrder>().Where(host.Settings.Directory.IsSecond))
        {
            if (host.Settings.Directory.OrderOf(order.Name) is not null
                || await host.FindAsync(_edit, [new PurgeRequest(order.Name, _ => true)]).ConfigureAwait(false) is not [])
            {
                throw new DirectoryException(
                    $"The topic '{order.Name}' has had another order, and its messages cannot get new positions. Use a new topic, or end "
                    + "that order and purge this topic first. `bft directory adopt` continues the order of a former admin.");
            }

            _edit.Note($"'{order.Name}' has had another order, so its exports will be partial. A new topic would avoid that.");
        }
    }

    /// <summary>A1, A2: the first record ends all consent to purges, and the second says which streams no earlier one covers.</summary>
    private async Task PromiseAsync(TopicPromise wanted)
    {
        Topic topic = new(wanted.Name);
        PromiseConsents consents = new(host, _edit);
        if (!(host.Settings.PromiseOf(topic)?.Seconds >= wanted.Promise.Seconds))
        {
            await PublishAsync([await consents.CollectAsync(wanted).ConfigureAwait(false)]).ConfigureAwait(false);
            TopicPromise fromOpen = wanted with { Promise = wanted.Promise with { FirstCounter = host.Settings.RulesOf(topic).FirstOpenCounter } };
            await PublishAsync([await consents.CollectAsync(fromOpen).ConfigureAwait(false)]).ConfigureAwait(false);
        }

        // Only consents of 0.4.0 and lost disks put the counter above the closing.
        ulong open = host.Settings.RulesOf(topic).FirstOpenCounter;
        ulong first = host.Settings.PromiseOf(topic)?.FirstCounter ?? 0;
        if (first > open && first > host.Settings.Committee.CounterAt(host.ClockMs + ClosingAheadMaxMs))
        {
            DateTimeOffset start = DateTimeOffset.FromUnixTimeMilliseconds(Incarnation.TimeOf(first));
            string time = FormattableString.Invariant($"{start:yyyy-MM-dd HH:mm:ss} UTC");
            _edit.Note($"Proofs call only the streams of '{topic}' append-only that begin after {time}, because a purge may have been "
                + "prepared for earlier ones. Run this command again then, to move the publishers to new streams.");
            return;
        }

        // A publisher with a journal would stay in its stream for ever, and so outside the promise.
        if (first > open)
        {
            await PublishAsync([new DirectoryRecord(new TopicClosing(wanted.Name), first - 1)]).ConfigureAwait(false);
        }

        ulong purged = host.Settings.Directory.PurgeOf(topic)?.Record.Version ?? 0;
        if (first > purged + 1 && await host.FindAsync(_edit, [new PurgeRequest(wanted.Name, _ => true)]).ConfigureAwait(false) is not [])
        {
            _edit.Note($"Proofs may not call the earlier messages of '{topic}' append-only, because a purge could have been "
                + "prepared for them.");
        }
    }

    /// <summary>U4: copies are closed no later than their topic, so that none of a later message is purged with them.</summary>
    private async Task<TopicInfo[]> FindCopiesAsync(TopicInfo[] purged)
    {
        if (purged is [] || !host.Settings.Directory.HasHolds)
        {
            return [];
        }

        string[] prefixes = [.. purged.Select(one => BuiltInTopics.ParkedOf(one.Topic.Name, consumer: ""))];
        PurgeRequest copies = new(BuiltInTopics.Parked + "*", topic => prefixes.Any(one => topic.Name.StartsWith(one, StringComparison.Ordinal)));
        return await host.FindAsync(_edit, [copies]).ConfigureAwait(false);
    }

    private async Task PurgeAsync(bool isFirst)
    {
        PurgeRequest[] due = [.. _edit.Draft.Purges.Where(one => one.IsFirst == isFirst)];
        TopicInfo[] found = await host.FindAsync(_edit, due).ConfigureAwait(false);
        _purged.AddRange(found);

        // O1: an order's records go first, so that none about a later message is purged.
        await CloseAndPurgeAsync(await PurgesOfAsync([.. found.Where(one => host.Settings.OrderOf(one.Topic) is not null)
            .Select(one => new Topic(BuiltInTopics.Order + one.Topic.Name))]).ConfigureAwait(false)).ConfigureAwait(false);
        TopicInfo[] copies = await FindCopiesAsync(found).ConfigureAwait(false);
        _purged.AddRange(copies);
        Topic[] topics = [.. copies.Concat(found).Select(one => one.Topic).Union(isFirst ? [] : _edit.Draft.NamedPurges)
            .Union(due.Where(one => one.IncludesEmpty).Select(one => new Topic(one.Pattern)))];
        long begunMs = host.SteadyMs;
        DirectoryRecord[] first = await PurgesOfAsync(topics).ConfigureAwait(false);
        await CloseAndPurgeAsync(first).ConfigureAwait(false);

        // X1: a counter that has outrun the clock shows a fast publisher's stream, which a lagging witness had missed.
        DirectoryRecord[] second = await PurgesOfAsync(topics).ConfigureAwait(false);
        ulong passedMs = (ulong)(host.SteadyMs - begunMs + CounterSlackMs);

        // Nobody may publish to a topic that is being removed, so whatever it still has was missed.
        TopicInfo[] left = isFirst || found.Length == 0
            ? []
            : await host.FindAsync(_edit, _edit.Draft.Purges.Where(one => one.IsRemoval)).ConfigureAwait(false);
        HashSet<string> missed = new(left.Select(one => one.Topic.Name), StringComparer.Ordinal);
        await CloseAndPurgeAsync([.. second.Where((purge, place) =>
            purge.Version > first[place].Version + passedMs || missed.Contains(purge.Entry.Name))]).ConfigureAwait(false);
    }

    /// <summary>X1: a purge may take effect long after its command has failed, so its streams must not grow any more.</summary>
    private async Task CloseAndPurgeAsync(DirectoryRecord[] purges)
    {
        DirectoryRecord[] closings = [.. purges.Select(purge => purge with { Entry = new TopicClosing(purge.Entry.Name) })];
        await PublishAsync(closings).ConfigureAwait(false);
        await PublishAsync(purges).ConfigureAwait(false);
    }

    private async Task<DirectoryRecord[]> PurgesOfAsync(Topic[] all)
    {
        List<DirectoryRecord> purges = [];
        foreach (Topic[] topics in all.Chunk(DirectoryQuestion.TopicsMax))
        {
            IEnumerable<DirectoryAnswer> answers = (await host.AskAsync(new([], topics), []).ConfigureAwait(false)).Values;
            purges.AddRange(topics.Select((topic, place) => new DirectoryRecord(
                new TopicPurge(topic.Name), DirectoryAnswer.CounterOf(place, answers, host.Settings.Committee.Size))));
        }

        return [.. purges];
    }

    /// <summary>Publishes the records of one step, and waits until they are complete.</summary>
    private async Task PublishAsync(DirectoryRecord[] records)
    {
        if (records.Length == 0)
        {
            return;
        }

        List<DirectoryChange> changes = [];
        foreach (List<DirectoryRecord> part in _edit.Records.Pack(records))
        {
            changes.Add(new DirectoryChange(_edit.Organisation.Name, host.ClockMs, part)
            {
                Consent = part[0].Entry is TopicPurge ? await host.ConsentAsync(_edit, part).ConfigureAwait(false) : null,
            });
        }

        await PublishAsync(changes).ConfigureAwait(false);
    }

    private async Task PublishAsync(List<DirectoryChange> changes)
    {
        try
        {
            List<Slot> own = await host.PublishAsync(changes).ConfigureAwait(false);
            _pending = await ConfirmAsync(own, [.. changes.SelectMany(change => change.Records)]).ConfigureAwait(false);
            await host.RefreshAsync(hasPublished: true).ConfigureAwait(false);
        }
        catch (PublishRefusedException refused) when (refused.Reason == RefusalReason.OverLimit)
        {
            throw new DirectoryException(
                $"The records of {_edit.Organisation.Name} have used up their share of the witnesses' memory, or this "
                + "admin key has published all that one key may. `bft status` says which. See 'Limits' in docs/reference/directory.md."
                + (_hasRevoked ? " What this change removes has lost its rights already." : ""));
        }
    }

    /// <summary>
    /// D6: waits for all that the admin has read of its own organisation, because a change that seemed needless may
    /// rest on an unfinished one. Returns the witnesses that have not confirmed it.
    /// </summary>
    private async Task<WitnessIndex[]> ConfirmAsync(List<Slot> own, DirectoryRecord[] records)
    {
#if PLANTED
        own = Crypto.Planted.Is("command-returns-unconfirmed") ? [] : own;
#endif
        IEnumerable<WitnessIndex> pending = [];
        foreach (Slot[] tips in own.Concat(host.Tips).Chunk(DirectoryQuestion.TipsMax))
        {
            IEnumerable<WitnessIndex> confirmed = (await host.AskAsync(new(tips, []), records).ConfigureAwait(false)).Keys;
            pending = pending.Union(host.Settings.Committee.Members.Except(confirmed));
        }

        return [.. pending];
    }
}
