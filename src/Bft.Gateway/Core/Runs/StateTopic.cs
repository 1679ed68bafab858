using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>Keeps state in the gateway's own topic, so that it survives the gateway's disk.</summary>
/// <remarks>
/// As with <see cref="StateStore"/>, each commit holds the state of one moment. One task calls the methods, in the order
/// in which they stand here.
/// </remarks>
internal sealed class StateTopic
{
    public const string Restored = "the cluster was restored from backups while the gateway ran. Start the gateway again.";

    private const int PartBytesMax = 512 * 1024;
    private const int ChangeBytesMin = 256 * 1024;

    /// <summary>
    /// A start reads all records since the last snapshot, and each costs about this many bytes beside its content.
    /// </summary>
    private const int RecordOverhead = 512;
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly Hub _hub;
    private readonly StateReader _reader;
    private readonly CancellationToken _restored;
    private long _records;
    private long _changeBytes;
    private long _snapshotAt;
    private bool _needsSnapshot = true;

    public StateTopic(Hub hub, Topic topic)
    {
        (_hub, Topic, _reader) = (hub, topic, new StateReader(hub, topic));
        _restored = hub.Client.NextRestore;
        Lease = new RunLease(hub, topic, _reader);
    }

    public Topic Topic { get; }

    public RunLease Lease { get; }

    public StateChanges Changes { get; } = new();

    /// <summary>Is set when <see cref="StateChanges.Committed"/> has risen, or the lease was extended.</summary>
    public Signal Committed { get; } = new();

    /// <summary>Completes when a newer process with the same key has taken over.</summary>
    public Task Superseded => Lease.Superseded;

    /// <summary>U2: the records before this place are replaced by a snapshot. It changes under the state's lock.</summary>
    public Cursor? BeforeSnapshot { get; private set; }

    /// <summary>Retention must hold a snapshot, as many bytes of changes, and the next snapshot, with room to spare.</summary>
    public long BytesMax => (Policy?.RetainBytes ?? (1L << 32)) / 4;

    /// <summary>A state above its limit leaves less of the retention for the changes between two snapshots.</summary>
    private long ChangeBytesMax =>
        Changes.Bytes > BytesMax ? BytesMax / 2 : Math.Max(Math.Min(ChangeBytesMin, BytesMax), Changes.Bytes);

    private TopicPolicy? Policy => _hub.Client.Cluster.PolicyFor(Topic);

    /// <summary>Finds the earlier runs. The next two methods must run from then on.</summary>
    public Task BeginAsync(CancellationToken cancellationToken) => RetryAsync(Lease.BeginAsync, cancellationToken);

    public Task FollowAsync(CancellationToken cancellationToken) => RetryAsync(Lease.FollowAsync, cancellationToken);

    public async Task KeepLeaseAsync(CancellationToken cancellationToken)
    {
        while (!Superseded.IsCompleted)
        {
            await Lease.WhenSearchWantedAsync(cancellationToken);
            await RetryAsync(Lease.SearchAsync, cancellationToken);
            Committed.Set();
        }
    }

    /// <summary>Makes an older process stop, and returns what the last one has saved.</summary>
    /// <exception cref="GatewayException">The state is damaged or deleted.</exception>
    public async Task<Dictionary<string, byte[]>> TakeOverAsync(CancellationToken cancellationToken)
    {
        Dictionary<string, byte[]> values = [];
        await RetryAsync(token => WriteAsync(new(RecordKind.Claim, false, Lease.Run, 0), [], token), cancellationToken);
        await Lease.HoldsAsync(cancellationToken);
        await Lease.WaitForOlderAsync(cancellationToken);
        await RetryAsync(async token => values = await _reader.LoadAsync(token), cancellationToken);
        return values;
    }

