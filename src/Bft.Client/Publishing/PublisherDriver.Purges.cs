using Bft.Configuration;
using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;

namespace Bft.Client;

// What a purge of its topic or a restore of the cluster means to a publisher. Rules X5 and B5.
internal sealed partial class PublisherDriver
{
    private const int IdleTicks = 25;

    private PurgeReports _purges = new();
    private PurgeReports _closings = new();
    private long? _certifiedAt;
    private bool _isPurgeClaimed;

    /// <summary>Is called when an earlier run's batches are given up because of a purge or a restore.</summary>
    public Action? OnDropped { get; init; }

    /// <summary>Tells whether the cluster has a directory.</summary>
    public Func<bool>? MayBePurged { get; set; }

    /// <summary>After a crash and a purge, a batch without its certificate would be published again.</summary>
    private bool MustSaveCertificates => _ticks - _certifiedAt >= IdleTicks && MayBePurged?.Invoke() == true;

    /// <summary>The current stream, unless a restore has closed it. Nothing of a closed one is sent, because it may be lost.</summary>
    private PublisherRole? OpenRole => _role is { } role && !_committee.HasClosed(role.Header.Incarnation) ? role : null;

    private bool LosesState(IReadOnlyList<VerifiedBatch> earlier) =>
        _recovery.IsStateTopic && earlier is [var first, ..] && _committee.HasClosed(first.Statement.Statement.Header.Incarnation);

    /// <summary>B5: goes on in a new stream once the restored witnesses have said what they have.</summary>
    private void LeaveClosedStream()
    {
        if (_role is null || OpenRole is not null || !_recovery.IsAnswered)
        {
            return;
        }

        Perform();
        if (_recovery.IsStateTopic)
        {
            EndWith(new PublishRefusedException(RefusalReason.Retired, _topic, "the cluster was restored from backups. Start this program again."));
        }

        if (IsEnded)
        {
            return;
        }

        _callForNew = null;
        Begin(_recovery.DescribeRestore(_role.Header, _covered));
        foreach ((VerifiedBatch batch, object? ticket) in _inFlight.ToArray())
        {
            PublishAgain(batch, ticket);
            _inFlight.Dequeue();
        }

        _recovery.FinishShown(Role.Header.Id);
    }

    private void OnPurge(WitnessIndex witness, PurgeReply told)
    {
        _purges.Set(witness, told.Counter);
        _closings.Set(witness, Math.Max(_closings.Of(witness), Math.Max(told.Counter, told.Closed)));
        _isPurgeClaimed |= told.Counter > 0;
        ulong closed = _closings.BelievedBy(_committee);
        ulong purged = _purges.BelievedBy(_committee);
        if (IsEnded || closed == 0)
        {
            return;
        }

        _recovery.OnClosed(closed, purged);
        if (_role is { } role && _recovery.IsClosed(role.Header.Incarnation))
        {
            // Unlike after "full", a new incarnation is sure to help, so it does not wait for a timeout.
            _callForNew = RefusalReason.Retired;
            _backoff.EndWait();
            BeginAgain();
            _recovery.OnClosed(closed, purged);
        }
    }

    /// <summary>
    /// Gives up an earlier run's batches of a purged mailbox or group, which may have a new owner by now. Returns false
    /// in other topics, where they are published again.
    /// </summary>
    private bool TryDrop(IReadOnlyList<VerifiedBatch> earlier)
    {
        if (earlier.Count == 0 || BuiltInTopics.Split(_topic.Name) is not (not BuiltInTopics.Dead, _))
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
