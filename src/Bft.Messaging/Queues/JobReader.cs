using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>Reads a consumer's topic in order, from where its <see cref="JobIntake"/> says, and feeds it.</summary>
internal sealed class JobReader(MessageBus bus, TopicStreams streams, SharedMember shared, Action<SlotsSkipped>? onSkipped)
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
            Task[] both =
            [
                ReadAsync(start, reading, over.Token),
                shared.UntilAsync(member => member.Intake.Reading != reading, isChore: true, over.Token),
            ];
            Task first = await Task.WhenAny(both).ConfigureAwait(false);
            await over.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll(both).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await first.ConfigureAwait(false);
        }
    }

    private Offset NextIn(StreamKey stream, JobIntake intake) =>
        intake.IsPaused(stream) ? new Offset(streams.EndOf(stream).Value, 0) : intake.PositionIn(stream);

    /// <summary>Returns when it has met so many finished or paused jobs that it is faster to begin again after them.</summary>
    private async Task ReadAsync(Cursor start, int reading, CancellationToken cancellationToken)
    {
        SubscriptionOptions options = new()
        {
            StartAt = start,
            OnSkipped = gap => OnSkipped(gap, reading),
            ExpectsGaps = true,
            OnPurged = streams.OnPurged,
            QueueBytesMax = QueueBytesMax,
        };
        Subscription subscription = await bus.Client.SubscribeAsync(streams.Topic, options, cancellationToken).ConfigureAwait(false);
        await using (((IAsyncDisposable)subscription).ConfigureAwait(false))
        {
            await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(cancellationToken).ConfigureAwait(false))
            {
                if (!streams.Admit(batch.Header))
                {
                    continue;
                }

                streams.Note(batch.Header.Id, batch.Sequence.Following);
                for (int index = batch.FirstPosition; index < batch.Count; index++)
                {
                    while (!TryFeed(batch[index], reading))
                    {
                        shared.Wake();
                        await shared.UntilAsync(HasRoom, isChore: false, cancellationToken).ConfigureAwait(false);
                    }
                }

                shared.Wake();
                Offset next = shared.Use(member => NextIn(StreamKey.Of(batch.Header.Id), member.Intake));
                if (next.Sequence > batch.Sequence.Value + MessageFetcher.SeekBatches)
                {
                    return;
                }
            }
        }

        throw new ObjectDisposedException(nameof(BftClient));

        bool HasRoom(QueueMember member) => member.Intake.Reading == reading && member.Intake.HasRoom;
    }

    /// <summary>Returns false if there is no room for the job.</summary>
    private bool TryFeed(in Delivery delivery, int reading)
    {
        (JobRange range, int partition) = (JobDecoder.RangeOf(delivery), JobDecoder.PartitionOf(delivery));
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
            else
            {
                member.Intake.OnNoJob(range, partition);
            }

            return true;
        });
    }

    private void OnSkipped(SlotsSkipped gap, int reading)
    {
        streams.Note(gap.Stream, gap.Floor);
        StreamKey stream = StreamKey.Of(gap.Stream);
        bool isLoss = shared.Change(member => member.Intake.Reading == reading && member.Intake.OnDeleted(new JobRange(
            stream, Offset.Max(new Offset(gap.First.Value, 0), member.Intake.PositionIn(stream)), new Offset(gap.Floor.Value, 0))));
        if (isLoss)
        {
            bus.Client.Notify(gap);
            onSkipped?.Invoke(gap);
            bus.Report(BusNoticeKind.Deleted, streams.Topic, position: null, FormattableString.Invariant(
                $"Retention deleted the batches {gap.First.Value} to {gap.Floor.Value - 1} of the stream {gap.Stream} before all their jobs were finished."));
        }
    }
}
