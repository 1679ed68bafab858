using System.Security.Cryptography;
using Bft.Storage;
using Bft.Wire.Dialing;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Runs the mover and the audit, and tries again after a failure.</summary>
internal sealed class MoverThread(SegmentTier tier, SegmentMover mover, ILogger log, TimeProvider time)
{
    private const long TrialSegments = 1L << 32;

    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(50);
    private static readonly Backoff AfterFailure = new(FirstMs: 250, MaxMs: 4_000);
    private static readonly TimeSpan AuditInterval = TimeSpan.FromHours(1);
    private static readonly TimeSpan AuditPauseMin = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MissingPause = TimeSpan.FromSeconds(15);

    private readonly long _origin = time.GetTimestamp();
    private readonly CauseLog _failures = new(log.StoreFailing, time);
    private (long, long, TierPlan, TierManifest)? _done; // the state in which the last look found no work
    private TimeSpan _auditDue;
    private TimeSpan _auditAllowed;
    private long _damagesSeen;
    private long _stepBegun;
    private long _stepTicks;
    private volatile bool _isFailing;
    private volatile bool _isIdle;
    private volatile bool _isAuditWanted;
    private int _reloads;
    private int _checkedReloads;

    public bool IsFailing => _isFailing;

    /// <summary>Everything that can be in the store is there.</summary>
    public bool IsIdle => _isIdle;

    /// <summary>How long the last step that moved something took, or the running one if that is longer.</summary>
    public TimeSpan StepTime => TimeSpan.FromTicks(Math.Max(
        Volatile.Read(ref _stepTicks), Volatile.Read(ref _stepBegun) is > 0 and long begun ? Elapsed.Ticks - begun : 0));

    /// <summary>Has the store checked soon. An idle mover would notice a failure only at the hourly audit.</summary>
    public void CheckStore() => _isAuditWanted = true;

    /// <summary>Does so after a reload, and logs the success, which tells the operator that an old key may be revoked.</summary>
    public void CheckSecrets() => Interlocked.Increment(ref _reloads);

    public Task RunAsync(Journal journal, BatchStore store, CoreMailbox core, CancellationToken stopping) =>
        Task.Factory.StartNew(
            () => Run(journal, store, core, stopping), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private TimeSpan Elapsed => time.GetElapsedTime(_origin);

    private void Run(Journal journal, BatchStore store, CoreMailbox core, CancellationToken stopping)
    {
        using StoreWaiting waiting = StoreWaiting.Allow();
        TierAudit audit = new(tier, mover, store);
        Retry retry = new(AfterFailure, time) { When = IsPassing, OnFailed = OnFailed };
        try
        {
            for (TimeSpan pause = TimeSpan.Zero; !stopping.WaitHandle.WaitOne(pause);)
            {
                pause = retry.Run(() => Look(journal, store, core, audit), stopping) ? TimeSpan.Zero : Poll;
                if (_isFailing)
                {
                    _isFailing = false;
                    _failures.Reset();
                    log.StoreRecovered(tier.Options.Store.Location);
                }
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The stop has ended a request, or the pause after a failure.
        }
    }

    private static bool IsPassing(Exception failure) => failure is ObjectStoreException or DiskException;

    private void OnFailed(Exception failure)
    {
        _done = null;
        _isFailing = true;
        _failures.Report(failure.Message);
    }

    /// <summary>Does what is due, and returns whether there may be more to move.</summary>
    private bool Look(Journal journal, BatchStore store, CoreMailbox core, TierAudit audit)
    {
        (long, long, TierPlan, TierManifest) state = (journal.DurableSegment, tier.LocalBytes, tier.Plan, tier.Manifest);
        _isIdle = state == _done;
        _done = _isIdle || !Step() ? state : null;
        if (Volatile.Read(ref _reloads) is var reloads && reloads != _checkedReloads)
        {
            // Uploads wait meanwhile, so a backlog can grow.
            _isIdle = false;
            TryRights();
            _checkedReloads = reloads;
            _isAuditWanted = true;
            log.SecretsAccepted(tier.Options.Store.Location);
        }

        if (IsAuditDue(store))
        {
            Audit(audit, store, core);
        }

        return _done is null;
    }

    /// <summary>Reads, lists, writes and deletes once, because the operator revokes the old key afterwards.</summary>
    private void TryRights()
    {
        StoreWaiting.For(PrefixOwner.CheckAsync(tier));

        // The name is that of a segment far in the future, so that an audit deletes the object if it is left behind.
        string key = tier.Manifest.KeyOf(TrialSegments + RandomNumberGenerator.GetInt32(int.MaxValue));
        using MemoryStream content = new([0]);
        StoreWaiting.For(tier.Options.Store.ListAsync(key, null));
        StoreWaiting.For(tier.Options.Store.PutAsync(key, content, CryptographicOperations.HashData(HashAlgorithmName.MD5, [0])));
        mover.TryDelete(key);
    }

    private bool Step()
    {
        long begun = Elapsed.Ticks;
        Volatile.Write(ref _stepBegun, begun);
        try
        {
            bool hasWorked = mover.Step();
            Volatile.Write(ref _stepTicks, hasWorked ? Elapsed.Ticks - begun : _stepTicks);
            return hasWorked;
        }
        finally
        {
            Volatile.Write(ref _stepBegun, 0);
        }
    }

    /// <summary>A reader that meets damage finds one record. The audit finds the rest of a missing object.</summary>
    private bool IsAuditDue(BatchStore store) =>
        Elapsed >= _auditDue
        || (Elapsed >= _auditAllowed && (_isAuditWanted || store.Damages.Mended + store.Damages.Count != _damagesSeen));

    private void Audit(TierAudit audit, BatchStore store, CoreMailbox core)
    {
        TimeSpan begun = Elapsed;

        // Uploads wait meanwhile, so a backlog can grow.
        _isIdle = false;

        // Damage that this audit finds calls for another, which sees whether the repair is complete.
        long damages = store.Damages.Mended + store.Damages.Count;
        foreach (Scrubbed damaged in audit.Run())
        {
            core.Post(new ScrubbedInput(damaged));
        }

        (_damagesSeen, _isAuditWanted) = (damages, false);
        _auditAllowed = Elapsed + AuditPauseMin + (10 * (Elapsed - begun));

        // A missing object may come back, as when a bucket is being restored, and the peers may lack it too.
        _auditDue = tier.HasMissing ? _auditAllowed + MissingPause : Elapsed + AuditInterval;
    }
}
