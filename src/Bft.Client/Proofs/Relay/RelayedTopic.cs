using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>One of a topic's newest batches, with its position if it was read in the order.</summary>
internal sealed record RecentBatch(ReceivedBatch Batch, Placement? Placement);

/// <summary>What the feeds of one topic and one order share: the latest heads, and the newest batches. Thread-safe.</summary>
internal sealed class RelayedTopic : IAsyncDisposable
{
    private const int RecentBytesMax = 8 * 1024 * 1024;
    private const int BatchOverhead = 2048;
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    private readonly ProofRelay _relay;
    private readonly Lock _lock = new();
    private readonly Signal _arrived = new();
    private readonly Dictionary<long, RecentBatch> _recent = []; // by their numbers; bound: RecentBytesMax
    private readonly CancellationTokenSource _over = new();
    private readonly Task _following;
    private readonly SharedAnswer<HeadRound> _round;
    private readonly SharedAnswer<long> _orderEnd;
    private readonly SharedAnswer<ClusterFile> _directory;
    private long _first;
    private long _bytes;

    public RelayedTopic(ProofRelay relay, Topic name, Digest? order)
    {
        _relay = relay;
        Name = name;
        Order = order;
        _round = Share(token => new HeadCalls(relay.Client.Committees).GetRoundAsync(name, token));
        _orderEnd = Share(FindOrderEndAsync);
        _directory = Share(relay.Client.Directory.RefreshAsync);
        _following = Task.Run(FollowAsync);
    }

    public Topic Name { get; }

    /// <summary>The order in which the batches are read, or null if they are read as they come.</summary>
    public Digest? Order { get; }

    /// <summary>The relay counts them under its own lock.</summary>
    public int Readers { get; set; }

    public Task NextBatch => _arrived.Next;

    /// <inheritdoc cref="SharedAnswer{T}.GetAsync"/>
    public Task<HeadRound> GetRoundAsync(int ageMaxMs) => _round.GetAsync(ageMaxMs);

    /// <summary>Returns the position after the order's last cut.</summary>
    public Task<long> GetOrderEndAsync(int ageMaxMs) => _orderEnd.GetAsync(ageMaxMs);

    public Task RefreshDirectoryAsync(int ageMaxMs) => _directory.GetAsync(ageMaxMs);

    /// <summary>Returns the oldest batch that is kept from a number on, and moves that number past it.</summary>
    public RecentBatch? TryTake(ref long number)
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
        await Task.WhenAll(_following, _round.Ended, _orderEnd.Ended, _directory.Ended)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _over.Dispose();
    }

    private SharedAnswer<T> Share<T>(Func<CancellationToken, Task<T>> ask) => new(_relay.Client.Time, async () =>
    {
        await _relay.HeadRequests.WaitAsync(_over.Token).ConfigureAwait(false);
        try
        {
            return await ask(_over.Token).ConfigureAwait(false);
        }
        finally
        {
            _relay.HeadRequests.Release();
        }
    });

    private async Task<long> FindOrderEndAsync(CancellationToken cancellationToken)
    {
        OrderGenesis order = await OrderHost.FindAsync(_relay.Client, Name, cancellationToken).ConfigureAwait(false);
        OrderHost host = new(_relay.Client, order, SubscriptionOptions.Default, cancellationToken);
        CutReader cuts = new(host, host.Chain);
        await using (cuts.ConfigureAwait(false))
        {
            await cuts.OpenAsync(null).ConfigureAwait(false);
            return cuts.Cuts.End;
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
        SubscriptionOptions options = new() { From = StartFrom.Latest, Ordered = Order is not null, IgnoreOrder = Order is null };
        await foreach (DeliveredBatch batch in _relay.Client.ReadAsync(Name, options, _over.Token).Batches().ConfigureAwait(false))
        {
            if (batch.Placement?.Chain.Genesis.Id != Order)
            {
                return;
            }

            Add(new RecentBatch(CopyOf(batch), batch.Placement));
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

    /// <summary>Each batch may have a cut of its own.</summary>
    private static long CostOf(RecentBatch recent) => recent.Batch.Batch.Body.Length + BatchOverhead
        + (recent.Placement is { HasProof: true } placement ? placement.Cut.Length : 0);

    private void Add(RecentBatch batch)
    {
        lock (_lock)
        {
            _recent.Add(_first + _recent.Count, batch);
            _bytes += CostOf(batch);
            while (_bytes > RecentBytesMax)
            {
                _bytes -= CostOf(_recent[_first]);
                _recent.Remove(_first++);
            }
        }
    }
}
