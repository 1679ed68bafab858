using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Cursor = Bft.Protocol.Receiving.Cursor;

namespace Bft.Client;

/// <summary>A client of one cluster. It is thread-safe; keep one for each process and key.</summary>
/// <remarks>
/// The client has two connections to each witness. One is for reading. The other is for publishing, and all clients of
/// the process share it. They are dialled with the first call, and again whenever they break. A publisher uses one call
/// at each witness and a subscription one or two; by default a witness allows a key 128.
/// </remarks>
public sealed partial class BftClient : IBftClient
{
    private readonly BftClientOptions _options;
    private readonly Ed25519Signer? _ownKey;
    private readonly CommitteeTracker _committees;
    private readonly Task _watching;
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
        _committees = new CommitteeTracker(options, options.Identity ?? _ownKey!);
        RemovedJournals = new RemovedJournals(this);
        _committees.Directory = new DirectoryFollower(this, _disposed.Token);
        _watching = options.WatchedClusterFile is { } path
            ? ClusterFileWatch.RunAsync(this, Path.GetFullPath(path), _disposed.Token)
            : Task.CompletedTask;
    }

    /// <inheritdoc/>
    public PublicKey Identity => _committees.Current.Session.Client;

    /// <inheritdoc/>
    public ClusterFile Cluster => _committees.Current.Cluster;

    /// <summary>Is cancelled when witnesses that this client has used turn out to be restored from backups. A new token then follows.</summary>
    /// <remarks>State that was built from earlier messages may be ahead of the cluster from then on.</remarks>
    public CancellationToken NextRestore => _committees.NextRestore;

    /// <summary>The options that the client was created with.</summary>
    public BftClientOptions Options => _options;

    /// <summary>The folder in which the client keeps its state, or null if it keeps none.</summary>
    public string? DataDirectory => _options.DataFolder;

    /// <summary>
    /// The bytes sent to and received from the witnesses so far. It shows progress on a slow line, where one batch takes
    /// long. Publishing connections are shared, so their bytes count for every client of the process.
    /// </summary>
    public long BytesTransferred => _committees.BytesTransferred;

    /// <summary>
    /// The batches that this client has had certified, or has received and verified, so far. It shows that a long call
    /// advances. Unlike <see cref="BytesTransferred"/>, a faulty witness cannot raise it with junk.
    /// </summary>
    public long BatchesTransferred => _committees.BatchesTransferred;

    /// <summary>
    /// The bytes that witnesses say they have read from their object stores while this client waited for old history.
    /// It shows progress where a store is slow.
    /// </summary>
    public long StoreBytesReported => _committees.StoreBytesReported;

    /// <summary>Lists, resets and deletes this client's durable cursors.</summary>
    public SavedCursors Cursors => new(this);

    /// <summary>The unfinished messages that this client's publishers have left in its data directory.</summary>
    public SavedJournals Journals => new(this);

    /// <summary>Gets the receipts of stored messages, and adds timestamps to receipts.</summary>
    public ClientReceipts Receipts => new(this);

    /// <summary>Reads the cluster's directory, and changes it if this client's key is an admin.</summary>
    public ClientDirectory Directory => new(this);

    /// <summary>Shows the state of ordered topics, and gives publishers their positions.</summary>
    public ClientOrders Orders => new(this);

    internal CommitteeTracker Committees => _committees;

    internal RemovedJournals RemovedJournals { get; }

    private Committee Committee => Cluster.Committee;

    /// <summary>Creates a client. It dials no witness until the first call.</summary>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    /// <exception cref="Bft.Storage.KeyFileException">The key file is missing, open to others, or malformed.</exception>
    /// <exception cref="CryptoLibraryException">libsodium cannot be loaded, or failed the self-test.</exception>
    public static BftClient Connect(BftClientOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        ThrowIfIllegal(options.WhyIllegal(), nameof(options));
        Ed25519.EnsureStrict();
        return new BftClient(options);
    }

    /// <summary>Creates a client with default options. Its journals and cursors are kept in the key file's folder.</summary>
    /// <param name="clusterFile">The path of cluster.yaml.</param>
    /// <param name="keyFile">The path of the client's key file.</param>
    /// <exception cref="ClusterFileException">cluster.yaml is missing or invalid.</exception>
    /// <inheritdoc cref="Connect(BftClientOptions)"/>
    public static BftClient Connect(string clusterFile, string keyFile) => Connect(BftClientOptions.FromFiles(clusterFile, keyFile));

    /// <summary>Applies a newer cluster.yaml: the witnesses' addresses and pins, the clients, and the topics.</summary>
    /// <remarks>
    /// Open publishers and subscriptions continue. They reconnect only if a witness's entry has changed. The client keeps
    /// a later committee that it knows already. Weights and rates apply to the publishers that are opened afterwards.
    /// </remarks>
    /// <exception cref="ArgumentException">The file belongs to another cluster, or to another chain of committees.</exception>
    public void Reload(ClusterFile cluster)
    {
        ArgumentNullException.ThrowIfNull(cluster);
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        ThrowIfIllegal(_committees.TryReload(cluster), nameof(cluster));
    }

    /// <inheritdoc cref="IBftClient.OpenPublisherAsync"/>
    public Task<Publisher> OpenPublisherAsync(Topic topic, PublisherOptions? options = null, CancellationToken cancellationToken = default)
    {
        PublisherOptions chosen = options ?? PublisherOptions.Default;
        ThrowIfIllegal(chosen.WhyIllegal(), nameof(options));
        if (!Cluster.MayPublish(topic, Identity) && !_committees.Directory!.IsUsed)
        {
            throw Refusal();
        }

        // The journal is read and checked on another thread.
        return Task.Run(
            async () => await MayTryAsync(cluster => cluster.MayPublish(topic, Identity), cancellationToken).ConfigureAwait(false)
                ? await OpenAsync(topic, chosen).ConfigureAwait(false)
                : throw Refusal(),
            cancellationToken);

        PublishRefusedException Refusal() =>
            PublishRefusedException.Of(
                Cluster.HasPolicyFor(topic) ? RefusalReason.NotAllowed : RefusalReason.UnknownTopic, topic);
    }

    /// <inheritdoc cref="IBftClient.SubscribeAsync"/>
    public async Task<Subscription> SubscribeAsync(Topic topic, SubscriptionOptions? options = null, CancellationToken cancellationToken = default)
    {
        SubscriptionOptions chosen = options ?? SubscriptionOptions.Default;
        ThrowIfIllegal(chosen.WhyIllegal(), nameof(options));
        await RequireReadableAsync(topic, cancellationToken, chosen.StartAt, chosen.Until, chosen.KnownEnd).ConfigureAwait(false);
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _disposed.Token);
        CursorFile? cursor = chosen.CursorName is { } name ? await Task.Run(() => Cursors.Open(topic, name, chosen.ToFilter()), cancellationToken).ConfigureAwait(false) : null;
        Subscription opened;
        try
        {
            CursorStore? saved = cursor is { Store.IsNew: false } ? cursor.Store : null;
            SavedCursors.RequireSameKind(saved, topic, chosen);
            if (cursor is { Store.IsNew: true })
            {
                Cursor end = await Cursors.AcceptEarlierGapsAsync(cursor.Store, topic, chosen, either.Token).ConfigureAwait(false);
                chosen = chosen with { EndWhenBegun = end };
            }

            // The application has not asked for the directory's calls, so it does not hear of them.
            Action<ClientNotice> notify = topic != ClusterDirectory.Topic ? Notify : notice =>
                NotifyIf(notice is EvidenceSeen, notice);
            opened = chosen.Ordered
                ? await OrderedLoop.SubscribeAsync(this, topic, chosen, cursor, Forget, either.Token).ConfigureAwait(false)
                : await SubscriptionFactory.SubscribeAsync(
                    _committees, topic, await History.ResolveAsync(topic, chosen, saved, either.Token).ConfigureAwait(false),
                    cursor, notify, Forget, either.Token).ConfigureAwait(false);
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

    /// <inheritdoc/>
    public Task<WitnessHealth[]> GetStatusAsync(CancellationToken cancellationToken = default) =>
        AskAllAsync((view, connection) => WitnessHealth.AskAsync(connection, view.Session, cancellationToken));

    /// <summary>Asks all witnesses for their status without the list of streams, which is cheap enough to repeat often.</summary>
    public Task<WitnessHealth[]> GetBriefStatusAsync(CancellationToken cancellationToken = default) =>
        AskAllAsync((view, connection) => WitnessHealth.AskAsync(connection, view.Session, cancellationToken, isBrief: true));

    /// <inheritdoc/>
    public Task<WitnessEvidence[]> GetEvidenceAsync(CancellationToken cancellationToken = default) =>
        AskAllAsync((view, connection) => WitnessEvidence.AskAsync(connection, view.Session, view.Cluster, cancellationToken));

    /// <summary>Asks the members, followers and leavers about the vote on the next change of committee, and about the last take-over.</summary>
    /// <param name="proposal">A proposal whose <see cref="CommitteeSurvey.ReadinessOf"/> is wanted. Its newcomers must be listed as followers.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task<CommitteeSurvey> SurveyCommitteeAsync(Votes? proposal = null, CancellationToken cancellationToken = default)
    {
        while (true)
        {
            ClusterFile cluster = Cluster;
            CommitteeAnswer[] answers = await CommitteeAnswer.AskAllAsync(
                _committees, cluster, new ReportRequest(proposal), cancellationToken).ConfigureAwait(false);
            if (Committee.Epoch == cluster.Committee.Epoch)
            {
                return CommitteeAnswer.SurveyOf(cluster.Committee, answers);
            }
        }
    }

    async Task<IPublisher> IBftClient.OpenPublisherAsync(Topic topic, PublisherOptions? options, CancellationToken cancellationToken) =>
        await OpenPublisherAsync(topic, options, cancellationToken).ConfigureAwait(false);

    async Task<ISubscription> IBftClient.SubscribeAsync(Topic topic, SubscriptionOptions? options, CancellationToken cancellationToken) =>
        await SubscribeAsync(topic, options, cancellationToken).ConfigureAwait(false);

    /// <summary>One publisher's part of the memory, by this client's weight.</summary>
    internal MemoryShare JoinMemory() => _options.PublishMemory.Join(Cluster.ClientOf(Identity)?.Weight ?? 1);

    /// <summary>Disposes the publishers and subscriptions that are still open, then closes the connections.</summary>
    /// <inheritdoc cref="Publisher.DisposeAsync" path="/exception"/>
    public async ValueTask DisposeAsync()
    {
        IAsyncDisposable[] open;
        lock (_gate)
        {
            _isDisposed = true;
            open = [.. _open];
        }

        await _disposed.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(_watching, _committees.Directory!.Following).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        Task closing = Task.WhenAll(open.Select(one => one.DisposeAsync().AsTask()));
        await closing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await RemovedJournals.Swept.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _committees.Dispose();
        _ownKey?.Dispose();
        await closing.ConfigureAwait(false);
    }

    private static void ThrowIfIllegal(string? reason, string name)
    {
        if (reason is not null)
        {
            throw new ArgumentException(reason, name);
        }
    }

    private Task<T[]> AskAllAsync<T>(Func<CommitteeView, WitnessConnection, Task<T>> ask) =>
        _committees.AskAsync(view => Task.WhenAll(view.Connections.Select(connection => ask(view, connection))));

    /// <summary>While the directory cannot be read, a call waits for the witnesses as usual, and they decide.</summary>
    private async ValueTask<bool> MayTryAsync(Func<ClusterFile, bool> isAllowed, CancellationToken cancellationToken)
    {
        try
        {
            return await Directory.CheckAsync(isAllowed, cancellationToken).ConfigureAwait(false);
        }
        catch (TooFewAnswersException)
        {
            return true;
        }
    }

    private void NotifyIf(bool isWanted, ClientNotice notice) => (isWanted ? _options.OnNotice : null)?.Invoke(notice);

    internal async ValueTask RequireReadableAsync(Topic topic, CancellationToken cancellationToken, params Cursor?[] positions)
    {
        ThrowIfIllegal(Array.Exists(positions, at => at is not null && at.Topic != topic) ? "The positions belong to another topic." : null, nameof(topic));
        if (topic != ClusterDirectory.Topic
            && !await MayTryAsync(cluster => cluster.MayRead(topic, Identity), cancellationToken).ConfigureAwait(false))
        {
            throw new SubscriptionRefusedException(topic, Cluster.Directory.IsUsed
                ? $"neither cluster.yaml nor the directory lets this key read. {Cluster.HowToAllow(topic, Identity, toRead: true)}"
                : Cluster.HasPolicyFor(topic)
                ? "cluster.yaml does not let this key read. Add it under topics in every witness's cluster.yaml."
                : "cluster.yaml has no policy for this topic. Add one under topics in every witness's cluster.yaml.");
        }
    }

    private Task<Publisher> OpenAsync(Topic topic, PublisherOptions options)
    {
        string? journal = options.KeepJournal && _options.DataFolder is { } folder ? DataFolders.JournalOf(folder, Committee.Cluster, Identity, topic) : null;
        StreamHeader own = new(Committee.Cluster, Identity, topic, default);
        PublisherFolder? kept = journal is not null
            ? PublisherFolder.TryOpenFor(journal, own, trouble => Notify(new JournalTrouble(topic, trouble)))
            : null;
        MemoryShare memory = JoinMemory();
        (ClusterLimits limits, options) = WithinRates(options);
        BatchFiller filler = new(limits, options, memory);
        CommitteeView first = _committees.Current;
        StreamReuse reuse = !options.ReuseStreams ? StreamReuse.None : journal is null ? StreamReuse.Allowed : StreamReuse.Overlapping;
        PublisherLoop loop = new(first.Committee, first.Session.Signer, topic, filler, kept?.Journal, Notify, reuse)
        {
            OwnBatches = _ownBatches,
            MayBePurged = this.HasDirectory,
            OnCertified = _committees.CountBatch,
        };
        memory.OnTurn = loop.Wake;
        Link(first);
        return KeepAsync(new Publisher(topic, options, filler, loop, kept, Forget, ending => loop.RunLinksAsync(_committees, first, Link, ending)));

        void Link(CommitteeView view)
        {
            loop.StallCheck = new StallCheck(view.Committee, topic, () => GetStatusAsync(_disposed.Token), Notify);
            loop.Links = [.. view.Connections.Select(connection => new PublisherLink(
                connection, view.Session, loop, new SendQueue(options.SendQueueBytesMax, memory), Notify, witness => Notify(new ClockAhead(witness, topic))))];
        }
    }

    /// <summary>
    /// No batch is worth much more than a tenth of a second of what witnesses take of this key, or of all: each is paid for before the next one passes, and a full one might be worth minutes.
    /// </summary>
    private (ClusterLimits Limits, PublisherOptions Options) WithinRates(PublisherOptions options)
    {
        const int BytesMin = 16 * 1024; // a batch is charged 4 KiB beside its bytes
        ClientEntry? own = Cluster.ClientOf(Identity);
        Organisation? home = Cluster.Directory.Ownership.Named(own?.Organisation);
        SharingPolicy all = new()
        {
            MessagesPerSecond = new[] { Cluster.Sharing.MessagesPerSecond, home?.MessagesPerSecond }.Min(),
            BytesPerSecond = new[] { Cluster.Sharing.BytesPerSecond, home?.BytesPerSecond }.Min(),
        };
        long messages = Math.Min(own?.MessagesPerSecond ?? long.MaxValue, all.MessagesPerSecond ?? long.MaxValue) / 10;
        long bytes = Math.Min(own?.BytesPerSecond ?? long.MaxValue, all.BytesPerSecond ?? long.MaxValue) / 10;
        return (
            Committee.Limits with { MessageCountMax = (int)Math.Clamp(messages, 1, Committee.Limits.MessageCountMax) },
            options with { BatchBytesTarget = (int)Math.Min(options.BatchBytesTarget, Math.Max(bytes, BytesMin)) });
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

        if (disposed is Publisher publisher && this.IsDeleted(publisher.Topic))
        {
            RemovedJournals.Sweep();
        }
    }

    internal RoomRefusals RoomRefusals => _committees.RoomRefusals;

    internal void Notify(ClientNotice notice) => _options.OnNotice?.Invoke(notice);
}
