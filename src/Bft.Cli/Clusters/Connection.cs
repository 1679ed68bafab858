using System.CommandLine;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.ServiceDefaults;
using Bft.Storage;

namespace Bft.Cli.Clusters;

/// <summary>A client of the cluster that the options name, under the identity that they name.</summary>
internal sealed class Connection : IAsyncDisposable
{
    /// <summary>Of the commands that ask every witness once; see <see cref="OpenToAsk"/>.</summary>
    public static readonly Option<TimeSpan?> AnswerTime = Options.Timeout("How long a witness may take to answer. Default: 10s.");

    // This time includes loading TLS and gRPC in a new process, which takes seconds on a slow or busy machine.
    // Only a silent witness uses all of it: a stopped witness refuses the connection at once.
    private static readonly TimeSpan AnswerTimeDefault = TimeSpan.FromSeconds(10);

    private BusNoticeLimiter? _notices;
    private bool _isUnreachable;

    private Connection(BftClient client, WitnessWatch watch, EvidenceFolder evidence)
    {
        Client = client;
        Watch = watch;
        watch.Transferred = () => Moved.By(client);
        watch.Cluster = client.Cluster;
        watch.Directory = client.Directory;
        Evidence = evidence;
    }

    /// <summary>The settings, with the newest committee that the client knows.</summary>
    public ClusterFile Cluster => Client.Cluster;

    public BftClient Client { get; }

    public WitnessWatch Watch { get; }

    /// <summary>Watches the key file from before it was read. It is null unless the command has asked for it.</summary>
    public FileWatch? KeyWatch { get; private init; }

    private TelemetryExport? Telemetry { get; init; }

    private CancellationToken Interrupted { get; init; }

    private long? SpoolBytes { get; init; }

    public EvidenceFolder Evidence { get; }

    public static Connection Open(
        Session session, TimeSpan? connectTimeout = null, bool exportsTelemetry = true, bool reloads = true,
        bool prefersAdmin = false, bool watchesKey = false)
    {
        long? spoolBytes = Messaging.LargeOutput.SpoolBytesOf(session);
        ClusterFolder folder = ClusterFolder.Of(session);
        ClusterFile cluster = folder.Load();
        string identity = prefersAdmin ? folder.AdminIdentity(session, cluster) : folder.Identity(session);
        FileWatch? keyWatch = watchesKey ? new FileWatch(identity) : null;
        string data = Path.GetFullPath(HostOptions.DataOf(session) ?? Path.GetDirectoryName(Path.GetFullPath(identity))!);
        EvidenceFolder evidence = new(Path.Combine(data, "evidence"));
        WitnessWatch watch = new(session, cluster, evidence);
        BftClientOptions options = new()
        {
            Cluster = cluster,
            WatchedClusterFile = reloads ? folder.ClusterFilePath : null,
            KeyFile = identity,
            KeyPermissions = HostOptions.KeyPermissionsOf(session),
            DataDirectory = data,
            Proxy = HostOptions.ProxyOf(session),
            OnNotice = watch.On,
        };
        Connection connection = new(BftClient.Connect(connectTimeout is { } timeout ? options with { ConnectTimeout = timeout } : options), watch, evidence)
        {
            Interrupted = session.Interrupted,
            KeyWatch = keyWatch,
            SpoolBytes = spoolBytes,
            Telemetry = exportsTelemetry ? StartTelemetry(session) : null,
        };

        // A folder has only the short name, and its key may belong to another organisation.
        if (folder.FullNameOf(session, identity) is { } full && !connection.MayBeTrue(known => known.NameOf(connection.Client.Identity) == full))
        {
            string actual = connection.IdentityName;
            connection.DisposeAsync().AsTask().GetAwaiter().GetResult();
            throw new CommandException(ExitCode.Usage, $"identity '{full}' was not found. The key {identity} belongs to {actual}.");
        }

        return connection;
    }

