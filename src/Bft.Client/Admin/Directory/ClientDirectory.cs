using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;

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
    private readonly BftClient _client;
    private volatile bool _isQueued;

    internal ClientDirectory(BftClient client) => _client = client;

    /// <summary>Whether the witnesses' last answer was that another change of the organisation comes first.</summary>
    public bool IsQueued
    {
        get => _isQueued;
        internal set => _isQueued = value;
    }

    private DirectoryFollower Follower => _client.Committees.Directory!;

    /// <summary>
    /// Verifies an export of <see cref="ClusterDirectory.Topic"/> offline, and returns the settings with its records and committees.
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
        directory.CompleteAsOf = reader.Facts.Judge() is { Kind: VerdictKind.Whole } whole ? whole.AsOf : null;
        return cluster.With(reader.Committee).With(directory);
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
        List<DirectoryEvent> events = [];
        ClusterDirectory directory = await ReadAsync(trusting, events.AddRange, cancellationToken).ConfigureAwait(false);
        IEnumerable<TopicOrder> removed = events.Select(directory.Judge).Where(one => one.Problem is null)
            .Select(one => one.Entry).OfType<TopicOrder>()
            .Where(order => trusting.OwnerOf(order.Name)?.Name == organisation)
            .Where(order => directory.OrderOf(order.Name) is null && directory.Promises.OrderOf(order.Name) == order.OrderId);
        directory.RemovedOrders =
            [.. removed.OrderByDescending(order => order.Wanted.Serial).DistinctBy(order => order.Name, StringComparer.Ordinal)];
        return directory;
    }

    /// <summary>Returns the changes that this client had seen before a restore from backups, and that the directory lacks now.</summary>
    /// <exception cref="DirectoryException">There was no restore, or the client has no copy of the directory from before it.</exception>
    /// <inheritdoc cref="RefreshAsync" path="/exception"/>
    public async Task<IReadOnlyList<DirectoryEntry>> FindLostAsync(CancellationToken cancellationToken = default)
    {
        ClusterFile cluster = await RefreshAsync(cancellationToken).ConfigureAwait(false);
        int era = cluster.Committee.Restores.Count;
        DirectoryCopy[] earlier = [.. Enumerable.Range(0, era).Reverse().Select(Follower.LoadCopy).OfType<DirectoryCopy>()];
        if (earlier is [])
        {
            throw new DirectoryException(era == 0
                ? "No restore from backups has been declared for this cluster."
                : "This client has no copy of the directory from before the restore. Use the folder of an admin or client that was active then.");
        }

        return [.. LostChanges.Between(earlier.Select(copy => copy.State.Evaluate()), cluster.Directory)];
    }

    /// <summary>Begins a change of the present directory.</summary>
    /// <exception cref="DirectoryException">The client's key is no admin.</exception>
    /// <inheritdoc cref="RefreshAsync" path="/exception"/>
    public async Task<DirectoryEdit> EditAsync(CancellationToken cancellationToken = default)
    {
        bool hasReadAll = await Follower.RefreshOwnAsync(cancellationToken).ConfigureAwait(false);
        return new DirectoryEdit(_client.Cluster, _client.Identity, Ed25519.Instance)
        {
            UnknownNames = hasReadAll ? null : [],
            Signer = _client.Committees.Current.Session.Signer,
            ClockMs = _client.Time.WallMs,
        };
    }

    /// <summary>
    /// Checks an edit against the organisation's limits, and returns the topics in which it would delete messages, by a
    /// purge or by a shorter retention.
    /// </summary>
    /// <exception cref="DirectoryException">The edit exceeds a limit.</exception>
    /// <inheritdoc cref="RefreshAsync" path="/exception"/>
    public async Task<IReadOnlyList<TopicInfo>> PreviewAsync(DirectoryEdit edit, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(edit);
        _ = edit.Records.ToRecords();
        await CheckNamesAsync(edit, cancellationToken).ConfigureAwait(false);
        TopicInfo[] purged = await FindAsync(edit, edit.Draft.Purges, cancellationToken).ConfigureAwait(false);
        List<TopicInfo> shortened = await new RetentionPreview(_client, edit).FindAsync(cancellationToken).ConfigureAwait(false);
        return [.. purged.UnionBy(shortened, one => one.Topic)];
    }

    /// <summary>
    /// Begins the edit that ends the organisation's wait after a restore from backups. It first repeats the lost changes
    /// that this client had seen, except purges and promises. The edit is empty if the organisation does not wait.
    /// </summary>
    /// <param name="discardLost">Repeats nothing, so that the directory counts as it was restored.</param>
    /// <param name="cancellationToken">Ends the wait for the witnesses.</param>
    /// <exception cref="DirectoryException">The key is no admin, or the client has no copy from before the restore to compare with.</exception>
    /// <inheritdoc cref="RefreshAsync" path="/exception"/>
    public async Task<DirectoryEdit> EditRestoredAsync(bool discardLost = false, CancellationToken cancellationToken = default)
    {
        DirectoryEdit edit = await EditAsync(cancellationToken).ConfigureAwait(false);
        ClusterDirectory[] earlier = discardLost ? [] : [.. CopiesSinceConfirmation(edit.Organisation.Name)];
        bool hasRecords = edit.Cluster.Directory.EntriesOf(edit.Organisation.Name) is { Records.Count: > 0 };
        if (earlier is [] && hasRecords && !discardLost && edit.Cluster.Rules.IsWaiting(edit.Organisation.Name))
        {
            throw new DirectoryException(
                "This identity has no copy of the directory from before the restore, so it cannot tell what is lost. Use the "
                + "folder of an admin that was active then. Or correct what `bft directory show` prints, and pass --discard-lost.");
        }

        edit.Confirm(earlier);
        return edit;
    }

    internal async Task<TopicInfo[]> FindAsync(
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
        await CheckNamesAsync(edit, cancellationToken).ConfigureAwait(false);
        AdminLease lease = new(_client.Committees);
        AdminHost host = new(_client, lease, cancellationToken) { HasChanges = edit.Changes.Count > 0 || edit.Confirmed is not null };
        await using (lease.ConfigureAwait(false))
        await using (host.ConfigureAwait(false))
        {
            return await new AdminCommand(host, edit).RunAsync().ConfigureAwait(false);
        }
    }

    /// <summary>B8: an earlier confirmation has decided about all that was lost before it.</summary>
    private IEnumerable<ClusterDirectory> CopiesSinceConfirmation(string organisation)
    {
        Committee committee = _client.Cluster.Committee;
        for (int era = committee.Restores.Count - 1; era >= 0; era--)
        {
            if (Follower.LoadCopy(era)?.State.Evaluate() is not { } copy)
            {
                continue;
            }

            yield return copy;
            if (era == 0 || copy.ConfirmedBy(organisation) >= (ulong)committee.At(committee.Restores[era - 1])!.EraToConfirm)
            {
                yield break;
            }
        }
    }

    private async Task CheckNamesAsync(DirectoryEdit edit, CancellationToken cancellationToken)
    {
        if (edit.Clients.NeedsWholeDirectory)
        {
            edit.Clients.CheckAgainst(await RefreshAsync(cancellationToken).ConfigureAwait(false));
        }
    }

    private async Task<ClusterDirectory> ReadAsync(
        Ownership ownership, Action<List<DirectoryEvent>> onEvents, CancellationToken cancellationToken)
    {
        DirectoryCopy copy = new(_client.Cluster.Committee, ownership);
        _ = ownership.Organisations.Count == 0
            || await Follower.ReadAsync(copy, onEvents, cancellationToken).ConfigureAwait(false);
        return copy.State.Evaluate();
    }
}
