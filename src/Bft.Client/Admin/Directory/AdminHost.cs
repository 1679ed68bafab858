using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Dialing;

namespace Bft.Client;

/// <summary>Makes the calls of one <see cref="AdminCommand"/> through a client, and repeats each for up to a minute.</summary>
internal sealed class AdminHost(BftClient client, AdminLease lease, CancellationToken cancellationToken) : IAdminHost, IAsyncDisposable
{
    /// <summary>A witness that lags would refuse a new client, so a change waits this long for the last ones too.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan ConfirmationMax = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan ReadingPause = TimeSpan.FromSeconds(3);

    private Publisher? _publisher;

    /// <summary>A publisher finishes the changes of failed commands (P7), so a command without changes opens none.</summary>
    public bool HasChanges { get; init; }

    public ClusterFile Settings => client.Cluster;

    public IReadOnlyList<Slot> Tips => Follower.Tips;

    public long ClockMs => client.Time.WallMs;

    public long SteadyMs => client.Time.MonotonicMs;

    private DirectoryFollower Follower => client.Committees.Directory!;

    public async Task AcquireLeaseAsync()
    {
        long lastRead = client.Time.GetTimestamp();
        while (!await RetryAsync(_ => lease.TryAcquireAsync(cancellationToken)).ConfigureAwait(false))
        {
            client.Directory.IsQueued = true;
            if (client.Time.GetElapsedTime(lastRead) > ReadingPause)
            {
                // The others' changes show that the queue moves, and need not be read within the lease.
                await RefreshAsync(hasPublished: false).ConfigureAwait(false);
                lastRead = client.Time.GetTimestamp();
            }
        }

        client.Directory.IsQueued = false;

        // The publisher finds its stream while the command reads the directory. The last holder has released that stream by now.
        if (HasChanges)
        {
            await OpenPublisherAsync().ConfigureAwait(false);
        }
    }

    public ValueTask DisposeAsync() => _publisher?.DisposeAsync() ?? default;

    public Task<bool> HoldsLeaseAsync() => lease.IsHeldAsync(cancellationToken);

    public Task RefreshAsync(bool hasPublished) => RetryAsync(_ => Follower.RefreshOwnAsync(cancellationToken, hasPublished));

    public Task<TopicInfo[]> FindAsync(DirectoryEdit edit, IEnumerable<PurgeRequest> purges) =>
        client.Directory.FindAsync(edit, purges, cancellationToken);

    public async Task<IReadOnlyDictionary<WitnessIndex, DirectoryAnswer>> AskAsync(DirectoryQuestion question, DirectoryRecord[] records)
    {
        List<WitnessAnswer<DirectoryReport>> reports = await RetryAsync(
            isLate => DirectoryCalls.AskAsync(client.Committees, question, Grace, cancellationToken, answer =>
                !answer.Allows(client.Identity, records) ? "The organisations in its cluster.yaml do not allow this change."
                : !answer.HasApplied && isLate() ? "It has not applied the change yet." : null)).ConfigureAwait(false);
        return reports.ToDictionary(report => report.Witness, report => report.Value!.Answer);
    }

    public Task<PurgeConsent> ConsentAsync(DirectoryEdit edit, List<DirectoryRecord> purges) =>
        RetryAsync(_ => DirectoryCalls.CollectConsentAsync(client.Committees, edit, purges, cancellationToken));

    public async Task<List<Slot>> PublishAsync(List<DirectoryChange> changes)
    {
        Publisher publisher = await OpenPublisherAsync().ConfigureAwait(false);
        List<Slot> slots = [];
        foreach (DirectoryChange change in changes)
        {
            Message message = new(change.Sign(Settings.Committee.Cluster, client.Committees.Current.Session.Signer));
            MessagePosition at = (await publisher.PublishAsync(message, cancellationToken).ConfigureAwait(false)).MessagePosition;
            slots.Add(new Slot(at.Stream, at.Sequence));
        }

        return slots;
    }

    /// <summary>A journal would publish an abandoned change at the next command, whenever that is.</summary>
    private async Task<Publisher> OpenPublisherAsync() => _publisher ??=
        await client.OpenPublisherAsync(ClusterDirectory.Topic, new() { KeepJournal = false }, cancellationToken).ConfigureAwait(false);

    private Task<T> RetryAsync<T>(Func<Func<bool>, Task<T>> ask)
    {
        long begun = client.Time.GetTimestamp();
        bool IsLate() => client.Time.GetElapsedTime(begun) > ConfirmationMax;
        Retry retry = new(Backoff.Answers, client.Time) { When = error => error is TooFewAnswersException { IsRefusal: false } && !IsLate() };
        return retry.RunAsync(_ => ask(IsLate), cancellationToken);
    }
}
