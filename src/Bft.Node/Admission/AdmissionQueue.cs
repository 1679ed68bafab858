using System.Collections.Concurrent;
using Bft.Configuration;
using Bft.Crypto;

namespace Bft.Node;

/// <summary>
/// Admits publishers' frames to verification, the core and the journal, so that each key gets its fair share over all
/// its calls. Thread-safe.
/// </summary>
/// <remarks>
/// Every publisher waits behind what is admitted but not yet durable, so that amount is kept small. Other frames wait
/// here in fair order, a few per call. Behind them, HTTP/2 flow control slows down the sender. Weights and rates come
/// from the latest cluster.yaml.
/// </remarks>
/// <param name="cluster">As it was read last.</param>
/// <param name="bound">Of what is admitted and not yet durable.</param>
/// <param name="time">The clock.</param>
internal sealed class AdmissionQueue(Func<ClusterFile> cluster, AdmissionBound bound, TimeProvider time)
{
    /// <summary>How unevenly a publisher may send and still get its share: seconds of a hundredth of a witness. Unit: bytes, or what messages count for.</summary>
    private const long UnevenMax = 1024 * 1024;

    /// <summary>
    /// The bytes that a call may have waiting, apart from its largest frame, when it reads another frame. A durable
    /// commit releases several admissions at once, and only frames that are already waiting can take them.
    /// </summary>
    private const long AskedAheadMax = 256 * 1024;

    /// <summary>
    /// The bytes that all calls together may have waiting. Each call may still queue one frame, and each key its equal
    /// part, so a key that fills the queue cannot keep others out.
    /// </summary>
    private const long AllAskedAheadMax = 32L * 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly FairOrder<Admission> _order = new() { BytesMax = 0, TurnsMin = bound.Batches, AheadMax = UnevenMax, BehindMax = UnevenMax };
    private readonly ConcurrentDictionary<PublicKey, ClientQuota> _quotas = new(); // bound: the keys that have been clients in this run
    private readonly ConcurrentDictionary<string, OrganisationQuota> _organisations = new(StringComparer.Ordinal); // bound: cluster.yaml
    private RateLimiter _messages;
    private RateLimiter _bytes;
    private bool _isPaused;

    public NodeInstruments? Instruments { get; init; }

    /// <summary>Null if tiering is off.</summary>
    public DiskThrottle? Throttle { get; init; }

    /// <summary>The frames that wait for admission.</summary>
    public int WaitingCount
    {
        get
        {
            lock (_lock)
            {
                return _order.WaitingCount;
            }
        }
    }

    /// <summary>Waits until the publisher's own rate limits allow the frame, then queues it for admission.</summary>
    /// <param name="publisher">Who sent the frame.</param>
    /// <param name="cost">Of the frame.</param>
    /// <param name="after">The call's previous admission, which is granted before this one. Null for the first.</param>
    /// <param name="cancellationToken">The call is over.</param>
    public async ValueTask<Admission> AskAsync(PublicKey publisher, PublishCost cost, Admission? after, CancellationToken cancellationToken)
    {
        ClusterFile now = cluster();
        ClientEntry? client = now.ClientOf(publisher);
        ClientQuota quota = _quotas.GetOrAdd(publisher, static (_, clock) => new ClientQuota(clock), time);

        // An admin's changes do not wait behind the clients that it may be about to remove.
        Organisation? organisation = cost.IsOrdinaryBatch || now.Directory.ManagedBy(publisher) is null
            ? now.Directory.Ownership.Named(client?.Organisation)
            : null;
        OrganisationQuota? shared = organisation is null
            ? null
            : _organisations.GetOrAdd(organisation.Name, static (_, clock) => new OrganisationQuota(clock), time);

        // A frame may wait for a long time, and must not keep an old directory in memory meanwhile.
        int organisations = now.Directory.Organisations.Count;
        ShareBy unit = now.Sharing.By;
        bool isSeldom = await quota.PayAsync(cost, client, cancellationToken);
        if (shared is not null)
        {
            isSeldom &= await shared.PayAsync(cost, organisation!, cancellationToken) || organisations == 1;
        }

        int? together = organisation?.Weight ?? (shared is not null && organisations > 1 ? 1 : null);
        Admission admission = new(this, quota, cost) { Shared = together is null ? null : shared };
        lock (_lock)
        {
            bound.OnAsked(publisher, RateLimiter.NowMicroseconds(time));
            int weight = client?.Weight ?? 1;
            long charged = cost.By(unit, isSeldom) * (admission.Shared?.Enter(publisher, weight) ?? 1);
            admission.Permit = _order.Ask(publisher, weight * (together ?? 1), charged, cost.Bytes, admission, after?.Permit);
            Admit();
        }

        return admission;
    }

