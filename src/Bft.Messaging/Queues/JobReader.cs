using System.Threading.Channels;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>Reads a consumer's topic in order, from where its <see cref="JobIntake"/> says, and feeds it.</summary>
internal sealed class JobReader(
    MessageBus bus, TopicStreams streams, IProgressStore store, SharedMember shared, Action<SlotsSkipped>? onSkipped)
{
    /// <summary>The member reads ahead by itself, so the subscription needs less than its default.</summary>
    private const long QueueBytesMax = 4 << 20;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await shared.UntilAsync(member => member.Intake.Reading > 0, isChore: true, cancellationToken).ConfigureAwait(false);
        while (true)
        {
            Cursor start = new(streams.Topic), ends = streams.Ends();
            int reading = shared.Use(member =>
            {
                foreach (StreamId stream in ends.Positions.Keys)
                {
                    Offset next = NextIn(StreamKey.Of(stream), member.Intake);
                    start.Set(stream, new CursorPosition(new Sequence(next.Sequence), MessagesTaken: next.Index));
                }

                return member.Intake.Reading;
            });

            using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            Task outdated = shared.UntilAsync(member => member.Intake.Reading != reading, isChore: true, over.Token);
            await RunBothAsync(ReadAsync(start, reading, over.Token), outdated, over).ConfigureAwait(false);
        }
    }

    private Offset NextIn(StreamKey stream, JobIntake intake) =>
        intake.IsPaused(stream) ? new Offset(streams.EndOf(stream).Value, 0) : intake.PositionIn(stream);

    /// <summary>Returns when it has met so many finished or paused jobs that it is faster to begin again after them.</summary>
    private async Task ReadAsync(Cursor start, int reading, CancellationToken cancellationToken)
    {
        Gaps gaps = new();
        SubscriptionOptions options = new()
        {
            StartAt = start,
            OnSkipped = gaps.Add,
            ExpectsGaps = true,
            OnPurged = streams.OnPurged,
            QueueBytesMax = QueueBytesMax,
        };
        Subscription subscription = await bus.Client.SubscribeAsync(streams.Topic, options, cancellationToken).ConfigureAwait(false);
        await using (((IAsyncDisposable)subscription).ConfigureAwait(false))
        {
            using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            await RunBothAsync(ReadBatchesAsync(subscription, gaps, reading, over.Token), WatchGapsAsync(gaps, reading, over.Token), over)
                .ConfigureAwait(false);
        }
    }

    private static async Task RunBothAsync(Task one, Task other, CancellationTokenSource over)
    {
        Task first = await Task.WhenAny(one, other).ConfigureAwait(false);
        await over.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(one, other).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await first.ConfigureAwait(false);
    }

    private async Task ReadBatchesAsync(Subscription subscription, Gaps gaps, int reading, CancellationToken cancellationToken)
    {
        await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(cancellationToken).ConfigureAwait(false))
        {
            if (!streams.Admit(batch.Header))
            {
                continue;
            }

            streams.Note(batch.Header.Id, batch.Sequence.Following);
            await gaps.Turn.WaitAsync(cancellationToken).ConfigureAwait(false);
            await FillGapsAsync(gaps, reading, cancellationToken).ConfigureAwait(false);
            bool isPassed = batch.Sequence < gaps.Filled.GetValueOrDefault(batch.Header.Id);
            for (int index = batch.FirstPosition; index < batch.Count && !isPassed; index++)
            {
                await FeedAsync(batch[index], reading, cancellationToken).ConfigureAwait(false);
            }

            gaps.Turn.Release();
            shared.Wake();
            Offset next = shared.Use(member => NextIn(StreamKey.Of(batch.Header.Id), member.Intake));
            if (next.Sequence > batch.Sequence.Value + MessageFetcher.SeekBatches)
            {
                return;
            }
        }

        throw new ObjectDisposedException(nameof(BftClient));
    }

    /// <summary>A gap at the end of a stream has no batch after it.</summary>
    private async Task WatchGapsAsync(Gaps gaps, int reading, CancellationToken cancellationToken)
    {
        while (await gaps.Waiting.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
        {
            await gaps.Turn.WaitAsync(cancellationToken).ConfigureAwait(false);
            await FillGapsAsync(gaps, reading, cancellationToken).ConfigureAwait(false);
            gaps.Turn.Release();
        }
    }

    private async Task FillGapsAsync(Gaps gaps, int reading, CancellationToken cancellationToken)
    {
        if (!gaps.Waiting.TryPeek(out _))
        {
            return;
        }

        List<SlotsSkipped> taken = [];
        while (gaps.Waiting.TryRead(out SlotsSkipped? gap))
        {
            streams.Note(gap.Stream, gap.Floor);
            taken.Add(gap);
        }

        taken.RemoveAll(gap => !(PositionIn(gap.Stream) < new Offset(gap.Floor.Value, 0)));
        if (taken is [] || streams.Hold is not { } hold || await hold.FindCopiesAsync(cancellationToken).ConfigureAwait(false) is not { } parked)
        {
            taken.ForEach(gap => OnSkipped(gap, [RangeOf(gap, Offset.Max(new Offset(gap.First.Value, 0), PositionIn(gap.Stream)))], reading));
            return;
        }

        // U4: the rest of a gap is finished, but another member's record of that may still be on its way.
        List<List<JobRange>> uncopied = [];
        foreach (SlotsSkipped gap in taken)
        {
            uncopied.Add(await FeedCopiesAsync(RangeOf(gap, PositionIn(gap.Stream)), parked, reading, cancellationToken).ConfigureAwait(false));
            gaps.Filled[gap.Stream] = gap.Floor;
        }

        await store.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        foreach ((SlotsSkipped gap, List<JobRange> ranges) in taken.Zip(uncopied))
        {
            OnSkipped(gap, ranges, reading);
        }
    }

    /// <summary>Feeds the parked jobs of a gap in their order, and returns the ranges between them.</summary>
    private async Task<List<JobRange>> FeedCopiesAsync(JobRange gap, ParkedMessages parked, int reading, CancellationToken cancellationToken)
    {
        List<JobRange> between = [];
        JobId[] jobs = parked.Use(index =>
            index.Messages.Where(id => id.Stream == gap.Stream && !(id.At < gap.From) && id.At < gap.To).Order(JobId.Order).ToArray());
        await foreach (Delivery copy in parked.ReadAsync(jobs, cancellationToken).ConfigureAwait(false))
        {
            between.Add(gap with { To = JobDecoder.RangeOf(copy).From });
            gap = gap with { From = JobDecoder.RangeOf(copy).To };
            if (streams.Admit(copy.Batch.Header))
            {
                await FeedAsync(copy, reading, cancellationToken).ConfigureAwait(false);
            }
        }

        return [.. between, gap];
    }

    private static JobRange RangeOf(SlotsSkipped gap, Offset from) => new(StreamKey.Of(gap.Stream), from, new Offset(gap.Floor.Value, 0));

    private Offset PositionIn(StreamId stream) => shared.Use(member => member.Intake.PositionIn(StreamKey.Of(stream)));

    private async ValueTask FeedAsync(Delivery delivery, int reading, CancellationToken cancellationToken)
    {
        while (!TryFeed(delivery, reading))
        {
            await WaitForRoomAsync(reading, cancellationToken).ConfigureAwait(false);
        }
    }

    private Task WaitForRoomAsync(int reading, CancellationToken cancellationToken)
    {
        shared.Wake();
        return shared.UntilAsync(member => member.Intake.Reading == reading && member.Intake.HasRoom, isChore: false, cancellationToken);
    }

    /// <summary>Returns false if there is no room for the job.</summary>
    private bool TryFeed(in Delivery delivery, int reading)
    {
        (JobRange range, int partition) = (JobDecoder.RangeOf(delivery), JobDecoder.PartitionOf(delivery));
        string? transfer = HeldTransferOf(delivery, out bool isPart);
        if (transfer is not null && !isPart)
        {
            shared.Change(member => member.Intake.Parts.OnManifest(transfer, new JobId(range.Stream, range.From)));
        }

        bool? isPassed = shared.Use<bool?>(member => member.Intake.Reading != reading ? false
            : member.Intake.TryPass(range, partition) ? true
            : member.Intake.HasRoom ? null : false);
        if (isPassed is { } known)
        {
            return known;
        }

        // Decrypting takes long, so the lock is not held.
        (JobFacts Facts, ReceivedMessage? Content)? job = JobDecoder.Decode(bus, delivery);
        return shared.Use(member =>
        {
            if (member.Intake.Reading != reading)
            {
                return false;
            }

            if (job is (JobFacts facts, var content))
            {
                member.Intake.OnRead(facts, content);
            }
            else if (transfer is not null)
            {
                member.Intake.OnHeldPart(transfer, range, shared.NowMs);
            }
            else
            {
                member.Intake.OnNoJob(range, partition);
            }

            return true;
        });
    }

    /// <summary>Names the large message that a message belongs to, if the topic keeps its jobs for this group.</summary>
    private string? HeldTransferOf(in Delivery delivery, out bool isPart)
    {
        isPart = false;
        if (Envelope.TransferIn(delivery.Message).IsEmpty || streams.Hold?.MayHaveCopies != true
            || Envelope.Read(delivery.Message, out Envelope envelope) is not null)
        {
            return null;
        }

        isPart = envelope.Part is not null;
        return $"{delivery.Publisher}/{envelope.Transfer}";
    }

    private void OnSkipped(SlotsSkipped gap, List<JobRange> deleted, int reading)
    {
        bool isLoss = shared.Change(member => member.Intake.Reading == reading
            && deleted.FindAll(range => range.From < range.To && member.Intake.OnDeleted(range)).Count > 0);
        if (isLoss)
        {
            bus.Client.Notify(gap);
            onSkipped?.Invoke(gap);
            bus.Report(BusNoticeKind.Deleted, streams.Topic, position: null, FormattableString.Invariant(
                $"Retention deleted the batches {gap.First.Value} to {gap.Floor.Value - 1} of the stream {gap.Stream} before all their jobs were finished."));
        }
    }

    /// <summary>The gaps of one reading. A failure ends the reading, so it need not give the turn back.</summary>
#pragma warning disable CA1001 // A semaphore holds nothing unless its wait handle is used.
    private sealed class Gaps
#pragma warning restore CA1001
    {
        private readonly Channel<SlotsSkipped> _waiting = Channel.CreateUnbounded<SlotsSkipped>(); // bound: the subscription's queue

        public ChannelReader<SlotsSkipped> Waiting => _waiting.Reader;

        /// <summary>Keeps the jobs of batches and of gaps in order.</summary>
        public SemaphoreSlim Turn { get; } = new(1);

        /// <summary>The batches below these were replaced by their copies.</summary>
        public Dictionary<StreamId, Sequence> Filled { get; } = []; // bound: the topic's streams

        public void Add(SlotsSkipped gap) => _waiting.Writer.TryWrite(gap);
    }
}
