namespace Bft.Messaging;

/// <summary>Takes back the jobs of members that are gone, and counts the claims of the others.</summary>
internal sealed class ClaimReview(TopicProgress progress, ProgressChanges changes, OpenJobs jobs, Membership members, bool isGroup)
{
    /// <summary>The jobs that were lent to this member, and that it has not read yet.</summary>
    public int OwnUnread { get; private set; }

    /// <summary>Whether another member holds a job, or has one to assign.</summary>
    public bool IsWorkElsewhere { get; private set; }

    /// <summary>The partitions in which the job of a member that is gone waits to be taken back.</summary>
    public ulong Abandoned { get; private set; }

    /// <summary>Returns the claimed jobs that this member must read before it can go on.</summary>
    /// <remarks>A new owner must first read the claimed jobs of a partition, because it does not know their keys before.</remarks>
    public List<JobId> Review()
    {
        foreach (Peer peer in members.Peers)
        {
            peer.Claims = 0;
        }

        List<JobId> awaited = [];
        (ulong owned, ulong unread) = (isGroup ? members.Owned : Partitions.All, 0);
        (OwnUnread, Abandoned, IsWorkElsewhere) = (0, 0, (jobs.ReadyPartitions & ~jobs.Assignable) != 0);
        foreach (JobId id in progress.Claimed.ToArray())
        {
            (Mark mark, OpenJob? job) = (progress.MarkOf(id)!.Value, jobs.Find(id));
            ulong partition = Partitions.Bit(mark.Partition);
            if (mark.Holder == members.Run)
            {
                OwnUnread += job is null ? 1 : 0;
            }
            else if ((isGroup ? members.HasLeftCleanly(mark.Holder) : false) is not { } isClean)
            {
                members.PeerOf(mark.Holder).Claims++;
                IsWorkElsewhere = true;
            }
            else
            {
                Abandoned |= partition & ~owned;

                // Retention may delete the record of a clean end before the owner reads it, so every member acts on that.
                if ((isClean || (owned & partition) != 0) && job?.Delivery is null)
                {
                    changes.Mark(id, TakenBack(mark, isClean));
                }

                continue;
            }

            unread |= job is null ? partition & owned & ~jobs.Assignable : 0;
            if (job is null && (mark.Holder == members.Run || (unread & partition) != 0))
            {
                awaited.Add(id);
            }
        }

        jobs.SetAssignable(owned, unread);
        return awaited;
    }

    /// <summary>A member that left cleanly has begun none of the jobs that it still holds.</summary>
    private static Mark TakenBack(Mark mark, bool isClean) =>
#if PLANTED
        Crypto.Planted.Is("group-crash-uncounted") && mark.Count > 0 ? mark.HeldBy(0) :
#endif
        isClean ? mark.HeldBy(0) : mark.Crashed();
}
