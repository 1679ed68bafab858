using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Opens a publisher's first stream and each later one, and carries the uncertified batches over into it.</summary>
/// <remarks>The driver decides when. <see cref="PublisherStart"/> decides which stream the first one is.</remarks>
internal sealed class StreamOpener(
    CurrentStream stream, PublisherRecovery recovery, PublisherJournal? journal, ISigner signer, PublisherTimeouts timeouts,
    Func<ulong> random, IPublisherOutputs outputs)
{
    /// <summary>The sessions with the newest committee.</summary>
    public required PublisherSessions Sessions { get; set; }

    /// <summary>The clock, in milliseconds since 1970.</summary>
    public required long NowMs { get; set; }

    /// <summary>Whether any witness has said that the topic was purged.</summary>
    public bool IsPurgeReported { get; set; }

    /// <summary>Is called when an earlier run's batches are given up because of a purge or a restore.</summary>
    public Action? OnDropped { get; set; }

    private PublisherRole Role => stream.Role!;

    /// <summary>P7, P9: opens the first stream, once n − f witnesses have answered and no claim is open.</summary>
    public void OpenFirst((Release Release, VerifiedCertificate Tip)? claimed)
    {
        StartReason reason = recovery.Decide(NowMs, hasClaimed: claimed is var (release, _) && !recovery.IsClosed(release.Incarnation));
        switch (reason)
        {
            case StartReason.Resumed:
                Resume();
                break;
            case StartReason.Claimed:
                // A quorum of grants has made this run the stream's only writer.
                stream.Continue(NewRole(claimed!.Value.Release.Incarnation), claimed.Value.Tip, []);
                OnOpened(reason, $"Continuing the stream of an earlier run at batch {Role.Next}.");
                break;
            default:
                BeginFirst(reason);
                break;
        }

        recovery.FinishShown(Role.Header.Id);
    }

    /// <summary>B5: goes on in a new stream, once the restored witnesses have said what they have.</summary>
    public void BeginAfterRestore()
    {
        Begin(StartReason.Restored, recovery.DescribeRestore(Role.Header, stream.Covered));
        stream.RepeatInFlight(dropsEarlierRun: false);
        recovery.FinishShown(Role.Header.Id);
    }

    /// <summary>P6: what is not certified is published again in a new stream, and finished in the old one beside it.</summary>
    public void BeginAfterRefusal(RefusalReason refusal)
    {
        PublisherRole old = Role;
        foreach (VerifiedBatch batch in stream.Uncovered)
        {
            ((SharedBody)batch.BodyOwner!).Share();
        }

        recovery.Leave(old, stream.Covered);
        if (recovery.IsPurged(old.Header.Incarnation))
        {
            Begin(StartReason.Purged, PublisherStart.Describe(StartReason.Purged));
            stream.RepeatInFlight(dropsEarlierRun: TryDrop([.. stream.OfEarlierRun]));
        }
        else
        {
            Begin(StartReason.Refused, $"The witnesses refused the previous session ({refusal}).");
            stream.RepeatInFlight(dropsEarlierRun: false);
        }
    }

    private void Resume()
    {
        (StreamHeader header, RestoredStream found) = recovery.Continue();
#if PLANTED
        found = Planted.Is("sequence-reused") ? found with { Uncovered = [] } : found;
#endif
        stream.Continue(NewRole(header.Incarnation), found.Covered, found.Uncovered);
        OnOpened(StartReason.Resumed, $"Resuming from the journal at batch {Role.Next}.");
    }

    private void BeginFirst(StartReason reason)
    {
        string why = recovery.Describe(reason);
        IReadOnlyList<VerifiedBatch> earlier = recovery.TakeRepeated(reason);
        Begin(reason, why);

        // A purge that faulty witnesses hide looks like a reset of the cluster. B5: a state builds on records that may be lost.
        bool isOutdated = reason == StartReason.Purged || (reason == StartReason.ClusterReset && IsPurgeReported)
            || (reason == StartReason.Restored && recovery.IsStateTopic);
        foreach (VerifiedBatch batch in isOutdated && TryDrop(earlier) ? [] : earlier)
        {
            stream.Repeat(batch, ticket: null);
        }
    }

    /// <summary>P7: a new incarnation lies above every known one, and links to the highest certified batch.</summary>
    private void Begin(StartReason reason, string why)
    {
        (Incarnation above, Ancestor link) = recovery.Succeed();
        Incarnation incarnation = new(Math.Max(Sessions.Committee.CounterAt(NowMs), above.Counter + 1), random());
        journal?.Append(incarnation);
        stream.Begin(NewRole(incarnation, link));
        OnOpened(reason, why);
    }

    private PublisherRole NewRole(Incarnation incarnation, Ancestor link = default) =>
        new(Sessions.Committee, recovery.HeaderOf(incarnation), signer, timeouts, link);

    private void OnOpened(StartReason reason, string why)
    {
        outputs.Opened(Role.Header, reason, why);
        stream.OnConnected(Sessions.ConnectedMembers);
    }

    /// <summary>Gives up an earlier run's batches of a mailbox or group, which may have a new owner. Returns false in other topics.</summary>
    private bool TryDrop(IReadOnlyList<VerifiedBatch> earlier)
    {
        if (earlier.Count == 0 || BuiltInTopics.Split(Role.Header.Topic.Name) is not (not BuiltInTopics.Dead, _))
        {
            return false;
        }

        foreach (VerifiedBatch batch in earlier)
        {
            batch.BodyOwner?.Dispose();
        }

        OnDropped?.Invoke();
        return true;
    }
}
