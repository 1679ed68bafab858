using System.Diagnostics;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>What a change of the directory has done.</summary>
/// <param name="Changes">The entries that were published. There are none if everything was as asked already.</param>
/// <param name="Purged">The topics whose messages were deleted, with their figures from just before.</param>
/// <param name="Pending">The witnesses, at most f, that have not confirmed the change. They apply it when they catch up.</param>
public sealed record DirectoryResult(
    IReadOnlyList<DirectoryEntry> Changes, IReadOnlyList<TopicInfo> Purged, IReadOnlyList<WitnessIndex> Pending);

/// <summary>Reads and changes the cluster's directory. <c>BftClient.Cluster</c> shows what the client knows of it.</summary>
public sealed class ClientDirectory
{
    private const int LeaseLossesMax = 8;

    /// <summary>A witness that lags would refuse a new client, so a change waits this long for the last ones too.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan ConfirmationMax = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan ReadingPause = TimeSpan.FromSeconds(3);

    private readonly BftClient _client;
    private volatile bool _isQueued;

    internal ClientDirectory(BftClient client) => _client = client;

    /// <summary>Whether the witnesses' last answer was that another change of the organisation comes first.</summary>
    public bool IsQueued => _isQueued;

    private DirectoryFollower Follower => _client.Committees.Directory!;

    /// <summary>
    /// Verifies an export of <see cref="ClusterDirectory.Topic"/> offline, and returns the settings with its records.
    /// </summary>
    /// <remarks>It proves that the admins in cluster.yaml have signed these records, and not that there are no others.</remarks>
    /// <exception cref="DirectoryException">The file is no valid export of the directory.</exception>
    public static ClusterFile ReadExport(ClusterFile cluster, Stream export)
    {
        ArgumentNullException.ThrowIfNull(cluster);
        (DirectoryState state, ExportReader reader) =
            (new DirectoryCopy(cluster.Committee, cluster.Ownership).State, new(export, cluster.Committee));
        while (reader.ReadNext() is { } batch && batch.Header.Topic == ClusterDirectory.Topic)
        {
            state.Read(batch.Covered.Batch.Statement.Statement, batch.Covered.Batch.Body, reader.Committee, out _);
        }

        if (reader.Problems.Count > 0 || reader.Topic != ClusterDirectory.Topic)
        {
            throw new DirectoryException($"The file is not a valid export of the topic '{ClusterDirectory.Topic}'.");
        }

        ClusterDirectory directory = state.Evaluate();
        directory.LacksHistory = reader.Spans.Any(span => !span.First.IsFirst) || reader.OutsideLinks.Any();
        return cluster.With(directory);
    }

    /// <summary>Reads all changes that were complete before this call, and returns the client's settings with them.</summary>
    /// <remarks>
    /// A client follows the directory by itself while it publishes or reads, and whenever it seems to lack a right.
    /// </remarks>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public async Task<ClusterFile> RefreshAsync(CancellationToken cancellationToken = default)
    {
        await Follower.RefreshAsync(cancellationToken).ConfigureAwait(false);
        return _client.Cluster;
    }

    /// <summary>
    /// Returns whether the client's settings meet a condition. Before it says no, it reads the directory, if there is
    /// one.
    /// </summary>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses could be reached, so the answer is unknown.</exception>
    public async ValueTask<bool> CheckAsync(Func<ClusterFile, bool> condition, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(condition);
        try
        {
            return condition(_client.Cluster)
                || (Follower.IsUsed && condition(await RefreshAsync(cancellationToken).ConfigureAwait(false)));
        }
        catch (TooFewAnswersException refused) when (refused.IsRefusal)
        {
            return false;
        }
    }

    /// <summary>Tells whether a witness answered when it was last asked for changes. It explains why a reading waits.</summary>
    /// <param name="witness">The witness.</param>
    /// <param name="problem">Why it did not, if that is known.</param>
    public bool HasAnswered(WitnessIndex witness, out string? problem) => Follower.HasAnswered(witness, out problem);

