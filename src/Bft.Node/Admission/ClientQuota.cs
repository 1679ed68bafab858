using Bft.Configuration;

namespace Bft.Node;

/// <summary>Enforces one client key's limits on messages and bytes per second, and tracks how often it sends batches. Thread-safe.</summary>
/// <remarks>
/// The records of a state wait only for each other, because a gateway or leader whose records wait behind its messages looks dead. They
/// are charged to the key's other frames too, so that the limits hold for the sum.
/// </remarks>
internal sealed class ClientQuota(TimeProvider clock)
{
    /// <summary>So many batches a second count by their bytes alone. They take some hundredths of a processor.</summary>
    private const int SeldomPerSecond = 200;

    private readonly Lock _lock = new();
    private readonly Account _all = new();
    private readonly Account _state = new();
    private RateLimiter _batches;

    public static bool HasRateLimit(ClientEntry? client) => client is { MessagesPerSecond: not null } or { BytesPerSecond: not null };

    /// <summary>Waits until what the key sent before is paid for. So a batch of any size passes, and nothing is charged that did not.</summary>
    /// <returns>Whether it sends few batches.</returns>
    public async ValueTask<bool> PayAsync(PublishCost cost, ClientEntry? client, CancellationToken cancellationToken)
    {
        if (cost.IsOnCredit || !HasRateLimit(client))
        {
            return Take(cost, client);
        }

        Account account = cost.IsState ? _state : _all;
        await account.Waiters.WaitAsync(cancellationToken);
        try
        {
            if (DebtOf(account) is { Ticks: > 0 } debt)
            {
                await Task.Delay(debt, clock, cancellationToken);
            }

            return Take(cost, client);
        }
        finally
        {
            account.Waiters.Release();
        }
    }

    /// <summary>Charges the bytes of a frame's answer. What is sent next waits for them.</summary>
    public void Charge(PublishCost frame, long bytes, ClientEntry? client)
    {
        lock (_lock)
        {
            Charge(frame.IsState, messages: 0, bytes, client, RateLimiter.NowMicroseconds(clock));
        }
    }

    private TimeSpan DebtOf(Account account)
    {
        lock (_lock)
        {
            return TimeSpan.FromMicroseconds(account.Wait(RateLimiter.NowMicroseconds(clock)));
        }
    }

    private bool Take(PublishCost cost, ClientEntry? client)
    {
        lock (_lock)
        {
            long now = RateLimiter.NowMicroseconds(clock);
            Charge(cost.IsState, cost.Messages, cost.Bytes - cost.Answer, client, now);
            bool isSeldom = _batches.Wait(now) == 0;
            if (isSeldom)
            {
                _batches.Take(1, SeldomPerSecond, now);
            }

            return isSeldom;
        }
    }

    private void Charge(bool isState, long messages, long bytes, ClientEntry? client, long now)
    {
        _all.Take(messages, bytes, client, now);
        if (isState)
        {
            _state.Take(messages, bytes, client, now);
        }
    }

#pragma warning disable CA1001 // A semaphore whose wait handle nobody asks for holds nothing.
    private sealed class Account
#pragma warning restore CA1001
    {
        private RateLimiter _messages;
        private RateLimiter _bytes;

        /// <summary>The key's calls are charged one at a time.</summary>
        public SemaphoreSlim Waiters { get; } = new(1);

        public long Wait(long now) => Math.Max(_messages.Wait(now), _bytes.Wait(now));

        public void Take(long messages, long bytes, ClientEntry? client, long now)
        {
            _messages.Take(messages, client?.MessagesPerSecond, now);
            _bytes.Take(bytes, client?.BytesPerSecond, now);
        }
    }
}
