namespace Bft.Messaging;

/// <summary>Makes a leader's <see cref="Watermark"/>, and decides when a new one is worth a message.</summary>
internal sealed class WatermarkWriter(QueueSettings settings, TopicProgress progress, OpenJobs jobs, JobIntake intake, MemberClock clock)
{
    /// <summary>The time between two looks. Each byte of the last watermark adds a millisecond, which bounds their traffic.</summary>
    private const long PauseMs = 2000;

    private byte[] _written = [];
    private long _lookedAtMs = clock.NowMs;

    /// <summary>Returns a watermark that covers an open job and differs from the last one, or null.</summary>
    /// <param name="isUrgent">Whether to look although the pause is not over.</param>
    public byte[]? TryTake(bool isUrgent)
    {
        if (!isUrgent && clock.NowMs - _lookedAtMs < PauseMs + _written.Length)
        {
            return null;
        }

        _lookedAtMs = clock.NowMs;
        Watermark present = Make();
        byte[] bytes = present.Encode(settings.PayloadBytesMax);
        if (present.Batches.Count == 0 || bytes.SequenceEqual(_written))
        {
            return null;
        }

        _written = bytes;
        return bytes;
    }

    /// <summary>A snapshot lets the witnesses delete the last watermark, so the next one is written even if it is the same.</summary>
    public void OnSnapshot() => _written = [];

    private Watermark Make()
    {
        Dictionary<StreamKey, ulong> batches = intake.Streams.ToDictionary(stream => stream, stream => intake.PositionIn(stream).Sequence);
        long delayed = 0;
        long firstDueMs = long.MaxValue;
        foreach (JobShare share in jobs.Shares.WithDistantJobs)
        {
            delayed += share.Distant.Count;
            firstDueMs = Math.Min(firstDueMs, share.Distant.FirstDueMs);
        }

        foreach (JobFacts job in jobs.Unmarked)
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

        return new Watermark(
            progress.Generation,
            delayed,
            firstDueMs == long.MaxValue ? 0 : Math.Min(firstDueMs, SectionCodec.TimeMsMax),
            batches.Where(stream => progress.SkipFinished(new JobId(stream.Key, default)).Sequence < stream.Value).ToDictionary());
    }
}
