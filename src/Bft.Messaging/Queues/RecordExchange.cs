using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Carries records between a member and its store.</summary>
internal sealed class RecordExchange(MessageBus bus, TopicStreams jobs, IProgressStore store, SharedMember shared, string? group)
    : IRecordSink
{
    /// <summary>A consumer without a group needs no quorum. It only reads more if it does not know the topic's streams.</summary>
    private static readonly TimeSpan StreamsTimeout = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource _history = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>False once a record was taken from the member and not stored. Later ones would hide that.</summary>
    public bool IsInOrder { get; private set; } = true;

    public Task FollowAsync(CancellationToken cancellationToken) => store.FollowAsync(this, cancellationToken);

    /// <summary>Starts the member once the history is read, and then catches up whenever it asks.</summary>
    public async Task CatchUpAsync(CancellationToken cancellationToken)
    {
        bool hasJobs = await LearnStreamsAsync(cancellationToken).ConfigureAwait(false);
        await _history.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        await Version1Migration.RunAsync(bus.Client, jobs.Topic, shared, cancellationToken).ConfigureAwait(false);
        if (shared.Use(member => member.IsFirst))
        {
            List<JobRange> deleted = hasJobs ? await FindDeletedAsync(cancellationToken).ConfigureAwait(false) : [];
            shared.Change(member => member.OnFirstStart(deleted));
        }

        shared.Change(member => member.OnHistoryRead(hasJobs));
        for (long done = 0, asked = 0; ; done = asked)
        {
            await shared.UntilAsync(member => (asked = member.CatchUps) > done, isChore: true, cancellationToken).ConfigureAwait(false);
            while (!await TryCatchUpAsync(cancellationToken).ConfigureAwait(false))
            {
                await Task.Delay(RetryDelay, bus.Client.Time, cancellationToken).ConfigureAwait(false);
            }

            shared.Change(member => member.OnCaughtUp(asked));
        }
    }

    /// <param name="ending">Ends the loop between two records.</param>
    /// <param name="abort">Gives up the record that is on its way.</param>
    public async Task StoreAsync(CancellationToken ending, CancellationToken abort)
    {
        while (true)
        {
            await StoreAsync(await shared.WhenAsync(member => member.TryTakeRecord(), isChore: false, ending).ConfigureAwait(false), abort)
                .ConfigureAwait(false);
        }
    }

    public async Task StoreAsync(OutgoingRecord record, CancellationToken cancellationToken)
    {
        IsInOrder = false;
        await LocalDisk.RetryAsync(bus, jobs.Topic, () => store.StoreAsync(record, cancellationToken), cancellationToken)
            .ConfigureAwait(false);
        IsInOrder = true;
        shared.Change(member => member.OnStored());
    }

    public void OnMessage(GroupMessage message, (PublicKey Sender, MessagePosition Position)? source, bool isLive)
    {
        if (shared.Change(member => member.OnMessage(message, isLive)))
        {
            return;
        }

        (PublicKey sender, MessagePosition position) = source
            ?? throw new MessagingStateException("The consumer's saved progress cannot be read. A newer version may have written it.");
        string name = PlainText.Escape(bus.Client.Cluster.NameOf(sender) ?? sender.ToString());
        bus.Report(BusNoticeKind.MalformedRecord, ((GroupTopic)store).Topic, position,
            $"The message {position} from '{name}' is no group record that this version can read, and was ignored.");
    }

    public void OnGap(StreamKey stream, ulong floor) => shared.Change(member => member.OnGap(stream, floor));

    public void OnPurged(IReadOnlyList<StreamKey> streams) => shared.Change(member => member.OnRecordsPurged(streams));

    public void OnHistoryRead() => _history.SetResult();

    /// <summary>A witness also refuses a key that has too many calls. If it may not read, the reading of the records ends.</summary>
    private async Task<bool> TryCatchUpAsync(CancellationToken cancellationToken)
    {
        try
        {
            await store.CatchUpAsync(cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (SubscriptionRefusedException)
        {
            return false;
        }
    }

    private async Task<List<JobRange>> FindDeletedAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await new JobGaps(bus.Client, jobs.Topic, group).FindDeletedAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error) when (error is TooFewAnswersException or EndNotReachedException)
        {
            // Reading needs fewer witnesses than a listing. The consumer begins all the same, and stops at any gap.
            return [];
        }
    }

    private async Task<bool> LearnStreamsAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenSource limit = bus.Client.Time.StartTimeout(store is GroupTopic ? Timeout.InfiniteTimeSpan : StreamsTimeout, cancellationToken);
        try
        {
            return await jobs.RefreshAsync(limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return true;
        }
    }
}
