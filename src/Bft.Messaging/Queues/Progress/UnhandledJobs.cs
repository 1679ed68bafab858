namespace Bft.Messaging;

/// <summary>The finished jobs that no handler has completed: expired, deleted, skipped by a reset, or dead letters.</summary>
/// <remarks>
/// Only the dropping of duplicates asks for them. Beyond its bound, the set also takes in the handled jobs between its
/// oldest ranges. A duplicate of such a job then runs, which loses nothing.
/// </remarks>
/// <param name="progress">The progress in which all these jobs are finished.</param>
internal sealed class UnhandledJobs(TopicProgress progress)
{
    public const int RangesMax = 4096;

    // bound: RangesMax, the ranges that were added since the last joining, and one for each finished range
    private readonly Dictionary<StreamKey, RangeSet> _streams = [];
    private int _added;

    /// <summary>The ranges, in order within each stream.</summary>
    public IEnumerable<JobRange> Ranges =>
        _streams.SelectMany(stream => stream.Value.Ranges.Select(range => new JobRange(stream.Key, range.From, range.To)));

    public bool Contains(JobId id) => _streams.TryGetValue(id.Stream, out RangeSet? ranges) && ranges.Skip(id.At) != id.At;

    public IEnumerable<JobRange> In(JobRange range) =>
        (_streams.GetValueOrDefault(range.Stream)?.Within(range.From, range.To) ?? []).Select(part => new JobRange(range.Stream, part.From, part.To));

    public void Add(JobRange range)
    {
        if (!_streams.TryGetValue(range.Stream, out RangeSet? ranges))
        {
            _streams.Add(range.Stream, ranges = new RangeSet());
        }

        if (ranges.Add(range.From, range.To) && ++_added == RangesMax / 4)
        {
            _added = 0;
            JoinOldest();
        }
    }

    public void Forget(StreamKey stream) => _streams.Remove(stream);

    public void Clear() => _streams.Clear();

    /// <summary>Each stream keeps an equal number of ranges, so that one sender's expired jobs do not blur those of another.</summary>
    private void JoinOldest()
    {
        foreach ((StreamKey stream, RangeSet ranges) in _streams)
        {
            (Offset From, Offset To)[] oldest = [.. ranges.Ranges.SkipLast(RangesMax / _streams.Count)];
            for (int next = 1; next < oldest.Length; next++)
            {
                // An open job must stay outside, because records state these ranges as finished ones.
                if (progress.SkipFinished(new JobId(stream, oldest[next - 1].From)) > oldest[next].From)
                {
                    ranges.Add(oldest[next - 1].To, oldest[next].From);
                }
            }
        }
    }
}
