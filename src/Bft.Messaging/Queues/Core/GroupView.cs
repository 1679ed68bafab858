using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>What one member has learned from the group's records: who is alive, what is done, and what may have begun.</summary>
/// <remarks>A member is identified by the stream of its records, so several processes can share a key.</remarks>
internal sealed class GroupView(ulong run)
{
    /// <summary>A member that is not heard for this long counts as dead.</summary>
    public const long SilenceMs = 10_000;

    private const int MembersMax = 256;

    private readonly Dictionary<StreamId, Member> _others = []; // bound: MembersMax

    public OffsetTable Done { get; } = new();

    /// <summary>What this member and all dead ones may have delivered.</summary>
    public OffsetTable Started { get; } = new();

    /// <summary>The repeated deliveries by this member and all dead ones.</summary>
    public Dictionary<MessagePosition, Attempt> Attempts { get; } = []; // bound: GroupRecord.AttemptsMax, and the pending jobs

    /// <summary>Whether there are records of members that have not been heard since this one started.</summary>
    public bool HasUnheard => _others.Values.Any(member => !member.IsLive);

    public IEnumerable<StreamId> Live => _others.Where(member => member.Value.IsLive).Select(member => member.Key);

    public ulong HeldByOthers => _others.Values.Where(member => member.IsLive).Aggregate(0UL, (mask, member) => mask | member.Record.Held);

    /// <summary>Takes a member's record. Returns true if it shows a newcomer, who must be answered at once.</summary>
    /// <param name="from">The member's stream.</param>
    /// <param name="record">The record.</param>
    /// <param name="isLive">False for history, which counts as progress but never as a sign of life.</param>
    /// <param name="nowMs">The present time.</param>
    public bool OnRecord(StreamId from, GroupRecord record, bool isLive, long nowMs)
    {
        Done.Merge(record.Done);
        if (_others.Remove(from, out Member? before) && before.Record.Run != record.Run)
        {
            // The stream's journal has passed to a new process, so the old one is dead.
            Inherit(before.Record);
            before = null;
        }

        if (record.Run == run)
        {
            return false;
        }

        if (record.IsLeaving)
        {
            Inherit(record);
            return false;
        }

        if (_others.Count == MembersMax)
        {
            Drop(_others.MinBy(member => (member.Value.IsLive, member.Value.HeardAtMs)).Key);
        }

        _others.Add(from, new Member(record, isLive, nowMs));
        return isLive && before?.IsLive != true;
    }

    public void DropSilent(long nowMs)
    {
        foreach (StreamId silent in _others.Where(member => nowMs - member.Value.HeardAtMs > SilenceMs).Select(member => member.Key).ToArray())
        {
            Drop(silent);
        }
    }

    /// <summary>Takes over the last record of a member that is gone, so that it outlives that member's history.</summary>
    public void Inherit(GroupRecord record)
    {
        Done.Merge(record.Done);
        Started.Merge(record.Started, above: Done);
        foreach ((MessagePosition job, Attempt attempt) in record.Attempts)
        {
            if (attempt.Count > Attempts.GetValueOrDefault(job).Count && (Attempts.Count < GroupRecord.AttemptsMax || Attempts.ContainsKey(job)))
            {
                Attempts[job] = attempt;
            }
        }
    }

    /// <summary>Returns the last delivery that may have happened before this member read the job. Its count may be 0.</summary>
    public Attempt LastAttemptOf(MessagePosition job, int partition)
    {
        Attempt last = Attempts.GetValueOrDefault(job, new Attempt(partition, Started.Covers(job, partition) ? 1 : 0, IsAlone: false));
        foreach (Member member in _others.Values)
        {
            Attempt theirs = member.Record.Attempts.GetValueOrDefault(
                job, new Attempt(partition, member.Record.Started.Covers(job, partition) ? 1 : 0, IsAlone: false));
            last = theirs.Count > last.Count ? theirs : last;
        }

        return last;
    }

    public bool IsStartedByOthers(MessagePosition job, int partition) => _others.Values.Any(member => member.Record.Started.Covers(job, partition));

    private void Drop(StreamId member)
    {
        _others.Remove(member, out Member? gone);
        Inherit(gone!.Record);
    }

    private sealed record Member(GroupRecord Record, bool IsLive, long HeardAtMs);
}
