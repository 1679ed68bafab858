namespace Bft.Messaging;

/// <summary>Claims jobs for this member, and lends them to idle members.</summary>
/// <remarks>
/// Only a partition's owner assigns an unclaimed job, and only a job's holder passes it on. A suspect, which is a job that
/// may have caused crashes, runs alone, so that it cannot take other jobs to the dead letters.
/// </remarks>
internal sealed class JobAssigner(QueueSettings settings, OpenJobs jobs, ProgressChanges changes, Dispatcher dispatcher, MemberClock clock)
{
    /// <summary>A handler that has just ended asks for its next job at once, so a job is lent only after this wait.</summary>
    private const long LendAfterMs = 20;

    /// <summary>What a member said about its speed is trusted for this long.</summary>
    private const long PrefetchValidMs = 1000;

    public bool HasJobsToLend => Lendable.Any();

    private int Claims => dispatcher.Claims;

    private IEnumerable<OpenJob> Lendable =>
        dispatcher.Surplus.Concat(jobs.Ready).TakeWhile(job => clock.NowMs - job.TimeMs >= LendAfterMs);

    /// <summary>Claims a job for each idle handler, and some more if jobs end quickly.</summary>
    public void Claim()
    {
        if ((jobs.Ready.Count == 0 && dispatcher.Prefetch <= jobs.Claimed.Count + jobs.Ahead.Count) || dispatcher.IsAlone)
        {
            return;
        }

        int wanted = (int)Math.Min(settings.MaxAckPending, (long)jobs.Running.Count + dispatcher.Demand + dispatcher.Prefetch);
        while (jobs.Ready.Min is { } job)
        {
            bool isNeeded = jobs.Claimed.Count < dispatcher.Demand;
            if (isNeeded && Claims >= settings.MaxAckPending && jobs.Ahead.Max is { } last)
            {
                Assign(last, holder: 0);
            }

            if (MustRunAlone(job, jobs.Run))
            {
                if (isNeeded && Claims == 0)
                {
                    Assign(job, jobs.Run);
                }

                return;
            }

            if (isNeeded ? Claims >= settings.MaxAckPending : Claims >= wanted || job.Facts.IsLarge || jobs.ClaimedBytes >= settings.ShareBytes)
            {
                return;
            }

            Assign(job, jobs.Run);
        }

        ClaimAhead(wanted);
    }

    /// <summary>Gives the jobs that wait here to members with an idle handler.</summary>
    /// <remarks>Each member begins with another peer, so that members which lend at once seldom choose the same.</remarks>
    public void Lend(IEnumerable<Peer> peers)
    {
#if PLANTED
        peers = Crypto.Planted.Is("group-never-lends") ? [] : peers;
#endif
        if (!HasJobsToLend)
        {
            return;
        }

        foreach (Peer peer in peers.OrderBy(peer => peer.Run ^ jobs.Run))
        {
            if (peer is { IsLive: true, AskedAtMs: null, State: { } state } && peer.Claims < state.Capacity)
            {
                long room = (long)state.Capacity - peer.Claims + (clock.NowMs - peer.HeardAtMs <= PrefetchValidMs ? state.Prefetch : 0);
                LendTo(peer, (int)Math.Min(room, settings.ReadyMax));
            }
        }
    }

    /// <summary>Gives up each claim that was made to follow a job which no longer runs here.</summary>
    public void ReleaseStaleClaims()
    {
        foreach (OpenJob job in jobs.Ahead.Where(job => (jobs.Assignable & job.PartitionBit) == 0
            || job.Queue!.Jobs.First!.Value.Stage is not (Stage.Claimed or Stage.Running or Stage.Dying)).ToArray())
        {
            Assign(job, holder: 0);
        }
    }

    private bool IsSuspect(OpenJob job) =>
        job.Mark.Suspicion.HasFlag(Suspicion.Crashed) && job.Mark.Count >= Math.Min(2, settings.MaxDeliver);

    private bool MustRunAlone(OpenJob job, ulong holder) => (settings.IsolatesSuspects || holder != jobs.Run) && IsSuspect(job);

    /// <summary>A suspect goes only to a member that holds nothing, and that member gets nothing else.</summary>
    private void LendTo(Peer peer, int room)
    {
        foreach (OpenJob job in Lendable.Where(job => peer.Claims == 0 || !IsSuspect(job)).Take(room).ToArray())
        {
            bool isSuspect = IsSuspect(job);
            if (isSuspect && peer.Claims > 0)
            {
                continue;
            }

            Assign(job, peer.Run);
            peer.Claims = isSuspect ? peer.State!.Capacity : peer.Claims + 1;
            if (isSuspect)
            {
                return;
            }
        }
    }

    /// <summary>Claims the successors of jobs that run here, so that one key's jobs need not wait for a record each.</summary>
    private void ClaimAhead(int wanted)
    {
        List<LinkedListNode<OpenJob>> last = [.. jobs.Running.Concat(jobs.Claimed)
            .Where(job => job.InQueue is { Previous: null, Next: not null } && (jobs.Assignable & job.PartitionBit) != 0 && job.Queue!.Taken == 1)
            .Select(job => job.InQueue!)];
        while (last.Count > 0 && Claims < wanted)
        {
            last = [.. last.Select(node => node.Next).OfType<LinkedListNode<OpenJob>>().Where(node => TryClaimAhead(node.Value))];
        }

        bool TryClaimAhead(OpenJob job)
        {
            if (job is { Stage: Stage.Blocked, Facts.IsLarge: false } && Claims < wanted && !MustRunAlone(job, jobs.Run))
            {
                job.IsAhead = true;
                Assign(job, jobs.Run);
            }

            return job.Stage == Stage.ClaimedAhead;
        }
    }

    private void Assign(OpenJob job, ulong holder)
    {
        job.RecordNumber = changes.NextRecord;
        changes.Mark(job.Id, job.Mark.HeldBy(holder, isAlone: holder != 0 && MustRunAlone(job, holder)));
    }
}
