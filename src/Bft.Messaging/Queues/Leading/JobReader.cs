using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>Reads a consumer's topic in order, from where its <see cref="JobIntake"/> says, and feeds it.</summary>
internal sealed class JobReader(
    MessageBus bus, TopicStreams streams, IProgressStore store, SharedLeader shared, ConsumeOptions consuming, GapGuard guard)
{
    /// <summary>The leader reads ahead by itself, so the subscription needs less than its default.</summary>
    private const long QueueBytesMax = 4 << 20;

    private readonly SubjectFilter? _subjects = consuming.Subjects is { } patterns ? new(patterns) : null;
    private DuplicateJobs? _duplicates;
    private int _duplicatesSince; // the intake's count of beginnings, when the ids were first collected
    private (long WantedAtMs, Cursor At)? _end; // the one that the intake waits for

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await shared.UntilAsync(leader => leader.Intake.Reading > 0, cancellationToken).ConfigureAwait(false);
        while (true)
        {
            (int reading, long? endWantedAtMs) = shared.Use(leader => (leader.Intake.Reading, leader.Intake.EndWantedAtMs));
            if (endWantedAtMs != _end?.WantedAtMs)
            {
                _end = endWantedAtMs is { } atMs ? (atMs, await streams.RefreshAsync(cancellationToken).ConfigureAwait(false)) : null;
            }

            Cursor start = new(streams.Topic), ends = streams.Ends();
            shared.Change(leader =>
            {
                foreach (StreamId stream in ends.Positions.Keys)
                {
                    Offset next = NextIn(StreamKey.Of(stream), leader.Intake);
                    start.Set(stream, new CursorPosition(new Sequence(next.Sequence), MessagesTaken: next.Index));
                }

                // After a reset, the reading meets old copies again, and must not take later ones for their earlier copies.
                if (leader.Intake.DuplicateWindow > 0 && _duplicatesSince != leader.Intake.Fetching)
                {
                    _duplicatesSince = leader.Intake.Fetching;
                    _duplicates = new DuplicateJobs(bus, streams, leader.Intake.DuplicateWindow, _subjects);
                }
            });

            using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            Task outdated = shared.UntilAsync(leader => leader.Intake.Reading != reading, over.Token);
            await RunBothAsync(ReadAsync(start, reading, over.Token), outdated, over).ConfigureAwait(false);
        }
    }

    private Offset NextIn(StreamKey stream, JobIntake intake) =>
        intake.IsPaused(stream) ? new Offset(streams.EndOf(stream).Value, 0) : intake.PositionIn(stream);

    /// <summary>Returns when it has met so many finished or paused jobs that it is faster to begin again after them.</summary>
    private async Task ReadAsync(Cursor start, int reading, CancellationToken cancellationToken)
    {
        if (_duplicates is not null)
        {
            // The start of a paused sender lies beyond jobs that are still to be read.
            Dictionary<StreamId, Offset> starts = start.Positions
                .Where(at => !IsPaused(at.Key)).ToDictionary(at => at.Key, at => new Offset(at.Value.Next.Value, at.Value.MessagesTaken));
            await _duplicates.ReadBackAsync(starts, cancellationToken).ConfigureAwait(false);
        }

        SubscriptionOptions options = new() { StartAt = start, KnownEnd = _end?.At, QueueBytesMax = QueueBytesMax };
        await foreach (TopicEvent next in bus.Client.ReadAsync(streams.Topic, options, cancellationToken).ConfigureAwait(false))
        {
            if (next.Purge is { } purge)
            {
                streams.OnPurged(purge);
                _duplicates?.OnPurged(purge);
            }
            else if (next.IsKnownEndReached)
            {
                OnEndReached(reading);
            }
            else if (next.Batch is not { } batch)
            {
                await FillGapsAsync([.. next.Gaps], reading, cancellationToken).ConfigureAwait(false);
            }
            else if (streams.Admit(batch.Header))
            {
                streams.Note(batch.Header.Id, batch.Sequence.Following);
                BatchProof? proof = ProofOf(batch);
                for (int index = batch.FirstPosition; index < batch.Count; index++)
                {
                    await FeedAsync(batch[index], proof, reading, cancellationToken).ConfigureAwait(false);
                }

                shared.Wake();
                Offset wanted = shared.Use(leader => NextIn(StreamKey.Of(batch.Header.Id), leader.Intake));
                if (wanted.Sequence > batch.Sequence.Value + MessageFetcher.SeekBatches)
                {
                    return;
                }
            }
        }
    }

    private void OnEndReached(int reading) => shared.Change(leader =>
    {
        if (leader.Intake.Reading == reading)
        {
            leader.Intake.OnEndReached();
        }
    });

    private static async Task RunBothAsync(Task one, Task other, CancellationTokenSource over)
    {
        Task first = await Task.WhenAny(one, other).ConfigureAwait(false);
        await over.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(one, other).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await first.ConfigureAwait(false);
    }

    private async Task FillGapsAsync(List<SlotsSkipped> taken, int reading, CancellationToken cancellationToken)
    {
        taken.ForEach(gap => streams.Note(gap.Stream, gap.Floor));
        taken.RemoveAll(gap => !(PositionIn(gap.Stream) < new Offset(gap.Floor.Value, 0)));
        if (taken is [])
        {
            return;
        }

        ParkedMessages? parked = streams.Hold is { } hold ? await hold.FindCopiesAsync(cancellationToken).ConfigureAwait(false) : null;
        List<List<JobRange>> uncopied = [];
        foreach (SlotsSkipped gap in taken)
        {
            uncopied.Add(parked is null
                ? [RangeOf(gap, Offset.Max(new Offset(gap.First.Value, 0), PositionIn(gap.Stream)))]
                : await FeedCopiesAsync(RangeOf(gap, PositionIn(gap.Stream)), parked, reading, cancellationToken).ConfigureAwait(false));
        }

        // An earlier leader may have finished these jobs, and its record of that may still be on its way.
        await store.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        foreach ((SlotsSkipped gap, List<JobRange> ranges) in taken.Zip(uncopied))
        {
            guard.OnGone(gap, intake =>
                intake.Reading == reading && ranges.FindAll(range => range.From < range.To && intake.OnDeleted(range)).Count > 0);
        }

        await shared.UntilAsync(leader => leader.Intake.Gap is null, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Feeds the parked jobs of a gap in their order, and returns the ranges between them.</summary>
    private async Task<List<JobRange>> FeedCopiesAsync(JobRange gap, ParkedMessages parked, int reading, CancellationToken cancellationToken)
    {
        List<JobRange> between = [];
        JobId[] jobs = parked.Use(index => index.Messages.Where(gap.Contains).Order(JobId.Order).ToArray());
        await foreach (Delivery copy in parked.ReadAsync(jobs, cancellationToken).ConfigureAwait(false))
        {
            between.Add(gap with { To = JobDecoder.RangeOf(copy).From });
            gap = gap with { From = JobDecoder.RangeOf(copy).To };
            if (streams.Admit(copy.Batch.Header))
            {
                await FeedAsync(copy, ProofOf(copy.Batch), reading, cancellationToken).ConfigureAwait(false);
            }
        }

        return [.. between, gap];
    }

    private static JobRange RangeOf(SlotsSkipped gap, Offset from) => new(StreamKey.Of(gap.Stream), from, new Offset(gap.Floor.Value, 0));

    private Offset PositionIn(StreamId stream) => shared.Use(leader => leader.Intake.PositionIn(StreamKey.Of(stream)));

    private bool IsPaused(StreamId stream) => shared.Use(leader => leader.Intake.IsPaused(StreamKey.Of(stream)));

    private BatchProof? ProofOf(DeliveredBatch batch) => store is GroupTopic ? new BatchProof(batch) : null;

    private async ValueTask FeedAsync(Delivery delivery, BatchProof? proof, int reading, CancellationToken cancellationToken)
    {
        while (!TryFeed(delivery, proof, reading))
        {
            await WaitForRoomAsync(reading, cancellationToken).ConfigureAwait(false);
        }
    }

    private Task WaitForRoomAsync(int reading, CancellationToken cancellationToken)
    {
        shared.Wake();
        return shared.UntilAsync(leader => leader.Intake.Reading == reading && leader.Intake.HasRoom, cancellationToken);
    }

    /// <summary>Returns false if there is no room for the job.</summary>
    private bool TryFeed(in Delivery delivery, BatchProof? proof, int reading)
    {
        JobRange range = JobDecoder.RangeOf(delivery);
        string? transfer = HeldTransferOf(delivery, out bool isPart);
        if (transfer is not null && !isPart)
        {
            shared.Change(leader => leader.Intake.Parts.OnManifest(transfer, new JobId(range.Stream, range.From)));
        }

        string? subject = isPart ? null : delivery.Message.Subject ?? "";
        bool isOrdered = delivery.Batch.OrderPosition is not null;
        bool? isPassed = shared.Use<bool?>(leader => leader.Intake.Reading != reading ? false
            : leader.Intake.TryPass(range, subject, isOrdered) ? true
            : leader.Intake.HasRoom ? null : false);
        if (isPassed is false)
        {
            return false;
        }

        // Decrypting takes long, so the lock is not held. The ids of finished jobs count too.
        EarlierCopy? earlier = _duplicates is null || IsPaused(delivery.Batch.Header.Id) ? null : _duplicates.Add(delivery);
        if (isPassed is true)
        {
            return true;
        }

        (JobFacts Facts, JobContent Content)? job = JobDecoder.Decode(bus, delivery, proof);
        return shared.Use(leader =>
        {
            if (leader.Intake.Reading != reading)
            {
                return false;
            }

            if (job is (JobFacts facts, var content))
            {
                leader.Intake.OnRead(facts, content, earlier, content.Message.Envelope.Time?.ToUnixTimeMilliseconds() ?? 0);
            }
            else if (transfer is not null && isPart)
            {
                leader.Intake.OnHeldPart(transfer, range, shared.NowMs);
            }
            else
            {
                leader.Intake.OnNoJob(range);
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
}
