using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>U2: tells the witnesses what a group has finished, of its jobs and of its own records.</summary>
internal sealed class GroupHold(MessageBus bus, TopicStreams streams, GroupTopic records, SharedLeader shared, string? deadLetters)
    : IAsyncDisposable
{
    /// <summary>A leader reports about this often.</summary>
    private const int IntervalMs = 500;

    /// <summary>Reporting takes at most about one part in so many of the leader's lock.</summary>
    private const int PauseFactor = 20;

    private const int SweepEveryMs = 60 * 60 * 1000;
    private const long DeadBytesMax = 256L << 20;
    private const int StalledMs = 2000;

    private static readonly TimeSpan LastReportTimeout = TimeSpan.FromSeconds(3);

    private readonly TopicHold _jobs = streams.Hold = new TopicHold(streams, records.Topic.Name);
    private readonly DoneReports _records = new(bus.Client, records.Topic, records.Topic.Name);
    private readonly LetterSweep? _letters = deadLetters is null ? null : new LetterSweep(bus.Client, new Topic(deadLetters), shared);
    private TopicProgress? _reported;
    private TimeSpan _lockTime;
    private Task _copying = Task.CompletedTask;
    private Task _reportingLetters = Task.CompletedTask;
    private long _sweptMs;
    private Cursor? _sweptEnd;

    /// <summary>A purge of the group's topic also ends its progress, and a new group may then take the name.</summary>
    public static ulong GenerationOf(BftClient client, Topic group, TopicProgress progress) =>
        (ulong)Math.Max(progress.Generation, Incarnation.TimeOf(client.LastPurgeOf(group)?.Counter ?? 0));

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        if (bus.Client.WhyAtRisk(streams.Topic, records.Topic.Name) is { } risk)
        {
            bus.Report(BusNoticeKind.JobsAtRisk, streams.Topic, null, risk);
        }

        await shared.UntilAsync(leader => leader.Intake.Reading > 0, cancellationToken).ConfigureAwait(false);
        if (deadLetters is not null)
        {
            string group = records.Topic.Name["group/".Length..];
            _reportingLetters = LetterReports.RunAsync(bus, group, new Topic(deadLetters), streams, shared, cancellationToken);
        }

        while (true)
        {
            Task changed = bus.Client.NextDirectory();
            if (!_jobs.MayHaveCopies && !_records.IsNamed)
            {
                await changed.WaitAsync(cancellationToken).ConfigureAwait(false);
                continue;
            }

            await ReportAsync(leader => leader.Recorded, cancellationToken).ConfigureAwait(false);
            if (_copying.IsCompleted)
            {
                // Copies may wait for room, which only further reports can make.
                await _copying.ConfigureAwait(false);
                _copying = TendCopiesAsync(cancellationToken);
            }

            await Task.Delay(TimeSpan.FromMilliseconds(IntervalMs) + (_lockTime * PauseFactor), bus.Client.Time, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Call it when the leader's last record is certified, and with it all that the leader knows.</summary>
    public async Task ReportLastAsync()
    {
        using CancellationTokenSource limit = bus.Client.Time.StartTimeout(LastReportTimeout);
        await ReportAsync(leader => leader.Log.ProgressOf(records.Subject), limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>U4: copies the jobs of dead letters, because a retry delivers the job itself, and a finished one is deleted.</summary>
    public async Task KeepForRetryAsync(MessagePosition[] jobs, CancellationToken cancellationToken)
    {
        if (_jobs.Parked is not { } parked || !_jobs.IsNamed)
        {
            return;
        }

        // Senders can cause any number of dead letters, which must not use up the room for the jobs that wait.
        long room = Math.Min(DeadBytesMax, (bus.Client.Cluster.Directory.OwnerOf(parked.Topic)?.RetainBytes ?? long.MaxValue) / 16);
        room = parked.Use(index => index.Count > CopyIndex.MessagesMax / 2 ? 0 : room - index.Copies.Sum(copy => (long)copy.Bytes));
        CopyRank rank = new(long.MaxValue, 0, 0, _letters!.Tag);
        JobRange[] parts = shared.Use(leader => jobs.SelectMany(job => leader.Intake.Parts.Of(JobId.Of(job))).ToArray());
        if (await CopyAsync(jobs.Concat(PositionsOf(parts)), rank, room, cancellationToken).ConfigureAwait(false) <= 0)
        {
            bus.Report(BusNoticeKind.JobsAtRisk, streams.Topic, null,
                "The group keeps no more jobs of dead letters, so new ones can be retried only while their topic has them. "
                + "Retry or remove older letters.");
        }
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_copying, _reportingLetters).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _jobs.DisposeAsync().ConfigureAwait(false);
    }

    private IEnumerable<MessagePosition> PositionsOf(IEnumerable<JobRange> parts) =>
        parts.Select(part => streams.PositionOf(new JobId(part.Stream, part.From))).OfType<MessagePosition>();

    /// <summary>Copies messages until so many bytes are used up, and returns the bytes that are left.</summary>
    private async Task<long> CopyAsync(IEnumerable<MessagePosition> messages, CopyRank rank, long room, CancellationToken cancellationToken)
    {
        ILookup<Slot, MessagePosition> batches = messages.ToLookup(message => new Slot(message.Stream, message.Sequence));
        foreach (IGrouping<Slot, MessagePosition>[] some in batches.Chunk(8).TakeWhile(_ => room > 0))
        {
            List<(CopyRank, byte[])> copies = [];
            await new MessageFetcher(streams).FetchAsync(some.SelectMany(batch => batch), Copy, cancellationToken).ConfigureAwait(false);
            await _jobs.Parked!.WriteAsync(copies, cancellationToken).ConfigureAwait(false);

            void Copy(Delivery job)
            {
                if (room > 0 && Parking.ReceiptOf(job.Batch, [job.Position]) is { } receipt)
                {
                    room -= receipt.Length;
                    copies.Add((rank, receipt));
                }
            }
        }

        return room;
    }

    private async Task TendCopiesAsync(CancellationToken cancellationToken)
    {
        try
        {
            // The sweep comes first, because new copies may wait for the room that it makes.
            if (_letters is not null && _reported is not null && _jobs.Parked is { } parked)
            {
                await _letters.RunIfDueAsync(parked, _reported, streams.Ends(), cancellationToken).ConfigureAwait(false);
            }

            await CopyStalledPartsAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (BftException error)
        {
            OnNotReleased(error);
        }
    }

    /// <summary>U4: the first parts of large jobs can fill a topic, and their senders would then wait for ever.</summary>
    private async Task CopyStalledPartsAsync(CancellationToken cancellationToken)
    {
        if (_jobs is not { IsNamed: true, Parked: { } parked } || bus.Client.Cluster.PolicyFor(streams.Topic)?.RetainBytes is null)
        {
            return;
        }

        JobRange[] stalled = shared.Use(leader => leader.Intake.Parts.StalledSince(shared.NowMs - StalledMs).ToArray());
        if (parked.Use(Uncopied) is [_, ..])
        {
            await parked.RefreshAsync(cancellationToken).ConfigureAwait(false);
            await CopyAsync(PositionsOf(parked.Use(Uncopied)), default, long.MaxValue, cancellationToken).ConfigureAwait(false);
        }

        JobRange[] Uncopied(CopyIndex index) =>
            [.. stalled.Where(part => index.Find(new JobId(part.Stream, part.From)) is null).Take(CopyIndex.MessagesMax - index.Count)];
    }

    private async Task ReportAsync(Func<Leader, TopicProgress> progressOf, CancellationToken cancellationToken)
    {
        try
        {
            await _records.SendAsync(0, records.SlotsOf(shared.Use(leader => leader.Replaced)), cancellationToken).ConfigureAwait(false);
            if (_jobs.MayHaveCopies && !records.HasOtherSubjects)
            {
                TopicProgress done = shared.Use(leader => CopyOf(progressOf(leader)));
                await _jobs.ReleaseAsync(done, GenerationOf(bus.Client, records.Topic, done), cancellationToken).ConfigureAwait(false);
                _reported = done;
                await SweepPartsAsync(cancellationToken).ConfigureAwait(false);
            }
        }
        catch (BftException error)
        {
            OnNotReleased(error);
        }
    }

    private void OnNotReleased(BftException error) =>
        bus.Report(BusNoticeKind.NotReleased, streams.Topic, null, $"The witnesses keep finished jobs for now: {PlainText.Escape(error.Message)}");

    private TopicProgress CopyOf(TopicProgress progress)
    {
        long begun = bus.Client.Time.GetTimestamp();
        TopicProgress copy = new();
        copy.Merge(new ProgressSection(records.Subject, progress.Generation, progress.Finished, []));
        _lockTime = bus.Client.Time.GetElapsedTime(begun);
        return copy;
    }

    /// <summary>A large message counts as abandoned only if the leader has read on to the end that the last sweep found.</summary>
    private async Task SweepPartsAsync(CancellationToken cancellationToken)
    {
        if (shared.NowMs - _sweptMs < SweepEveryMs)
        {
            return;
        }

        shared.Change(leader =>
        {
            if (_sweptEnd?.Positions.All(end => leader.Intake.PositionIn(StreamKey.Of(end.Key)).Sequence >= end.Value.Next.Value) == true)
            {
                leader.Intake.Parts.FinishAbandoned(_sweptMs);
            }
        });
        long nowMs = shared.NowMs;
        _sweptEnd = await TopicStreams.HeadAsync(bus.Client, streams.Topic, cancellationToken).ConfigureAwait(false);
        _sweptMs = nowMs;
    }
}
