using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Client;

/// <summary>What a client needs to talk to one committee.</summary>
/// <param name="Cluster">The settings, with that committee.</param>
/// <param name="Session">Opens calls in its epoch.</param>
/// <param name="Connections">One for each member, in index order.</param>
/// <param name="Replaced">Fires when a later committee is known, or a witness's entry has changed.</param>
internal sealed record CommitteeView(ClusterFile Cluster, SessionOpener Session, IReadOnlyList<WitnessConnection> Connections, CancellationToken Replaced)
{
    public Committee Committee => Cluster.Committee;
}

/// <summary>E1: follows the chain of committees that witnesses show, and keeps a copy of it. Thread-safe.</summary>
internal sealed class CommitteeTracker : IDisposable
{
    private readonly BftClientOptions _options;
    private readonly ISigner _identity;
    private readonly string? _copy;
    private readonly Lock _gate = new();
    private readonly Dictionary<WitnessEntry, WitnessConnection> _connections = []; // bound: the entries in the chain and in the files loaded
#pragma warning disable CA2213 // It has no timer, and views that are still in use hold its token.
    private CancellationTokenSource _replaced = new();
    private volatile CancellationTokenSource _restored = new();
#pragma warning restore CA2213
    private volatile CommitteeView _current;
    private long _batches;
    private long _storeBytes;
    private bool _isDisposed;
    private bool _hasUsedEra; // in a view before the current one

    public CommitteeTracker(BftClientOptions options, ISigner identity)
    {
        (_options, _identity) = (options, identity);
        Committee known = options.Cluster.Committee;
        _copy = options.DataFolder is { } folder ? DataFolders.ChainOf(folder, known.Cluster) : null;
        _current = ViewOf(options.Cluster, _copy is null ? known : CommitteeFiles.LoadCopy(_copy, known));
    }

    public CommitteeView Current => _current;

    /// <inheritdoc cref="BftClient.NextRestore"/>
    public CancellationToken NextRestore => _restored.Token;

    /// <inheritdoc cref="SessionOpener.OnFull"/>
#pragma warning disable MA0046 // It is internal, and a class for its one argument would add nothing.
    public event Action<string>? Full;
#pragma warning restore MA0046

    public DirectoryFollower? Directory { get; set; }

    public TimeProvider Time => _options.Time;

    public long BytesTransferred
    {
        get
        {
            lock (_gate)
            {
                return _connections.Values.Sum(connection => connection.BytesTransferred);
            }
        }
    }

    public long BatchesTransferred => Volatile.Read(ref _batches);

    public long StoreBytesReported => Volatile.Read(ref _storeBytes);

    public void CountStoreBytes(long bytes) => Interlocked.Add(ref _storeBytes, bytes);

    public void CountBatch() => Interlocked.Increment(ref _batches);

    /// <summary>Asks the newest committee something, and asks again if its answers showed a later one.</summary>
    public async Task<T> AskAsync<T>(Func<CommitteeView, Task<T>> ask)
    {
        while (true)
        {
            CommitteeView view = Current;
            try
            {
                T answer = await ask(view).ConfigureAwait(false);
                if (Current.Session == view.Session)
                {
                    return answer;
                }
            }
            catch (TooFewAnswersException) when (Current.Session != view.Session)
            {
                // The next committee is asked.
            }
        }
    }

    /// <summary>Returns a connection to any witness, which lasts as long as the client.</summary>
    public WitnessConnection ConnectionTo(WitnessEntry witness)
    {
        lock (_gate)
        {
            // A new key changes nothing about the way to a witness.
            witness = witness with { Key = default };
            if (!_connections.TryGetValue(witness, out WitnessConnection? connection))
            {
                connection = new WitnessConnection(witness, _options.Cluster.Limits, _options.ConnectTimeout, Notify, _options.Proxy)
                {
                    Time = Time,
                };
                _connections.Add(witness, connection);
            }

            return connection;
        }
    }

    /// <summary>Applies other settings of this cluster. Returns a sentence that says why they cannot be used, or null.</summary>
    public string? TryReload(ClusterFile file)
    {
        CancellationTokenSource? replaced = null;
        lock (_gate)
        {
            Committee known = Current.Committee;
            if (file.Committee.Cluster != known.Cluster)
            {
                return $"The file describes the cluster {file.Committee.Cluster}, but this client uses {known.Cluster}.";
            }

            if (!known.TryFollow(file.Committee.Chain.Span, RememberedSignatures.Instance, out _, out _))
            {
                return $"{ClusterFile.ChainFileName} contradicts the changes of committee that this client has verified.";
            }

            // D9: once there are records, the witnesses say which organisations apply.
            ClusterFile cluster = file.With(known)
                .With(Current.Cluster.Directory.Digest == default ? file.Directory : Current.Cluster.Directory);
            if (_isDisposed || cluster.Witnesses.SequenceEqual(Current.Cluster.Witnesses))
            {
                _current = Current with { Cluster = cluster };
            }
            else
            {
                replaced = Replace(cluster, known);
            }
        }

        _ = replaced?.CancelAsync();
        Learn(file.Committee);
        return null;
    }

    public void Use(ClusterDirectory directory)
    {
        lock (_gate)
        {
            _current = Current with { Cluster = Current.Cluster.With(directory) };
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            foreach (WitnessConnection connection in _connections.Values)
            {
                connection.Dispose();
            }
        }
    }

    private CommitteeView ViewOf(ClusterFile file, Committee committee)
    {
        ClusterFile cluster = committee == file.Committee ? file : file.With(committee);
        SessionOpener session = new(committee.Cluster, _identity)
        {
            Committee = committee,
            Time = Time,
            OnLearned = Learn,
            OnFull = reason => Full?.Invoke(reason),
            OnDirectory = (witness, digest) => Directory?.OnShown(witness, digest),
        };
        return new CommitteeView(cluster, session, [.. cluster.Witnesses.Select(ConnectionTo)], _replaced.Token);
    }

    /// <summary>Makes a new view. The caller cancels the result outside the lock, which ends the calls of the old one.</summary>
    private CancellationTokenSource Replace(ClusterFile file, Committee committee)
    {
        _hasUsedEra |= Current.Session.WasOpened;
        if (_hasUsedEra && committee.EraStart > Current.Committee.EraStart)
        {
            // B5: the token is cancelled before any call can reach a restored witness. Only its callbacks run later.
            _ = _restored.CancelAsync();
            _restored = new CancellationTokenSource();
            _hasUsedEra = false;
        }

        (CancellationTokenSource replaced, _replaced) = (_replaced, new CancellationTokenSource());
        _current = ViewOf(file, committee);
        return replaced;
    }

    private void Learn(Committee newest)
    {
        CancellationTokenSource replaced;
        lock (_gate)
        {
            // Another call may have brought this change, or a different chain, meanwhile.
            if (_isDisposed || !Current.Committee.TryFollow(newest.Chain.Span, RememberedSignatures.Instance, out Committee? next, out _) || next == Current.Committee)
            {
                return;
            }

            Save(next);
            replaced = Replace(Current.Cluster, next);
        }

        Notify(new CommitteeChanged(Current.Cluster));
        _ = replaced.CancelAsync();
    }

    private void Save(Committee committee)
    {
        try
        {
            if (_copy is not null)
            {
                CommitteeFiles.SaveCopy(_copy, committee);
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The folder may be read-only, as that of a mounted key is. The witnesses show the chain again at the next start.
        }
    }

    private void Notify(ClientNotice notice) => _options.OnNotice?.Invoke(notice);
}
