using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>What the feeds of one topic share: its latest heads, and its newest batches. Thread-safe.</summary>
internal sealed class RelayedTopic : IAsyncDisposable
{
    private const int RecentBytesMax = 8 * 1024 * 1024;
    private const int BatchOverhead = 2048;
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    private readonly ProofRelay _relay;
    private readonly Lock _lock = new();
    private readonly Signal _arrived = new();
    private readonly Dictionary<long, ReceivedBatch> _recent = []; // by their numbers; bound: RecentBytesMax
    private readonly CancellationTokenSource _over = new();
    private readonly Task _following;
    private Task<HeadRound>? _round;
    private long _askedAtMs;
    private long _first;
    private long _bytes;

    public RelayedTopic(ProofRelay relay, Topic name)
    {
        _relay = relay;
        Name = name;
        _following = Task.Run(FollowAsync);
    }

    public Topic Name { get; }

    /// <summary>The relay counts them under its own lock.</summary>
    public int Readers { get; set; }

    public Task NextBatch => _arrived.Next;

    /// <summary>Returns the heads that are on their way, or else some that were asked for at most so long ago.</summary>
    public Task<HeadRound> GetRoundAsync(int ageMaxMs)
    {
        lock (_lock)
        {
            if (_round is null || (_round.IsCompleted && _relay.Client.Time.MonotonicMs - _askedAtMs >= ageMaxMs))
            {
                _askedAtMs = _relay.Client.Time.MonotonicMs;
                _round = Task.Run(AskAsync);
            }

            return _round;
        }
    }

    /// <summary>Returns the oldest batch that is kept from a number on, and moves that number past it.</summary>
    public ReceivedBatch? TryTake(ref long number)
    {
        lock (_lock)
        {
            number = Math.Max(number, _first);
            return _recent.ContainsKey(number) ? _recent[number++] : null;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _over.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(_following, _round ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _over.Dispose();
    }

    private async Task<HeadRound> AskAsync()
    {
        await _relay.HeadRequests.WaitAsync(_over.Token).ConfigureAwait(false);
        try
        {
            return await new HeadCalls(_relay.Client.Committees).GetRoundAsync(Name, _over.Token).ConfigureAwait(false);
        }
        finally
        {
            _relay.HeadRequests.Release();
        }
    }

    /// <summary>A feed reads for itself what is missing here, and so meets and reports any failure that lasts.</summary>
    private async Task FollowAsync()
    {
        while (true)
        {
            await _relay.LiveTopics.WaitAsync(_over.Token).ConfigureAwait(false);
            await ReadAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _relay.LiveTopics.Release();
            await Task.Delay(RetryPause, _relay.Client.Time, _over.Token).ConfigureAwait(false);
        }
    }

    private async Task ReadAsync()
    {
        SubscriptionOptions options = new() { From = StartFrom.Latest, IgnoreOrder = true };
        await foreach (DeliveredBatch batch in _relay.Client.ReadAsync(Name, options, _over.Token).Batches().ConfigureAwait(false))
        {
            Add(CopyOf(batch));
            _arrived.Set();
        }
    }

    /// <summary>A pooled body can be twice as large as it needs to be, and this one is kept for long.</summary>
    private static ReceivedBatch CopyOf(DeliveredBatch delivered)
    {
        ReceivedBatch covered = delivered.Covered;
        using IDisposable? pooled = covered.Batch.BodyOwner;
        return covered with { Batch = new VerifiedBatch(covered.Batch.Statement, covered.Batch.Body.ToArray(), null) };
    }

    private void Add(ReceivedBatch batch)
    {
        lock (_lock)
        {
            _recent.Add(_first + _recent.Count, batch);
            _bytes += batch.Batch.Body.Length + BatchOverhead;
            while (_bytes > RecentBytesMax)
            {
                _bytes -= _recent[_first].Batch.Body.Length + BatchOverhead;
                _recent.Remove(_first++);
            }
        }
    }
}
