using System.Threading.Channels;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Carries records between a leader and its store.</summary>
internal sealed class RecordExchange(MessageBus bus, TopicStreams jobs, IProgressStore store, SharedLeader shared, string? group)
    : IRecordSink
{
    /// <summary>A consumer without a group needs no quorum. It only reads more if it does not know the topic's streams.</summary>
    private static readonly TimeSpan StreamsTimeout = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource _history = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Task FollowAsync(CancellationToken cancellationToken) => store.FollowAsync(this, cancellationToken);

    /// <summary>Starts the leader once the history is read, and then searches whenever its term asks.</summary>
    public async Task SearchAsync(CancellationToken cancellationToken)
    {
        bool hasJobs = await LearnStreamsAsync(cancellationToken).ConfigureAwait(false);
        await _history.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        await Version1Migration.RunAsync(bus.Client, jobs.Topic, shared, cancellationToken).ConfigureAwait(false);
        if (shared.Use(leader => leader.IsFirst))
        {
            List<JobRange> deleted = hasJobs ? await FindDeletedAsync(cancellationToken).ConfigureAwait(false) : [];
            shared.Change(leader => leader.OnFirstStart(deleted));
        }

        shared.Change(leader => leader.OnHistoryRead(hasJobs));
        for (long done = 0, asked = 0; ; done = asked)
        {
            await shared.UntilAsync(leader => (asked = leader.Term.Searches) > done, cancellationToken).ConfigureAwait(false);
            while (!await TryCatchUpAsync(cancellationToken).ConfigureAwait(false))
            {
                await Task.Delay(RetryDelay, bus.Client.Time, cancellationToken).ConfigureAwait(false);
            }

            shared.Change(leader => leader.OnSearched(asked));
        }
    }

    public async Task StoreAsync(ChannelReader<OutgoingRecord> records, CancellationToken cancellationToken)
    {
        await foreach (OutgoingRecord record in records.ReadAllAsync(cancellationToken).ConfigureAwait(false))
        {
            await LocalDisk.RetryAsync(bus, jobs.Topic, () => store.StoreAsync(record, cancellationToken), cancellationToken).ConfigureAwait(false);
            shared.Change(leader => leader.OnStored());
        }
    }

    public void OnMessage(GroupMessage message, (PublicKey Sender, MessagePosition Position)? source, bool isLive)
    {
        if (shared.Change(leader => leader.OnMessage(message, isLive)))
        {
            return;
        }

        (PublicKey sender, MessagePosition position) = source
            ?? throw new MessagingStateException("The consumer's saved progress cannot be read. A newer version may have written it.");
        string name = PlainText.Escape(bus.Client.Cluster.NameOf(sender) ?? sender.ToString());
        bus.Report(BusNoticeKind.MalformedRecord, ((GroupTopic)store).Topic, position,
            $"The message {position} from '{name}' is no group record that this version can read, and was ignored.");
    }

    public void OnGap(StreamKey stream, ulong floor) => shared.Change(leader => leader.OnGap(stream, floor));

    public void OnPurged(IReadOnlyList<StreamKey> streams) => shared.Change(leader => leader.OnRecordsPurged(streams));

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
            return (await jobs.RefreshAsync(limit.Token).ConfigureAwait(false)).Positions.Count > 0;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return true;
        }
    }
}
