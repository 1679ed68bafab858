using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>
/// Follows the gateway's own topic, to learn whether this process is still the newest with its key. Thread-safe.
/// </summary>
/// <remarks>
/// A run relies on a record or confirms a message only if it has read that back within <see cref="LeaseMs"/> of a search
/// that found no newer claim. A newer run waits longer than that after its claim, and so finds all that a client was told of.
/// </remarks>
internal sealed class RunLease(Hub hub, Topic topic, StateReader reader)
{
    private const int LeaseMs = 2000;
    private static readonly TimeSpan TakeOverWait = TimeSpan.FromMilliseconds(LeaseMs + 1000);
    private static readonly TimeSpan ReadBackTimeout = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly Signal _changed = new();
    private readonly Signal _searchWanted = new();
    private readonly Cursor _position = new(topic);
    private readonly Dictionary<RunId, bool> _hasStopped = []; // bound: the runs since the last that wrote a state
    private readonly TaskCompletionSource _superseded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private RunId _newest;
    private RunId _writer;
    private long _readBack = -1;
    private Moment? _searchedAt; // when the last search began
    private Moment? _leasedAt; // when the last one began that has found no newer claim
    private int _isPurged;

    public RunId Run { get; private set; }

    /// <summary>Completes when a newer run has claimed the topic.</summary>
    public Task Superseded => _superseded.Task;

    /// <summary>Tells once that a purge may have deleted the records so far.</summary>
    public bool TakePurge() => Interlocked.Exchange(ref _isPurged, 0) == 1;

    /// <summary>Chooses an id above that of every run so far.</summary>
    public async Task BeginAsync(CancellationToken cancellationToken)
    {
        Cursor end = await hub.Client.GetHeadAsync(topic, cancellationToken);
        await reader.ReadAsync(new() { StartAt = StateReader.Before(end, _ => 1), Until = end }, OnBatch, cancellationToken);
        lock (_lock)
        {
            _position.Raise(end);

            // The clock keeps the order when a purge has deleted the earlier runs' records.
            Run = new(Math.Max(_newest.Counter + 1, hub.Time.WallMs), Random.Shared.NextInt64());
        }
    }

    public Task FollowAsync(CancellationToken cancellationToken) => reader.ReadAsync(
        new() { StartAt = Position(), OnPurged = _ => Volatile.Write(ref _isPurged, 1) }, OnBatch, cancellationToken);

    /// <summary>Waits until the older runs have stopped, or can no longer rely on what they write.</summary>
    public async Task WaitForOlderAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(TakeOverWait);
        await _changed.WaitUntilAsync(_lock, () => _hasStopped.All(run => run.Value || run.Key == Run), limit.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
    }

    /// <summary>
    /// Waits until a certified record of this run has come back, so that enough witnesses will show it to a reader.
    /// </summary>
    /// <exception cref="TimeoutException">It has not, perhaps because it was purged.</exception>
    public async Task WhenReadBackAsync(long number, CancellationToken cancellationToken)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        try
        {
            await _changed.WaitUntilAsync(_lock, () => _readBack >= number, over.Token)
                .WaitAsync(ReadBackTimeout, cancellationToken);
        }
        finally
        {
            await over.CancelAsync();
        }
    }

    /// <summary>Tells whether a later run is sure to load the records that have come back so far.</summary>
    public async Task<bool> HoldsAsync(CancellationToken cancellationToken)
    {
        Moment now = Renew();
        await _changed.WaitUntilAsync(_lock, () => Covers(now) || Superseded.IsCompleted, cancellationToken);
        return !Superseded.IsCompleted;
    }

    /// <summary>Returns the present moment, which the lease will cover unless a newer run has begun.</summary>
    /// <remarks>It asks for a search halfway through the lease, so that a regular caller does not wait for one.</remarks>
    public Moment Renew()
    {
        lock (_lock)
        {
            Moment now = hub.Time.Moment;
            if (!now.IsBeforeEndOf(_searchedAt, LeaseMs / 2))
            {
                _searchWanted.Set();
            }

            return now;
        }
    }

    /// <summary>Tells whether a later run is sure to find what this one had read back at a moment.</summary>
    public bool Covers(Moment moment)
    {
        lock (_lock)
        {
            return moment.IsBeforeEndOf(_leasedAt, LeaseMs);
        }
    }

    public ValueTask WhenSearchWantedAsync(CancellationToken cancellationToken) => _searchWanted.WaitAsync(cancellationToken);

    /// <summary>Looks for a newer claim, and extends the lease if there is none. Only one loop may call this.</summary>
    public async Task SearchAsync(CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            _searchedAt = hub.Time.Moment;
        }

        Cursor end = await hub.Client.GetHeadAsync(topic, cancellationToken);
        if (Position() is var start && !start.Covers(end))
        {
            await reader.ReadAsync(new() { StartAt = start, Until = end }, OnBatch, cancellationToken);
        }

        lock (_lock)
        {
            if (!Superseded.IsCompleted)
            {
                _leasedAt = _searchedAt;
            }
        }

        _changed.Set();
    }

    /// <summary>Returns how far the topic has been read.</summary>
    public Cursor Position()
    {
        lock (_lock)
        {
            return _position.Copy();
        }
    }

    private void OnBatch(DeliveredBatch batch, List<StateRecord> records)
    {
        lock (_lock)
        {
            if (_position.PositionOf(batch.Header.Id).Next <= batch.Sequence)
            {
                _position.Set(batch.Header.Id, new CursorPosition(batch.Sequence.Following));
            }

            records.ForEach(OnRecord);
        }

        _changed.Set();
    }

    private void OnRecord(StateRecord record)
    {
        bool isEnd = record.Part == record.Parts - 1;
        _newest = record.Run > _newest ? record.Run : _newest;
        if (record.Kind != RecordKind.Claim && record.Run > _writer)
        {
            // A run writes a state only after it has waited for all older ones.
            _writer = record.Run;
            _hasStopped.Keys.Where(run => run < _writer).ToList().ForEach(run => _hasStopped.Remove(run));
        }

        if (!(record.Run < _writer))
        {
            _hasStopped[record.Run] = _hasStopped.GetValueOrDefault(record.Run) || (record.IsLast && isEnd);
        }

        _readBack = record.Run == Run && isEnd ? Math.Max(_readBack, record.Number) : _readBack;
        if (Run != default && _newest > Run)
        {
            _superseded.TrySetResult();
        }
    }
}
