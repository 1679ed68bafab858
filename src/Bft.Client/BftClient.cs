using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>A cluster as one client sees it. Thread-safe; keep one per process and identity.</summary>
/// <remarks>
/// At each witness a publisher holds one session and a subscription one or two; a witness allows 128 per identity unless it is configured otherwise. Each witness is spoken to over two connections, which are dialled with the first call
/// and again whenever they break: one for receiving, and one for publishing that all clients of the process share, whatever their identity.
/// </remarks>
public sealed class BftClient : IAsyncDisposable
{
    private readonly BftClientOptions _options;
    private readonly Ed25519Signer? _ownKey;
    private readonly Session _session;
    private readonly WitnessConnection[] _connections;
    private readonly Lock _gate = new();
    private readonly HashSet<IAsyncDisposable> _open = []; // what this client's owner opened and did not dispose
#pragma warning disable CA2213 // It has no timer, and a second disposal cancels it again.
    private readonly CancellationTokenSource _disposed = new();
#pragma warning restore CA2213
    private bool _isDisposed;

    private BftClient(BftClientOptions options)
    {
        _options = options;
        _ownKey = options.LoadKey();
        ISigner identity = options.Identity ?? _ownKey!;
        _session = new Session(options.Cluster.Committee.Cluster, identity);
        _connections = [.. options.Cluster.Witnesses.Select(witness => new WitnessConnection(witness, options.Cluster.Limits, options.ConnectTimeout, Notify))];
    }

    public PublicKey Identity => _session.Client;

    public ClusterFile Cluster => _options.Cluster;

    private Committee Committee => _options.Cluster.Committee;

    /// <summary>Makes a client. Dials nothing yet: witnesses that cannot be reached are a matter of the calls.</summary>
    /// <exception cref="ArgumentException">An option is illegal.</exception>
    /// <exception cref="Bft.Storage.KeyFileException">The key file is missing, open to others, or malformed.</exception>
    /// <exception cref="CryptoLibraryException">libsodium is missing, or its verdicts are not those this project rests on.</exception>
    public static BftClient Connect(BftClientOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        ThrowIfIllegal(options.WhyIllegal(), nameof(options));
        Ed25519.EnsureStrict();
        return new BftClient(options);
    }

    /// <summary>Opens a publisher: goes on with the journal's incarnation, or begins a new one.</summary>
    /// <exception cref="ObjectDisposedException">The client was disposed.</exception>
    /// <exception cref="PublishRefusedException">This client's cluster.yaml does not let it publish there.</exception>
    /// <exception cref="Bft.Storage.DiskException">The journal's folder cannot be used.</exception>
    public Task<Publisher> OpenPublisherAsync(Topic topic, PublisherOptions? options = null, CancellationToken cancellationToken = default)
    {
        PublisherOptions chosen = options ?? PublisherOptions.Default;
        ThrowIfIllegal(chosen.WhyIllegal(), nameof(options));
        if (!Cluster.MayPublish(topic, Identity))
        {
            throw PublishRefusedException.Of(Cluster.HasPolicyFor(topic) ? RefusalReason.NotAllowed : RefusalReason.UnknownTopic, topic);
        }

        // The journal is read and checked on another thread.
        return Task.Run(() => OpenAsync(topic, chosen), cancellationToken);
    }

    /// <summary>Subscribes to a topic. Returns at once, except that "from latest" needs the tips of n − f witnesses first.</summary>
    /// <remarks>Where no witness can be reached nothing comes, and it goes on dialling: <see cref="BftClientOptions.OnNotice"/> says so.</remarks>
    /// <exception cref="ObjectDisposedException">The client was disposed.</exception>
    /// <exception cref="SubscriptionException">This client may not read there, or its cursor is in use.</exception>
    /// <exception cref="Bft.Storage.DiskException">The cursor's folder cannot be used.</exception>
    public async Task<Subscription> SubscribeAsync(Topic topic, SubscriptionOptions? options = null, CancellationToken cancellationToken = default)
    {
        SubscriptionOptions chosen = options ?? SubscriptionOptions.Default;
        ThrowIfIllegal(chosen.WhyIllegal(), nameof(options));
        if (!Cluster.MayRead(topic, Identity))
        {
            throw new SubscriptionRefusedException(topic, Cluster.HasPolicyFor(topic)
                ? "cluster.yaml does not let this key read. Add it under topics in every witness's cluster.yaml."
                : "cluster.yaml has no policy for it. Add one under topics in every witness's cluster.yaml.");
        }

        ObjectDisposedException.ThrowIf(_isDisposed, this);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _disposed.Token);
        CursorFile? cursor = chosen.CursorName is { } name ? await Task.Run(() => OpenCursor(topic, name), cancellationToken).ConfigureAwait(false) : null;
        Subscription opened;
        try
        {
            opened = await SubscriptionFactory.SubscribeAsync(_connections, _session, Committee, topic, chosen, cursor, Notify, Forget, either.Token).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            cursor?.Dispose();
            cancellationToken.ThrowIfCancellationRequested();
            ObjectDisposedException.ThrowIf(failure is OperationCanceledException, this);
            throw;
        }