    /// <summary>Opens it for a process with a single reader, which can afford an HTTP/2 window of 48 MiB.</summary>
    public static Connection OpenToRead(Session session)
    {
        // The runtime has no other setting for this, and reads it once, before the first connection.
        const string Widest = "DOTNET_SYSTEM_NET_HTTP_SOCKETSHTTPHANDLER_FLOWCONTROL_MAXSTREAMWINDOWSIZE";
        Environment.SetEnvironmentVariable(Widest, Environment.GetEnvironmentVariable(Widest) ?? "50331648");
        return Open(session);
    }

    /// <summary>Opens it for a command with <see cref="AnswerTime"/>.</summary>
    public static Connection OpenToAsk(Session session) => Open(session, AnswerTimeOf(session));

    public static TimeSpan AnswerTimeOf(Session session) =>
        TimeSpan.FromMilliseconds(Math.Clamp((session.Get(AnswerTime) ?? AnswerTimeDefault).TotalMilliseconds, 100, 60_000));

    /// <summary>Creates a bus whose notices go to standard error. Their totals follow when the connection is disposed.</summary>
    public MessageBus CreateBus(PublisherOptions? publishing = null)
    {
        BusNoticeLimiter notices = _notices ??= new BusNoticeLimiter(notice => Session.Warn(notice.Description), Watch.Time);
        BusOptions options = new() { Publishing = publishing ?? PublisherOptions.Default, OnNotice = OnNotice, Time = Watch.Time };
        return Client.CreateBus(options with { SpoolBytesPerSenderMax = SpoolBytes ?? options.SpoolBytesPerSenderMax });

        void OnNotice(BusNotice notice)
        {
            if (notice.Kind == BusNoticeKind.NoRoom)
            {
                Watch.OnNoRoom();
            }

            notices.OnNotice(notice);
        }
    }

    /// <summary>A topic that some policy covers.</summary>
    /// <exception cref="CommandException">It is no topic's name, or no policy covers it.</exception>
    public Topic Topic(string name, bool toRead = true)
    {
        if (Bft.Protocol.Model.Topic.WhyIllegal(name) is { } reason)
        {
            throw new CommandException(ExitCode.Usage, $"'{name}' is not a valid topic name. {reason}");
        }

        Topic topic = new(name);
        return MayBeTrue(cluster => cluster.HasPolicyFor(topic)) ? topic
            : Cluster.Directory.IsUsed ? throw new CommandException(
                ExitCode.Invalid,
                $"topic '{name}' matches no entry in the directory or in cluster.yaml (entries: {PatternList()}). "
                + Cluster.HowToAllow(topic, Client.Identity, toRead))
            : throw new CommandException(
                ExitCode.Invalid,
                $"topic '{name}' matches no entry under 'topics' in cluster.yaml (entries: {PatternList()}). "
                + "Add it to this cluster.yaml and to every witness's copy.");
    }

    /// <summary>A topic that this identity may read.</summary>
    /// <exception cref="CommandException">It is not.</exception>
    public Topic ReadableTopic(string name) =>
        Topic(name) is var topic && MayBeTrue(cluster => cluster.MayRead(topic, Client.Identity))
        ? topic
        : throw NotAllowed("read", topic, toRead: true);

    /// <summary>The same for a name that a user has typed, which may be short as in <see cref="FullTopicName"/>.</summary>
    public Topic TopicToRead(string name) => ReadableTopic(FullTopicName(name));

    /// <summary>Adds the organisation to a name such as dead/mill or inbox/bob, if only that makes it readable.</summary>
    public string FullTopicName(string name)
    {
        if (BuiltInTopics.Split(name) is null || MayBeTrue(cluster => IsReadable(cluster, name)))
        {
            return name;
        }

        string full = $"{name}@{Cluster.Rules.Clients.HomeOf(Client.Identity)}";
        return IsReadable(Cluster, full) ? full : name;

        bool IsReadable(ClusterFile cluster, string topic) =>
            Protocol.Model.Topic.WhyIllegal(topic) is null && cluster.MayRead(new Topic(topic), Client.Identity);
    }

