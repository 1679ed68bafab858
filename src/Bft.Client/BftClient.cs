using System.Collections.Concurrent;
using System.Text;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;
using Cursor = Bft.Protocol.Receiving.Cursor;

namespace Bft.Client;

/// <summary>A client of one cluster. It is thread-safe; keep one for each process and key.</summary>
/// <remarks>
/// The client has two connections to each witness. One is for reading. The other is for publishing, and all clients of
/// the process share it. They are dialled with the first call, and again whenever they break. A publisher uses one call
/// at each witness and a subscription one or two; by default a witness allows a key 128.
/// </remarks>
public sealed class BftClient : IBftClient
{
    /// <summary>The largest page of <see cref="GetTopicsAsync"/>.</summary>
    public const int TopicsPerPageMax = 1000;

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
        OwnBatches = new OwnBatches(Time);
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

    internal OwnBatches OwnBatches { get; }

    /// <summary>What each reader or publisher that waits for an order has last reported.</summary>
    internal ConcurrentDictionary<StallWatch, OrderStalled> Stalls { get; } = new();

    internal HistoryQueries History => new(new HistoryHost(this));

    internal TimeProvider Time => _options.Time;

    /// <summary>Is cancelled when the client's disposal begins.</summary>
    internal CancellationToken Disposed => _disposed.Token;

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
                ? await KeepAsync(PublisherFactory.Open(this, topic, chosen)).ConfigureAwait(false)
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
        TopicReader reader = await TopicReader.OpenAsync(this, topic, chosen, cancellationToken).ConfigureAwait(false);
        return new Subscription(reader, chosen, NotifierFor(topic));
    }

    /// <summary>Returns a page of the topics that have messages and that this key may read.</summary>
    /// <param name="prefix">Lists only names that start with this text.</param>
    /// <param name="after">Lists only names after this one. Pass the previous page's <see cref="TopicPage.Next"/>.</param>
    /// <param name="limit">The most topics on the page, from 1 to 1,000.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public async Task<TopicPage> GetTopicsAsync(
        string prefix = "", string? after = null, int limit = 100, CancellationToken cancellationToken = default) =>
        await History.GetTopicsAsync(PageQuery(prefix, after, limit), cancellationToken).ConfigureAwait(false);

    /// <summary>Returns a full page of the topics that got a message within a time.</summary>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    internal Task<TopicPage> GetRecentTopicsAsync(string prefix, string? after, TimeSpan within, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(within, TimeSpan.Zero);
        QueryFrame query = PageQuery(prefix, after, TopicsPerPageMax) with { SinceMs = (long)within.TotalMilliseconds };
        return History.GetTopicsAsync(query, cancellationToken);
    }

    /// <summary>Returns each stream of a topic, with the messages that lie ahead of a reader. That is the reader's lag.</summary>
    /// <param name="topic">The topic.</param>
    /// <param name="from">The reader's positions, or null to count all messages that are kept.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="SubscriptionRefusedException">The client may not read the topic.</exception>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public async Task<IReadOnlyList<StreamInfo>> GetStreamsAsync(Topic topic, Cursor? from = null, CancellationToken cancellationToken = default)
    {
        await RequireReadableAsync(topic, cancellationToken, from).ConfigureAwait(false);
        (Cursor streams, _) = await Orders.ToStreamsAsync(from ?? new Cursor(topic), cancellationToken).ConfigureAwait(false);
        return await History.GetStreamsAsync(streams, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns the present end of each stream of a topic.</summary>
    /// <remarks>
    /// It asks all witnesses, and waits until n − f have answered. If one shows more than the others, the client reads
    /// that and hands it to them. The end includes it then, or an <see cref="EndUnconfirmed"/> notice says that it does
    /// not. The end includes what this client has published. Another's message of a moment ago may lie beyond it.
    /// </remarks>
    /// <exception cref="EndNotReachedException">The topic goes on, and too few witnesses take its last batches.</exception>
    /// <exception cref="SubscriptionException">The client may not read the topic.</exception>
    public async Task<Cursor> GetHeadAsync(Topic topic, CancellationToken cancellationToken = default) =>
        (await History.FindEndAsync(topic, SubscriptionOptions.Default, cancellationToken).ConfigureAwait(false)).Positions;

    /// <summary>Returns an end of a topic that includes every batch which n − f witnesses stored before the call.</summary>
    /// <remarks>
    /// Those are all that a subscription with <see cref="SubscriptionOptions.RequireQuorum"/> has delivered. The call waits
    /// for as long as fewer than n − f witnesses answer. The other f can neither delay it nor make the end too short.
    /// </remarks>
    /// <exception cref="SubscriptionException">The client may not read the topic.</exception>
    public async Task<Cursor> GetQuorumHeadAsync(Topic topic, CancellationToken cancellationToken = default) =>
        (await History.FindQuorumEndAsync(topic, cancellationToken).ConfigureAwait(false)).Positions;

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
            if (Cluster.Committee.Epoch == cluster.Committee.Epoch)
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

    internal static void ThrowIfIllegal(string? reason, string name)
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

    internal bool MayOnlyList(Topic topic) => Cluster.RulesOf(topic) is var rules && !rules.MayRead(Identity) && rules.MayList(Identity);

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

    /// <summary>The client disposes what it keeps, unless that has called <see cref="Forget"/>.</summary>
    internal async Task<T> KeepAsync<T>(T opened)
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

    internal void Forget(IAsyncDisposable disposed)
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

    internal void Notify(ClientNotice notice) => _options.OnNotice?.Invoke(notice);

    /// <summary>The application has not asked for the directory's calls, so it hears only of the evidence that they bring.</summary>
    internal Action<ClientNotice> NotifierFor(Topic topic) => topic != ClusterDirectory.Topic ? Notify : NotifyOfEvidence;

    /// <summary>Repeats a call for as long as too few witnesses answer it, or take a topic's last batches.</summary>
    internal Task<T> UntilAnsweredAsync<T>(Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken) =>
        new Retry(Backoff.Answers, Time) { When = error => error is TooFewAnswersException { IsRefusal: false } or EndNotReachedException }
            .RunAsync(call, cancellationToken);

    /// <summary>Makes a call that also ends, with <see cref="ObjectDisposedException"/>, when the client is disposed.</summary>
    internal async Task<T> UnlessDisposedAsync<T>(Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _disposed.Token);
        try
        {
            return await call(either.Token).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            cancellationToken.ThrowIfCancellationRequested();
            ObjectDisposedException.ThrowIf(failure is OperationCanceledException, this);
            throw;
        }
    }

    /// <summary>Returns the positions that options name as the start, or null for the beginning.</summary>
    internal async Task<Cursor?> FindStartAsync(Topic topic, SubscriptionOptions options, CancellationToken cancellationToken)
    {
        ThrowIfIllegal(options.WhyIllegal(), nameof(options));
        await RequireReadableAsync(topic, cancellationToken, options.StartAt).ConfigureAwait(false);
        if (options.DemandsOrder || (Cluster.OrderOf(topic) is not null && !options.IgnoreOrder))
        {
            Subscription ordered = await SubscribeAsync(topic, options with { CursorName = null }, cancellationToken).ConfigureAwait(false);
            await ordered.DisposeAsync().ConfigureAwait(false);
            return ordered.Start;
        }

        return options.From == StartFrom.Latest
            ? await GetHeadAsync(topic, cancellationToken).ConfigureAwait(false)
            : (await History.ResolveAsync(topic, options with { UntilEnd = false }, saved: null, cancellationToken).ConfigureAwait(false))
                .Options.StartAt;
    }

    internal Task<Listings> ListAsync(QueryFrame query, CancellationToken cancellationToken) =>
        ListAsync(query, () => { }, cancellationToken);

    /// <param name="query">The query.</param>
    /// <param name="beforeAsking">Is called for each committee that is asked.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    internal Task<Listings> ListAsync(QueryFrame query, Action beforeAsking, CancellationToken cancellationToken) =>
        _committees.AskAsync(async view =>
        {
            beforeAsking();
            ListingCalls calls = new(view.Connections, view.Session, view.Committee.Size);
            return new Listings(view.Committee.Size, await calls.AskAsync(query, cancellationToken).ConfigureAwait(false));
        });

    private static QueryFrame PageQuery(string prefix, string? after, int limit)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(limit, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(limit, TopicsPerPageMax);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(Encoding.UTF8.GetByteCount(prefix), Topic.LengthMax, nameof(prefix));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(Encoding.UTF8.GetByteCount(after ?? ""), Topic.LengthMax, nameof(after));
        return new QueryFrame { Prefix = prefix, After = after ?? "", Limit = limit };
    }

    private void NotifyOfEvidence(ClientNotice notice)
    {
        if (notice is EvidenceSeen)
        {
            Notify(notice);
        }
    }
}
