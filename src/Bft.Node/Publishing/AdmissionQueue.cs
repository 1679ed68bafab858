using System.Collections.Concurrent;
using System.Diagnostics;
using Bft.Configuration;
using Bft.Crypto;

namespace Bft.Node;

/// <summary>The one door to what publishers share (verification, core, journal): an identity gets its share of it, over all its calls. Thread-safe.</summary>
/// <remarks>
/// What is admitted and not yet durable is a short queue that everybody waits behind, so its bound is small; all else waits here in fair order, a few frames per call, and behind that in the transport's
/// windows, which push back to whoever fills them. Weights and rates are those of cluster.yaml as it was read last.
/// </remarks>
/// <param name="cluster">As it was read last.</param>
/// <param name="bound">Of what is admitted and not yet durable.</param>
internal sealed class AdmissionQueue(Func<ClusterFile> cluster, AdmissionBound bound)
{
    /// <summary>How unevenly a publisher may send and still get its share: seconds of a hundredth of a witness. Unit: bytes, or what messages count for.</summary>
    private const long UnevenMax = 1024 * 1024;

    /// <summary>What a call may have waiting beside its largest frame when it asks for another: turns end several at a time, when a commit is durable, and only who waits then has one of the next. Unit: bytes.</summary>
    private const long AskedAheadMax = 256 * 1024;

    /// <summary>Of all calls together. Each may have its first frame all the same, and each identity its part of this: whoever fills it takes no other its turns. Unit: bytes.</summary>
    private const long AllAskedAheadMax = 32L * 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly FairOrder<Admission> _order = new() { BytesMax = 0, AheadMax = UnevenMax, BehindMax = UnevenMax };
    private readonly ConcurrentDictionary<PublicKey, ClientQuota> _quotas = new(); // bound: keys that cluster.yaml names
    private RateLimiter _messages;
    private RateLimiter _bytes;
    private bool _isPaused;

    /// <summary>Asks for a turn, when the publisher's own rates allow it.</summary>
    /// <param name="publisher">Who sent the frame.</param>
    /// <param name="cost">Of the frame.</param>
    /// <param name="after">What the call asked for before: these turns come in their order. Null for the first.</param>
    /// <param name="cancellationToken">The call is over.</param>
    public async ValueTask<Admission> AskAsync(PublicKey publisher, PublishCost cost, Admission? after, CancellationToken cancellationToken)
    {
        ClusterFile now = cluster();
        ClientEntry? client = now.ClientOf(publisher);
        ClientQuota quota = _quotas.GetOrAdd(publisher, static _ => new ClientQuota());
        bool isSeldom = await quota.PayAsync(cost, client, cancellationToken);
        Admission admission = new(this, quota, cost);
        lock (_lock)
        {
            bound.OnAsked(publisher, NowMicroseconds());
            admission.Turn = _order.Ask(publisher, client?.Weight ?? 1, cost.By(now.Sharing.By, isSeldom), cost.Bytes, admission, after?.Turn);
            Admit();
        }

        return admission;
    }

    /// <summary>Whether a call that has so much waiting may ask for more: an own turn is to be there when one that others share ends, and waiting frames are memory.</summary>
    /// <param name="publisher">Whose call.</param>
    /// <param name="besideLargest">Of the call, without its largest frame: one of 2 MiB takes longer to come than a turn takes, and who has none there meanwhile loses what its weight gives it. Unit: bytes.</param>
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

    private static long NowMicroseconds() => (long)Stopwatch.GetElapsedTime(0).TotalMicroseconds;