    /// <summary>Commits until <paramref name="stopping"/> is cancelled, and then once more.</summary>
    /// <param name="stopping">Asks for the last commit.</param>
    /// <param name="cancellationToken">Gives up the commit that is under way.</param>
    public async Task RunAsync(CancellationToken stopping, CancellationToken cancellationToken)
    {
        await using Timer timer = new(_ => Changes.Wanted.Set(), null, TimeSpan.Zero, Interval);
        for (bool isLast = false; !isLast;)
        {
            await Changes.Wanted.WaitAsync(stopping).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            isLast = stopping.IsCancellationRequested;
            await RetryAsync(token => CommitAsync(isLast, token), cancellationToken);
        }
    }

    /// <summary>Completes when every later run is sure to load all changes so far. Any task may call it, without the lock.</summary>
    public Task SaveAsync(CancellationToken cancellationToken)
    {
        long commit;
        using (_hub.State.Enter())
        {
            Changes.Request();
            commit = Changes.Requested;
        }

        return _hub.State.WaitUntilAsync(Committed, () => Changes.Committed >= commit, cancellationToken);
    }

    private async Task CommitAsync(bool isLast, CancellationToken cancellationToken)
    {
        (long number, List<KeyValuePair<string, byte[]?>> changes) = _hub.State.Locked(Changes.Take);
        _needsSnapshot |= Lease.TakePurge() || _changeBytes > ChangeBytesMax
            || _hub.Time.MonotonicMs - _snapshotAt > Policy?.RetainAge?.TotalMilliseconds / 4;
        if (_needsSnapshot || changes.Count > 0 || isLast)
        {
            // If this record fails, it may be missing, and only a snapshot can follow it.
            (bool isSnapshot, _needsSnapshot) = (_needsSnapshot, true);
            StateRecord record = new(isSnapshot ? RecordKind.Snapshot : RecordKind.Change, isLast, Lease.Run, ++_records);
            Cursor? before = isSnapshot ? Lease.Position() : BeforeSnapshot;
            long bytes = await WriteAsync(record, isSnapshot ? Changes.Values! : changes, cancellationToken);
            (_changeBytes, _snapshotAt) = isSnapshot ? (0, _hub.Time.MonotonicMs) : (_changeBytes + bytes, _snapshotAt);
            _needsSnapshot = false;
            _hub.State.Locked(() => BeforeSnapshot = before);
        }

        if (!isLast && _hub.State.Locked(() => Changes.Requested > Changes.Committed)
            && await Lease.HoldsAsync(cancellationToken))
        {
            _hub.State.Locked(() => Changes.Committed = number);
            Committed.Set();
        }
    }

    private async Task<long> WriteAsync(
        StateRecord record, IEnumerable<KeyValuePair<string, byte[]?>> values, CancellationToken cancellationToken)
    {
        (List<Task> certified, long bytes) = ([], 0);
        foreach (byte[] part in record.Encode(values, Math.Min(PartBytesMax, _hub.Client.Cluster.Limits.MessageBytesMax / 2)))
        {
            if (_restored.IsCancellationRequested)
            {
                throw new GatewayException(Restored);
            }

            Message message = new(part) { Subject = StateReader.Subject };
            certified.Add((await _hub.Publishers.EnqueueAsync(Topic, message, cancellationToken)).Certified);
            bytes += part.Length + RecordOverhead;
        }

        await Task.WhenAll(certified).WaitAsync(cancellationToken);
        await Lease.WhenReadBackAsync(record.Number, cancellationToken);
        return bytes;
    }

    private async Task RetryAsync(Func<CancellationToken, Task> work, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await work(cancellationToken);
                return;
            }
            catch (FormatException error)
            {
                throw Unusable(error);
            }
            catch (Exception error) when (error is BftException or IOException or TimeoutException)
            {
                _hub.Writer.OnFailed(error);
                _hub.Monitoring.OnStateTopicFailed(Topic, error.Message);
                await Task.Delay(RetryDelay, cancellationToken);
            }
        }
    }

    /// <summary>A start without the state would lose the queues without a word, so the operator has to ask for that.</summary>
    public GatewayException Unusable(FormatException cause) => new(
        $"the gateway cannot use its state in the topic '{Topic}'. {cause.Message} To start without exchanges and queues, "
        + $"run `bft topic purge {Topic}`, or give the gateway a key with another name.",
        cause);
}