    /// <summary>
    /// Returns everything that was ever published to the directory, in the order of the times that the signers claim.
    /// </summary>
    /// <inheritdoc cref="RefreshAsync" path="/exception"/>
    public async Task<IReadOnlyList<DirectoryEvent>> ReadLogAsync(CancellationToken cancellationToken = default)
    {
        List<DirectoryEvent> events = [];
        ClusterFile cluster = await RefreshAsync(cancellationToken).ConfigureAwait(false);
        ClusterDirectory now =
            await ReadAsync(cluster.Directory.Ownership, events.AddRange, cancellationToken).ConfigureAwait(false);
        return [.. events.Select(now.Judge).OrderBy(one => one.Time)];
    }

    /// <summary>
    /// Returns the directory as it would be if a former admin were still listed, so that its entries can be published
    /// again.
    /// </summary>
    /// <inheritdoc cref="RefreshAsync" path="/exception"/>
    public async Task<ClusterDirectory> ReadTrustingAsync(
        PublicKey formerAdmin, string organisation, CancellationToken cancellationToken = default)
    {
        IEnumerable<Organisation> all = (await RefreshAsync(cancellationToken).ConfigureAwait(false)).Directory.Organisations;
        Ownership trusting =
            new([.. all.Select(
                one => one.Name == organisation ? one with { Admins = [.. one.Admins.Union([formerAdmin])] } : one)]);
        return await ReadAsync(trusting, null, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Begins a change of the present directory.</summary>
    /// <exception cref="DirectoryException">The client's key is no admin.</exception>
    /// <inheritdoc cref="RefreshAsync" path="/exception"/>
    public async Task<DirectoryEdit> EditAsync(CancellationToken cancellationToken = default) =>
        new(await RefreshAsync(cancellationToken).ConfigureAwait(false), _client.Identity, Ed25519.Instance);

    /// <summary>
    /// Checks an edit against the organisation's limits, and returns the topics whose messages it would delete.
    /// </summary>
    /// <exception cref="DirectoryException">The edit exceeds a limit.</exception>
    /// <inheritdoc cref="RefreshAsync" path="/exception"/>
    public async Task<IReadOnlyList<TopicInfo>> PreviewAsync(DirectoryEdit edit, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(edit);
        _ = edit.ToRecords();
        return await FindAsync(edit, edit.Purges, cancellationToken).ConfigureAwait(false);
    }

    private async Task<TopicInfo[]> FindAsync(
        DirectoryEdit edit, IEnumerable<PurgeRequest> purges, CancellationToken cancellationToken)
    {
        List<TopicInfo> topics = [];
        foreach (PurgeRequest purge in purges)
        {
            bool isPrefix = purge.Pattern.EndsWith('*');
            string? after = null;
            do
            {
                TopicPage page = await _client
                    .GetTopicsAsync(purge.Pattern.TrimEnd('*'), after, isPrefix ? BftClient.TopicsPerPageMax : 1,
                        cancellationToken).ConfigureAwait(false);
                topics.AddRange(page.Topics.Where(one => TopicPatterns.Covers(purge.Pattern, one.Topic.Name)
                    && edit.Cluster.Directory.OwnerOf(one.Topic) == edit.Organisation && purge.Includes(one.Topic)));
                after = isPrefix ? page.Next : null;
            }
            while (after is not null);
        }

        return [.. topics.DistinctBy(one => one.Topic)];
    }

    /// <summary>Makes one change. It is <see cref="EditAsync"/> followed by <see cref="ApplyAsync"/>.</summary>
    /// <inheritdoc cref="ApplyAsync" path="/exception"/>
    public async Task<DirectoryResult> ChangeAsync(Action<DirectoryEdit> change, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(change);
        DirectoryEdit edit = await EditAsync(cancellationToken).ConfigureAwait(false);
        change(edit);
        return await ApplyAsync(edit, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Publishes an edit, and waits until n − f witnesses enforce it. After a failure or cancellation, part of it may
    /// apply.
    /// </summary>
    /// <remarks>An organisation's edits take turns, and each is merged with those that were applied since it began.</remarks>
    /// <exception cref="DirectoryException">The edit is refused, or conflicts with another one.</exception>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses confirmed it within a minute.</exception>
    public async Task<DirectoryResult> ApplyAsync(DirectoryEdit edit, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(edit);
        List<TopicInfo> purged = [];
        IReadOnlyList<DirectoryEntry>? published = null;
        AdminLease lease = new(_client.Committees);
        await using (lease.ConfigureAwait(false))
        {
            while (lease.Losses < LeaseLossesMax)
            {
                await AcquireAsync(lease, cancellationToken).ConfigureAwait(false);
                ClusterFile present = await RetryAsync(_ => RefreshAsync(cancellationToken), cancellationToken).ConfigureAwait(false);
                DirectoryEdit merged = edit.Rebase(present, published);

                // D10: a time within the lease is below that of the next holder, however late these records arrive.
                long nowMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
                if (!await lease.IsHeldAsync(cancellationToken).ConfigureAwait(false))
                {
                    continue;
                }

                WitnessIndex[] pending = await TakeStepsAsync(merged, nowMs, purged, cancellationToken).ConfigureAwait(false);
                published = [.. merged.Changes];
                if (await lease.IsHeldAsync(cancellationToken).ConfigureAwait(false))
                {
                    RequireWon(merged);
                    edit.Applied = merged;
                    return new DirectoryResult(published, [.. purged.DistinctBy(one => one.Topic)], pending);
                }
            }
        }

        throw new DirectoryException(
            "The witnesses could not confirm that no other change was made at the same time, so this one may not be in force. "
            + "Check `bft status`, and try again.");
    }

    private async Task AcquireAsync(AdminLease lease, CancellationToken cancellationToken)
    {
        long lastRead = Stopwatch.GetTimestamp();
        while (!await RetryAsync(_ => lease.TryAcquireAsync(cancellationToken), cancellationToken).ConfigureAwait(false))
        {
            _isQueued = true;
            if (Stopwatch.GetElapsedTime(lastRead) > ReadingPause)
            {
                // The others' changes show that the queue moves, and need not be read within the lease.
                await RetryAsync(_ => RefreshAsync(cancellationToken), cancellationToken).ConfigureAwait(false);
                lastRead = Stopwatch.GetTimestamp();
            }
        }

        _isQueued = false;
    }

    private void RequireWon(DirectoryEdit edit, IEnumerable<DirectoryEntry>? published = null)
    {
        if (edit.WhyLost(_client.Cluster.Directory, published) is { } lost)
        {
            throw new DirectoryException(lost);
        }
    }

    /// <summary>Publishes an edit, adds what it deletes to a list, and returns the witnesses that have not confirmed it.</summary>
    private async Task<WitnessIndex[]> TakeStepsAsync(
        DirectoryEdit edit, long nowMs, List<TopicInfo> purged, CancellationToken cancellationToken)
    {
        (DirectoryRecord[] revoking, DirectoryRecord[] setting, DirectoryRecord[] removing) = edit.ToSteps(nowMs);
        WitnessIndex[]? pending = null;
        await PurgeAsync(isFirst: true).ConfigureAwait(false);
        await StepAsync(revoking).ConfigureAwait(false);
        await StepAsync(setting).ConfigureAwait(false);
        RequireWon(edit, revoking.Select(record => record.Entry));

        // X1: the rights are gone by now, so no stream can begin after the counters are chosen.
        await PurgeAsync(isFirst: false).ConfigureAwait(false);
        await StepAsync(removing).ConfigureAwait(false);
        foreach (IGrouping<EntryKind, DirectoryRecord> kind in edit.AdoptedCounters.GroupBy(one => one.Entry.Id.Kind))
        {
            await StepAsync([.. kind]).ConfigureAwait(false);
        }

        return pending ?? await PublishAsync(edit, [], cancellationToken).ConfigureAwait(false);

        async Task StepAsync(DirectoryRecord[] records)
        {
            try
            {
                pending = records.Length == 0
                    ? pending
                    : await PublishAsync(edit, records, cancellationToken).ConfigureAwait(false);
            }
            catch (PublishRefusedException refused) when (refused.Reason == RefusalReason.OverLimit)
            {
                throw new DirectoryException(
                    $"The records of {edit.Organisation.Name} have used up their share of the witnesses' memory, or this "
                    + "admin key has published all that one key may. `bft status` says which. See 'Limits' in docs/directory.md."
                    + (pending is null || revoking.Length == 0 ? "" : " What this change removes has lost its rights already."));
            }
        }

        // X1: a purge may take effect long after its command has failed, so its streams must not grow any more.
        async Task CloseAndPurgeAsync(DirectoryRecord[] purges)
        {
            await StepAsync([.. purges.Select(purge => purge with { Entry = new TopicClosing(purge.Entry.Name) })])
                .ConfigureAwait(false);
            await StepAsync(purges).ConfigureAwait(false);
        }

        async Task PurgeAsync(bool isFirst)
        {
            PurgeRequest[] due = [.. edit.Purges.Where(one => one.IsFirst == isFirst)];
            TopicInfo[] found = await FindAsync(edit, due, cancellationToken).ConfigureAwait(false);
            purged.AddRange(found);
            IEnumerable<Topic> topics = found.Select(one => one.Topic).Union(isFirst ? [] : edit.NamedPurges)
                .Union(due.Where(one => one.IncludesEmpty).Select(one => new Topic(one.Pattern)));
            long begun = Stopwatch.GetTimestamp();
            DirectoryRecord[] first = await PurgesOfAsync(edit, topics, cancellationToken).ConfigureAwait(false);
            await CloseAndPurgeAsync(first).ConfigureAwait(false);

            // X1: a counter that has outrun the clock shows a fast publisher's stream, which a lagging witness had missed.
            DirectoryRecord[] second = await PurgesOfAsync(edit, topics, cancellationToken).ConfigureAwait(false);
            ulong passedMs = (ulong)(Stopwatch.GetElapsedTime(begun) + Grace).TotalMilliseconds;

            // Nobody may publish to a topic that is being removed, so whatever it still has was missed.
            TopicInfo[] left = isFirst || found.Length == 0 ? [] : await FindAsync(
                edit, edit.Purges.Where(one => one.IsRemoval), cancellationToken).ConfigureAwait(false);
            HashSet<string> missed = new(left.Select(one => one.Topic.Name), StringComparer.Ordinal);
            await CloseAndPurgeAsync([.. second.Where((purge, place) =>
                purge.Version > first[place].Version + passedMs || missed.Contains(purge.Entry.Name))]).ConfigureAwait(false);
        }
    }

    private async Task<DirectoryRecord[]> PurgesOfAsync(
        DirectoryEdit edit, IEnumerable<Topic> all, CancellationToken cancellationToken)
    {
        List<DirectoryRecord> purges = [];
        foreach (Topic[] topics in all.Chunk(DirectoryQuestion.TopicsMax))
        {
            List<WitnessAnswer<DirectoryReport>> reports =
                await AskAsync(edit, new([], topics), [], cancellationToken).ConfigureAwait(false);
            purges.AddRange(topics.Select((topic, place) => new DirectoryRecord(
                new TopicPurge(topic.Name), DirectoryAnswer.CounterOf(
                    place, reports.Select(one => one.Value!.Answer), _client.Cluster.Committee.Size))));
        }

        return [.. purges];
    }

    private async Task<ClusterDirectory> ReadAsync(
        Ownership ownership, Action<List<DirectoryEvent>>? onEvents, CancellationToken cancellationToken)
    {
        DirectoryCopy copy = new(_client.Cluster.Committee, ownership);
        _ = ownership.Organisations.Count == 0
            || await Follower.ReadAsync(copy, onEvents, cancellationToken).ConfigureAwait(false);
        return copy.State.Evaluate();
    }

    /// <summary>
    /// D6: waits for all that the admin has read of its own organisation, because a change that seemed needless may
    /// rest on an unfinished one.
    /// </summary>
    private async Task<WitnessIndex[]> PublishAsync(
        DirectoryEdit edit, DirectoryRecord[] records, CancellationToken cancellationToken)
    {
        List<Slot> own = [];
        if (records.Length > 0)
        {
            // A journal would publish an abandoned change at the next command, whenever that is.
            Publisher publisher = await _client
                .OpenPublisherAsync(ClusterDirectory.Topic, new PublisherOptions { KeepJournal = false },
                    cancellationToken).ConfigureAwait(false);
            await using (((IAsyncDisposable)publisher).ConfigureAwait(false))
            {
                foreach (List<DirectoryRecord> part in edit.Pack(records))
                {
                    DirectoryChange change = new(edit.Organisation.Name, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), part)
                    {
                        Consent = part[0].Entry is TopicPurge
                            ? await ConsentAsync(edit, part, cancellationToken).ConfigureAwait(false)
                            : null,
                    };
                    Message message = new(change.Sign(edit.Cluster.Committee.Cluster, _client.Committees.Current.Session.Signer));
                    MessagePosition at =
                        (await publisher.PublishAsync(message, cancellationToken).ConfigureAwait(false)).MessagePosition;
                    own.Add(new Slot(at.Stream, at.Sequence));
                }
            }
        }

        IEnumerable<WitnessIndex> pending = [];
        foreach (Slot[] tips in own.Concat(Follower.Tips).Chunk(DirectoryQuestion.TipsMax))
        {
            List<WitnessAnswer<DirectoryReport>> confirmed =
                await AskAsync(edit, new(tips, []), records, cancellationToken).ConfigureAwait(false);
            pending = pending.Union(_client.Cluster.Committee.Members.Except(confirmed.Select(one => one.Witness)));
        }

        await (own.Count == 0 ? Task.CompletedTask : Follower.RefreshAsync(cancellationToken, hasPublished: true))
            .ConfigureAwait(false);
        return [.. pending];
    }

    /// <summary>X1: collects the signatures of a quorum for the purges of one change.</summary>
    private Task<PurgeConsent> ConsentAsync(
        DirectoryEdit edit, List<DirectoryRecord> purges, CancellationToken cancellationToken) => RetryAsync(
            _ => DirectoryCalls.CollectConsentAsync(_client.Committees, edit, purges, cancellationToken), cancellationToken);

    private Task<List<WitnessAnswer<DirectoryReport>>> AskAsync(
        DirectoryEdit edit, DirectoryQuestion question, DirectoryRecord[] records, CancellationToken cancellationToken) =>
        RetryAsync(
            isLate => DirectoryCalls.AskAsync(_client.Committees, question, Grace, cancellationToken, answer =>
                !answer.Allows(edit.Admin, records) ? "The organisations in its cluster.yaml do not allow this change."
                : !answer.HasApplied && isLate() ? "It has not applied the change yet." : null),
            cancellationToken);

    private static async Task<T> RetryAsync<T>(Func<Func<bool>, Task<T>> ask, CancellationToken cancellationToken)
    {
        long begun = Stopwatch.GetTimestamp();
        bool IsLate() => Stopwatch.GetElapsedTime(begun) > ConfirmationMax;
        while (true)
        {
            try
            {
                return await ask(IsLate).ConfigureAwait(false);
            }
            catch (TooFewAnswersException failure) when (!failure.IsRefusal && !IsLate())
            {
                await Task.Delay(RetryPause, cancellationToken).ConfigureAwait(false);
            }
        }
    }
}