    private void Admit()
    {
        SharingPolicy all = cluster().Sharing;
        long now = NowMicroseconds();
        while (true)
        {
            long wait = Math.Max(_messages.Wait(now), _bytes.Wait(now));

            // A small turn that is next does not wait for what a large one before it took of the rate: 64 KiB of 5 MB/s are 13 ms. It adds to what is to be paid, and beyond this it waits, too.
            wait -= _order.First is { IsSmall: true } ? RateLimiter.BurstMicroseconds : 0;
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
        _ = Task.Delay(TimeSpan.FromMicroseconds(microseconds)).ContinueWith(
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
        admission.ClientQuota.Charge(bytes, now.ClientOf(admission.Turn!.Party));
        lock (_lock)
        {
            _bytes.Take(bytes, now.Sharing.BytesPerSecond, NowMicroseconds());
        }
    }

    private void End(Admission admission)
    {
        lock (_lock)
        {
            _order.End(admission.Turn!);
            Admit();
        }
    }

    /// <summary>A turn, asked for or given. To be disposed when the frame, and what came of it, is dealt with, or nobody wants it any more.</summary>
    internal sealed class Admission(AdmissionQueue admissions, ClientQuota quota, PublishCost cost) : IDisposable
    {
        private readonly TaskCompletionSource _given = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private int _isOver;

        /// <summary>Ends when the turn is given.</summary>
        public Task Given => _given.Task;

        internal FairOrder<Admission>.Turn? Turn { get; set; }

        internal PublishCost Cost { get; } = cost;

        internal ClientQuota ClientQuota => quota;

        internal void Give() => _given.TrySetResult();

        /// <summary>Charges for the answer, before the turn ends. Unit: bytes.</summary>
        public void OnAnswered(long bytes) => admissions.Charge(this, bytes);

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _isOver, 1) == 0)
            {
                admissions.End(this);
            }
        }
    }

    /// <summary>An identity, what it may send, and how often it does.</summary>
#pragma warning disable CA1001 // A semaphore whose wait handle nobody asks for holds nothing.
    internal sealed class ClientQuota
#pragma warning restore CA1001
    {
        /// <summary>Batches a second that count by their bytes alone: someone who sends one for each message, and a few hundred bytes in it, takes some hundredths of a processor.</summary>
        private const int SeldomPerSecond = 200;

        private readonly Lock _lock = new();
        private readonly SemaphoreSlim _line = new(1); // its calls pay in turn
        private RateLimiter _messages;
        private RateLimiter _bytes;
        private RateLimiter _batches;

        private TimeSpan Debt
        {
            get
            {
                lock (_lock)
                {
                    long now = NowMicroseconds();
                    return TimeSpan.FromMicroseconds(Math.Max(_messages.Wait(now), _bytes.Wait(now)));
                }
            }
        }

        /// <summary>Waits until what the identity sent before is paid for. So a batch of any size passes, and nothing is charged that did not.</summary>
        /// <returns>Whether it sends few batches.</returns>
        public async ValueTask<bool> PayAsync(PublishCost cost, ClientEntry? client, CancellationToken cancellationToken)
        {
            if (client is { MessagesPerSecond: null, BytesPerSecond: null } or null)
            {
                return Take(cost, client);
            }

            await _line.WaitAsync(cancellationToken);
            try
            {
                if (Debt is { Ticks: > 0 } debt)
                {
                    await Task.Delay(debt, cancellationToken);
                }

                return Take(cost, client);
            }
            finally
            {
                _line.Release();
            }
        }

        /// <summary>Takes so much more: what is sent next waits for it.</summary>
        public void Charge(long bytes, ClientEntry? client)
        {
            lock (_lock)
            {
                _bytes.Take(bytes, client?.BytesPerSecond, NowMicroseconds());
            }
        }

        private bool Take(PublishCost cost, ClientEntry? client)
        {
            lock (_lock)
            {
                long now = NowMicroseconds();
                _messages.Take(cost.Messages, client?.MessagesPerSecond, now);
                _bytes.Take(cost.Bytes - cost.Answer, client?.BytesPerSecond, now);
                bool isSeldom = _batches.Wait(now) == 0;
                if (isSeldom)
                {
                    _batches.Take(1, SeldomPerSecond, now);
                }

                return isSeldom;
            }
        }
    }
}
