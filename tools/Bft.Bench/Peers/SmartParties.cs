using System.Globalization;
using System.Net.Sockets;
using Bft.Bench.Running;
using Bft.Cli.Processes;

namespace Bft.Bench.Peers;

/// <summary>Four replicas of BFT-SMaRt and its client, each a process of SmartParty.java, on free ports of 127.0.0.1, in a temporary folder. Leaves nothing behind.</summary>
internal sealed class SmartParties(SmartBuild build, bool isFlushed, int payloadBytes) : IAsyncDisposable
{
    /// <summary>Requests that one consensus orders.</summary>
    public const int BatchMax = 1024;

    private const int Replicas = 4;
    private const int Delivering = 1; // not the leader, which has most to do
    private const int Publisher = Replicas;
    private const string Source = "SmartParty.java";

    /// <summary>Told nothing, it would log every message.</summary>
    private const string Logging = """
        <configuration>
          <appender name="log" class="ch.qos.logback.core.ConsoleAppender"><encoder><pattern>%msg%n</pattern></encoder></appender>
          <root level="WARN"><appender-ref ref="log"/></root>
        </configuration>
        """;

    private static readonly TimeSpan StartTime = TimeSpan.FromMinutes(2);

    private readonly string _root = ScratchFolder.Make("bft-bench-smart-");
    private readonly (int Clients, int Replicas, int Bench)[] _ports = [.. FreePorts.Take(3 * (Replicas + 1)).Chunk(3).Select(ports => (ports[0], ports[1], ports[2]))];
    private readonly List<ServerProcess> _processes = [];
    private readonly List<TcpClient> _connections = [];

    public IEnumerable<int> Ids => _processes.SelectMany(process => process.Ids());

    /// <summary>Takes messages, end to end, and answers with how many are acked so far: 8 bytes, big-endian.</summary>
    public Stream Publishing => _connections[Publisher].GetStream();

    /// <summary>The messages that one replica executes, end to end.</summary>
    public Stream Deliveries => _connections[Delivering].GetStream();

    private IEnumerable<string> Hosts => _ports.Take(Replicas).Select((ports, id) => string.Create(CultureInfo.InvariantCulture, $"{id} 127.0.0.1 {ports.Clients} {ports.Replicas}"));

    /// <summary>
    /// The values that it ships with, but for three, all in its favour: no limit on bytes, so that every size goes through; no flow control, by which
    /// a replica that lags would drop requests; and more patience with the leader, who on a crowded machine would be deposed for being busy.
    /// </summary>
    private string Settings => string.Create(CultureInfo.InvariantCulture, $"""
        system.servers.num = {Replicas}
        system.servers.f = 1
        system.numrepliers = 16
        system.optimizations.readonly_requests = false
        system.ssltls.enabled_ciphers = TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256
        system.communication.defaultkeys = true
        system.communication.useSenderThread = true
        system.communication.useControlFlow = 0
        system.communication.inQueueSize = 500000
        system.communication.outQueueSize = 500000
        system.totalordermulticast.timeout = 30000
        system.totalordermulticast.timeout_highMark = 200
        system.totalordermulticast.maxbatchsize = {BatchMax}
        system.totalordermulticast.nonces = 10
        system.totalordermulticast.state_transfer = true
        system.totalordermulticast.checkpoint_period = 1024
        system.totalordermulticast.log = true
        system.totalordermulticast.log_to_disk = {isFlushed}
        system.totalordermulticast.sync_log = {isFlushed}
        system.totalordermulticast.checkpoint_to_disk = {isFlushed}
        system.totalordermulticast.sync_ckp = {isFlushed}

        """);

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        for (int id = 0; id < Replicas; id++)
        {
            Start(id == Delivering ? "delivering-replica" : "replica", id);
        }

        for (int id = 0; id < Replicas; id++)
        {
            await ConnectAsync(id, cancellationToken);
        }

        // Only now: a request that finds a replica not ready is not sent again.
        Start("publisher", Publisher);
        await ConnectAsync(Publisher, cancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_processes.Select(process => process.DisposeAsync().AsTask()));
        _connections.ForEach(connection => connection.Dispose());
        Directory.Delete(_root, recursive: true);
    }

    private async Task ConnectAsync(int id, CancellationToken cancellationToken) =>
        _connections.Add(await _processes[id].ConnectAsync(_ports[id].Bench, StartTime, cancellationToken));

    /// <summary>Each in a folder of its own: the library reads and writes where it runs.</summary>
    private void Start(string role, int id)
    {
        static string Text(int number) => number.ToString(CultureInfo.InvariantCulture);
        string folder = Path.Combine(_root, Text(id));
        string keyStore = Path.Combine(folder, SmartBuild.KeyStore);
        using StreamReader source = new(typeof(SmartParties).Assembly.GetManifestResourceStream(Source)!);
        Directory.CreateDirectory(Path.GetDirectoryName(keyStore)!);
        File.Copy(build.PathOf(SmartBuild.KeyStore), keyStore);
        File.WriteAllLines(Path.Combine(folder, "config/hosts.config"), Hosts);
        File.WriteAllText(Path.Combine(folder, "config/system.config"), Settings);
        File.WriteAllText(Path.Combine(folder, "logging.xml"), Logging);
        File.WriteAllText(Path.Combine(folder, Source), source.ReadToEnd());

        // A JVM that is killed would leave its file of performance data behind.
        string[] arguments = ["-XX:-UsePerfData", "-Dlogback.configurationFile=logging.xml", "-cp", build.PathOf("lib/*"), Source, role, Text(id), Text(_ports[id].Bench), Text(payloadBytes)];
        _processes.Add(ServerProcess.Start(SmartBuild.Java!, arguments, new Dictionary<string, string>(StringComparer.Ordinal), Path.Combine(folder, "log"), folder));
    }
}
