using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>U4: gives up the copies of jobs whose dead letters are dropped, deleted or retried to the end.</summary>
/// <remarks>
/// A letter is certified before its job, or the retry of an earlier letter, is finished. So a reading that begins after some
/// progress was recorded finds every letter that can still need a job which is finished in it.
/// </remarks>
internal sealed class LetterSweep(BftClient client, Topic letters, SharedLeader shared)
{
    private const int PauseMsMin = 5000;
    private const int PauseFactor = 20;

    private long _dueMs;
    private (int Handled, int Finished, ulong? Purge) _swept;

    /// <summary>Tells apart the copies for this topic of dead letters, because another member may use another.</summary>
    public int Tag { get; } = BinaryPrimitives.ReadInt32LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(letters.Name))) | 1;

    /// <param name="parked">The group's copies.</param>
    /// <param name="done">Certified progress, which nobody changes.</param>
    /// <param name="jobs">The streams of the jobs. The others in the progress are those of letters.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task RunIfDueAsync(ParkedMessages parked, TopicProgress done, Cursor jobs, CancellationToken cancellationToken)
    {
        long begunMs = client.Time.MonotonicMs;
        if (begunMs < _dueMs || !client.Cluster.MayRead(letters, client.Identity))
        {
            return;
        }

        _dueMs = begunMs + PauseMsMin;
        ParkedCopy[] copies = parked.Use(index => index.Copies.Where(copy => copy.Rank.Letters == Tag).ToArray());
        HashSet<StreamKey> jobStreams = [.. jobs.Positions.Keys.Select(StreamKey.Of)];
        int handled = done.Finished.Where(range => !jobStreams.Contains(range.Stream)).Aggregate(0, HashCode.Combine);
        (int, int, ulong?) state = (handled, copies.SelectMany(JobsOf).Count(done.IsFinished), client.LastPurgeOf(letters)?.Counter);
        if (copies is [] || state == _swept || await ReadOpenAsync(copies, done, cancellationToken).ConfigureAwait(false) is not { } open)
        {
            return;
        }

        HashSet<CopyRank> unneeded = Unneeded(copies, job => open.Contains(job) || !done.IsFinished(job));
        shared.Change(leader =>
        {
            // A reset may have opened the jobs again.
            if (leader.Recorded.Generation == done.Generation)
            {
                parked.Forget(copy => unneeded.Contains(copy.Rank));
            }
        });
        _swept = state;
        _dueMs += (client.Time.MonotonicMs - begunMs) * PauseFactor;
    }

    private static IEnumerable<JobId> JobsOf(ParkedCopy copy) => copy.Messages.Select(job => new JobId(job.Stream, job.From));

    /// <summary>The parts of a large job stay with it.</summary>
    private static HashSet<CopyRank> Unneeded(ParkedCopy[] copies, Func<JobId, bool> isNeeded)
    {
        ILookup<bool, ParkedCopy> byNeed = copies.ToLookup(copy => JobsOf(copy).Any(isNeeded));
        HashSet<string> transfers = new(byNeed[true].SelectMany(copy => copy.Transfers), StringComparer.Ordinal);
        return [.. byNeed[false].Where(copy => !transfers.Overlaps(copy.Transfers)).Select(copy => copy.Rank)];
    }

    /// <summary>Returns the copied jobs that have an unfinished letter, or null if the witnesses' list lacks the newest letters.</summary>
    private async Task<HashSet<JobId>?> ReadOpenAsync(ParkedCopy[] copies, TopicProgress done, CancellationToken cancellationToken)
    {
        Cursor end = await client.GetHeadAsync(letters, cancellationToken).ConfigureAwait(false);
        IReadOnlyList<StreamInfo> kept = await client.GetStreamsAsync(letters, null, cancellationToken).ConfigureAwait(false);
        Dictionary<StreamId, Sequence> listed = kept.ToDictionary(stream => stream.Stream, stream => stream.End);
        if (end.Positions.Any(stream => stream.Value.Next > listed.GetValueOrDefault(stream.Key)))
        {
            return null;
        }

        HashSet<JobId> copied = [.. copies.SelectMany(JobsOf)];
        HashSet<JobId> open = [];
        await new UnfinishedReader(client, letters, kept, done).ReadAsync(long.MaxValue, Note, cancellationToken).ConfigureAwait(false);

        // A retry goes on even if its letter is deleted.
        open.UnionWith(shared.Use(leader => leader.RetriedJobs.ToArray()));
        return open;

        void Note(Delivery letter)
        {
            if (DeadLetterIndex.JobOf(letter.Message) is { } job && copied.Contains(JobId.Of(job)))
            {
                open.Add(JobId.Of(job));
            }
        }
    }
}
