namespace Bft.Messaging;

/// <summary>Makes a leader's <see cref="Watermark"/>, and decides when a new one is worth a message.</summary>
internal sealed class WatermarkWriter(
    string subject, QueueSettings settings, GroupLog log, OpenJobs jobs, JobIntake intake, MemberClock clock)
{
    /// <summary>The time between two looks. Each byte of the last watermark adds a millisecond, which bounds their traffic.</summary>
    private const long PauseMs = 2000;

    /// <summary>A watermark takes at most this part of the group's retention, so that it pushes out no progress.</summary>
    private const int RetentionParts = 32;

    private byte[] _written = [];
    private long _lookedAtMs = clock.NowMs;

    /// <summary>Returns a watermark that differs from the last one, or null. One of the two must cover an open job.</summary>
    /// <param name="isUrgent">Whether to look although the pause is not over.</param>
    public Watermark? TryTake(bool isUrgent)
    {
        if (!isUrgent && clock.NowMs - _lookedAtMs < PauseMs + _written.Length)
        {
            return null;
        }

        _lookedAtMs = clock.NowMs;
        Watermark present = Make();
        byte[] bytes = present.Encode();
        if ((present.Batches.Count == 0 && log.WatermarkOf(subject) is null) || bytes.SequenceEqual(_written))
        {
            return null;
        }

        _written = bytes;
        return present;
    }

    private Watermark Make()
    {
        TopicProgress progress = log.ProgressOf(subject);
        Dictionary<StreamKey, ulong> batches = intake.Streams.ToDictionary(stream => stream, stream => intake.PositionIn(stream).Sequence);
        long delayed = 0;
        long firstDueMs = long.MaxValue;
        foreach (JobShare share in jobs.Shares.WithDistantJobs)
        {
            delayed += share.Distant.Count;
            firstDueMs = Math.Min(firstDueMs, share.Distant.FirstDueMs);
        }

        foreach (JobFacts job in jobs.Unbegun)
        {
            if (job.DueMs > 0)
            {
                delayed += job.DueMs > clock.WallMs ? 1 : 0;
                firstDueMs = Math.Min(firstDueMs, job.DueMs);
            }
            else if (batches.TryGetValue(job.Id.Stream, out ulong batch))
            {
                batches[job.Id.Stream] = Math.Min(batch, job.Id.At.Sequence);
            }
        }

        int streamsMax = Watermark.StreamsIn(Math.Min(settings.PayloadBytesMax, settings.Retention.Bytes / RetentionParts ?? long.MaxValue));
        return new Watermark(
            subject,
            progress.Generation,
            delayed,
            firstDueMs == long.MaxValue ? 0 : Math.Min(firstDueMs, SectionCodec.TimeMsMax),
            batches.Where(stream => progress.SkipFinished(new JobId(stream.Key, default)).Sequence < stream.Value).Take(streamsMax).ToDictionary());
    }
}