    /// <summary>
    /// Whether a call may read and queue another frame. A call needs a frame waiting whenever capacity becomes free,
    /// but waiting frames use memory.
    /// </summary>
    /// <param name="publisher">Whose call.</param>
    /// <param name="besideLargest">
    /// The call's waiting bytes without its largest frame. A 2 MiB frame takes longer to arrive than to process, and a
    /// call with nothing queued meanwhile would lose its weighted share.
    /// </param>
    public bool MayAskAhead(PublicKey publisher, long besideLargest)
    {
        if (besideLargest >= AskedAheadMax)
        {
            return false;
        }

        lock (_lock)
        {
            return _order.WaitingBytes < AllAskedAheadMax || _order.IsBelowItsPart(publisher, AllAskedAheadMax);
        }
    }

    /// <summary>Whether a rate limit, the disk or other frames could make this publisher's next batch wait.</summary>
    public bool MayDelay(PublicKey publisher)
    {
        ClusterFile now = cluster();
        ClientEntry? client = now.ClientOf(publisher);
        return ClientQuota.HasRateLimit(client)
            || now.Directory.Ownership.Named(client?.Organisation) is { MessagesPerSecond: not null } or { BytesPerSecond: not null }
            || now.Sharing is { MessagesPerSecond: not null } or { BytesPerSecond: not null }
            || Throttle is { IsOpen: false } || WaitingCount > 0;
    }

    private void Admit()
    {
        SharingPolicy all = cluster().Sharing;
        long now = RateLimiter.NowMicroseconds(time);
        while (true)
        {
            long wait = Math.Max(_messages.Wait(now), _bytes.Wait(now));

            // A small frame at the head does not wait for the rate that a large one before it used: 64 KiB at 5 MB/s
            // take 13 ms. It is still charged, and it waits too once the debt exceeds the burst.
            wait -= _order.First is { IsSmall: true } ? RateLimiter.BurstMicroseconds : 0;
            wait = Throttle is { IsOpen: false } ? Math.Max(wait, (long)DiskThrottle.Pause.TotalMicroseconds) : wait;
            if (wait > 0)
            {
                Pause(wait);
                return;
            }

            _order.BytesMax = bound.BytesAt(now);
            if (_order.Next() is not { Item: var next })
            {
                return;
            }

            _messages.Take(next.Cost.Messages, all.MessagesPerSecond, now);
            _bytes.Take(next.Cost.Bytes - next.Cost.Answer, all.BytesPerSecond, now);
            Throttle?.Take(next.Cost.Bytes - next.Cost.Answer);
            Instruments?.OnWaited(Stage.Admission, next.AskedAt);
            next.Give();
        }
    }

    /// <summary>The rate of all together is spent: whoever is next then goes on.</summary>
    private void Pause(long microseconds)
    {
        if (_isPaused || _order.WaitingCount == 0)
        {
            return;
        }

        _isPaused = true;
        _ = Task.Delay(TimeSpan.FromMicroseconds(microseconds), time).ContinueWith(
            _ =>
            {
                lock (_lock)
                {
                    _isPaused = false;
                    Admit();
                }
            },
            TaskScheduler.Default);
    }

    private void Charge(Admission admission, long bytes)
    {
        ClusterFile now = cluster();
        admission.ClientQuota.Charge(admission.Cost, bytes, now.ClientOf(admission.Permit!.Party));
        lock (_lock)
        {
            _bytes.Take(bytes, now.Sharing.BytesPerSecond, RateLimiter.NowMicroseconds(time));
        }
    }

    private void End(Admission admission)
    {
        lock (_lock)
        {
            _order.End(admission.Permit!);
            admission.Shared?.Leave(admission.Permit!.Party);
            Admit();
        }
    }

    /// <summary>
    /// One frame's place in the queue and, once granted, its permit. Dispose it when the frame has been processed or is
    /// no longer wanted.
    /// </summary>
    internal sealed class Admission(AdmissionQueue admissions, ClientQuota quota, PublishCost cost) : IDisposable
    {
        private readonly TaskCompletionSource _given = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private int _isOver;

        /// <summary>Completes when the frame is admitted.</summary>
        public Task Given => _given.Task;

        internal FairOrder<Admission>.Permit? Permit { get; set; }

        internal long AskedAt { get; } = NodeInstruments.Now;

        internal PublishCost Cost { get; } = cost;

        internal ClientQuota ClientQuota => quota;

        internal OrganisationQuota? Shared { get; init; }

        internal void Give() => _given.TrySetResult();

        /// <summary>Charges for the reply. Call it before disposing. Unit: bytes.</summary>
        public void OnAnswered(long bytes) => admissions.Charge(this, bytes);

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _isOver, 1) == 0)
            {
                admissions.End(this);
            }
        }
    }
}