        return await KeepAsync(opened).ConfigureAwait(false);
    }

    /// <summary>Asks every witness how it is, at once.</summary>
    /// <returns>In the order of their index.</returns>
    public Task<WitnessHealth[]> GetStatusAsync(CancellationToken cancellationToken = default) =>
        Task.WhenAll(_connections.Select(connection => WitnessHealth.AskAsync(connection, _session, cancellationToken)));

    /// <summary>Asks every witness for the evidence that it holds (W10), at once.</summary>
    /// <returns>In the order of their index.</returns>
    public Task<WitnessEvidence[]> GetEvidenceAsync(CancellationToken cancellationToken = default) =>
        Task.WhenAll(_connections.Select(connection => WitnessEvidence.AskAsync(connection, _session, Cluster, cancellationToken)));

    /// <summary>One publisher's part of the memory, by this client's weight.</summary>
    internal MemoryShare JoinMemory() => _options.PublishMemory.Join(_options.Cluster.ClientOf(Identity)?.Weight ?? 1);

    /// <summary>Disposes what was opened and not disposed, then the connections.</summary>
    public async ValueTask DisposeAsync()
    {
        IAsyncDisposable[] open;
        lock (_gate)
        {
            _isDisposed = true;
            open = [.. _open];
        }

        await _disposed.CancelAsync().ConfigureAwait(false);

        await Task.WhenAll(open.Select(one => one.DisposeAsync().AsTask())).ConfigureAwait(false);
        foreach (WitnessConnection connection in _connections)
        {
            connection.Dispose();
        }

        _ownKey?.Dispose();
    }

    private static void ThrowIfIllegal(string? reason, string name)
    {
        if (reason is not null)
        {
            throw new ArgumentException(reason, name);
        }
    }

    private Task<Publisher> OpenAsync(Topic topic, PublisherOptions options)
    {
        string? journal = options.KeepJournal && _options.DataFolder is { } folder ? DataFolders.JournalOf(folder, Committee.Cluster, Identity, topic) : null;
        PublisherFolder? kept = journal is not null
            ? PublisherFolder.TryOpen(journal, damage => Notify(new JournalTrouble(topic, damage)))
            : null;
        MemoryShare memory = JoinMemory();
        (ClusterLimits limits, options) = WithinRates(options);
        BatchFiller filler = new(limits, options, memory);
        PublisherLoop loop = new(Committee, _session.Signer, topic, filler, kept?.Journal, Notify);
        memory.OnTurn = loop.Wake;
        loop.Links = [.. _connections.Select(connection => new PublisherLink(connection, _session, loop, new SendQueue(options.SendQueueBytesMax, memory), Notify, witness => Notify(new ClockAhead(witness, topic))))];
        return KeepAsync(new Publisher(topic, options, filler, loop, kept, Forget));
    }

    /// <summary>
    /// No batch is worth much more than a tenth of a second of what witnesses take of this key, or of all: each is paid for before the next one passes, and a full one might be worth minutes.
    /// </summary>
    private (ClusterLimits Limits, PublisherOptions Options) WithinRates(PublisherOptions options)
    {
        const int BytesMin = 16 * 1024; // a batch is charged 4 KiB beside its bytes
        ClientEntry? own = _options.Cluster.ClientOf(Identity);
        SharingPolicy all = _options.Cluster.Sharing;
        long messages = Math.Min(own?.MessagesPerSecond ?? long.MaxValue, all.MessagesPerSecond ?? long.MaxValue) / 10;
        long bytes = Math.Min(own?.BytesPerSecond ?? long.MaxValue, all.BytesPerSecond ?? long.MaxValue) / 10;
        return (
            Committee.Limits with { MessageCountMax = (int)Math.Clamp(messages, 1, Committee.Limits.MessageCountMax) },
            options with { BatchBytesTarget = (int)Math.Min(options.BatchBytesTarget, Math.Max(bytes, BytesMin)) });
    }

    private CursorFile OpenCursor(Topic topic, string name)
    {
        string folder = _options.DataFolder ?? throw new ArgumentException("A durable cursor needs a data directory: set BftClientOptions.DataDirectory.", nameof(name));
        return CursorFile.Open(DataFolders.CursorOf(folder, Committee.Cluster, Identity, topic, name), name, topic);
    }

    private async Task<T> KeepAsync<T>(T opened)
        where T : IAsyncDisposable
    {
        lock (_gate)
        {
            if (!_isDisposed)
            {
                _open.Add(opened);
                return opened;
            }
        }

        // Without connections it would wait for ever.
        await opened.DisposeAsync().ConfigureAwait(false);
        throw new ObjectDisposedException(nameof(BftClient));
    }

    private void Forget(IAsyncDisposable disposed)
    {
        lock (_gate)
        {
            _open.Remove(disposed);
        }
    }

    private void Notify(ClientNotice notice) => _options.OnNotice?.Invoke(notice);
}