    /// <summary>A topic to which this identity may publish.</summary>
    /// <exception cref="CommandException">It is not.</exception>
    public Topic WritableTopic(string name) =>
        Topic(name, toRead: false) is var topic && MayBeTrue(cluster => cluster.MayPublish(topic, Client.Identity))
        ? topic
        : throw NotAllowed("publish to", topic, toRead: false);

    /// <summary>Returns the full name of a group whose topic has a policy.</summary>
    /// <exception cref="CommandException">It has none.</exception>
    public string Group(string name)
    {
        bool MayRead(ClusterFile cluster) => $"group/{cluster.GroupNamed(name, Client.Identity)}" is var topic
            && Protocol.Model.Topic.WhyIllegal(topic) is null && cluster.MayRead(new Topic(topic), Client.Identity);
        _ = MayBeTrue(MayRead);
        string full = Cluster.GroupNamed(name, Client.Identity);
        _ = Cluster.Directory.IsUsed && Protocol.Model.Topic.WhyIllegal($"group/{full}") is null
            ? default
            : Topic($"group/{full}");
        return full;
    }

    /// <summary>
    /// Returns false if a condition is not met, even with the latest directory. While too few witnesses answer it
    /// returns true, so that the command waits for them as usual. It blocks, and is for the start of a command.
    /// </summary>
    public bool MayBeTrue(Func<ClusterFile, bool> condition)
    {
        try
        {
            return _isUnreachable || Client.Directory.CheckAsync(condition, Interrupted).AsTask().GetAwaiter().GetResult();
        }
        catch (TooFewAnswersException)
        {
            return _isUnreachable = true;
        }
    }

    /// <summary>Reads the directory if one of these keys has no name.</summary>
    public void LearnNames(IEnumerable<PublicKey> keys) => MayBeTrue(cluster => keys.All(key => cluster.NameOf(key) is not null));

    /// <summary>What the identity is called in cluster.yaml, for messages.</summary>
    public string IdentityName => Cluster.NameOf(Client.Identity) ?? $"key {Client.Identity} (not in cluster.yaml)";

    /// <summary>Two statements of one publisher for one slot, as a third party would judge them.</summary>
    /// <exception cref="InvalidOperationException">They do not contradict each other.</exception>
    public VerifiedEvidence EvidenceOf(VerifiedStatement first, VerifiedStatement second)
    {
        PublisherEquivocation evidence = new(SignedStatement.From(first), SignedStatement.From(second));
        return new EvidenceVerifier(Cluster.Committee, Ed25519.Instance).TryVerify(evidence, out VerifiedEvidence? verified, out RejectReason reason)
            ? verified
            : throw new InvalidOperationException($"Two signed batches for one slot failed verification as evidence: {reason}.");
    }

    public async ValueTask DisposeAsync()
    {
        await Client.DisposeAsync();
        _notices?.Dispose();
        Telemetry?.Dispose();
    }

    private CommandException NotAllowed(string action, Topic topic, bool toRead) => new(
        ExitCode.Invalid,
        $"{IdentityName} is not allowed to {action} topic '{topic}'. {Cluster.HowToAllow(topic, Client.Identity, toRead)} Or use another --identity.");

    private string PatternList() => Cluster.Topics.Count == 0 ? "none" : string.Join(", ", Cluster.Topics.Select(policy => $"\"{policy.Pattern}\""));

    private static TelemetryExport? StartTelemetry(Session session)
    {
        // Metrics and spans usually fail for the same reason, and one line is enough.
        FailureCauses causes = new();
        return TelemetryExport.Start("bft", null, null, isScraped: false, HostOptions.CollectorOf(session), problem =>
        {
            if (causes.IsNews(problem, session.Time.MonotonicMs))
            {
                Session.Warn($"warning: telemetry: {problem}");
            }
        });
    }
}
