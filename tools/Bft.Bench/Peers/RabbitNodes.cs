using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Bft.Bench.Running;
using Bft.Cli.Processes;
using RabbitMQ.Client;

namespace Bft.Bench.Peers;

/// <summary>Three RabbitMQ nodes in a cluster, on free ports of 127.0.0.1, in a temporary folder, with a name service (epmd) and a cookie of their own: no service of the system is touched. Leaves nothing behind.</summary>
internal sealed class RabbitNodes : IAsyncDisposable
{
    public const int Count = 3;

    public const string LeftOut =
        $"rabbitmq is left out: rabbitmq-server 4 or later is not installed. {RabbitInstallation.Advice}";

    private static readonly TimeSpan StartTime = TimeSpan.FromMinutes(3);

    private readonly string _root = ScratchFolder.Make("bft-bench-rabbitmq-");
    private readonly int[] _ports = FreePorts.Take((2 * Count) + 1);
    private readonly List<ServerProcess> _processes = [];
    private readonly string _settings;

    private RabbitNodes(string settings) => _settings = settings;

    /// <summary>The program; null where it is not installed.</summary>
    public static string? Program => RabbitInstallation.Found?.Server;

    public static string Version => $"rabbitmq_server-{Installed.Version}";

    /// <summary>Where the first takes clients.</summary>
    public int Port => _ports[0];

    /// <summary>Where the last node takes clients.</summary>
    public int LastPort => _ports[Count - 1];

    public IEnumerable<int> Ids => _processes.SelectMany(process => process.Ids());

    private static RabbitInstallation Installed => RabbitInstallation.Found ?? throw new PeerFailedException(LeftOut);

    private int NamePort => _ports[2 * Count];

    /// <param name="cancellationToken">Gives up.</param>
    /// <param name="settings">More arguments for the last node's Erlang runtime, such as <c>-rabbit consumer_timeout 30000</c>.</param>
    public static async Task<RabbitNodes> StartAsync(CancellationToken cancellationToken, string settings = "")
    {
        RabbitNodes nodes = new(settings);
        try
        {
            await nodes.PrepareAsync(cancellationToken);
            ServerProcess names = nodes.Start(Installed.Epmd!, ["-port", Text(nodes.NamePort), "-address", "127.0.0.1"], nodes.Shared(), "epmd");
            await names.WhenListeningAsync(nodes.NamePort, StartTime, cancellationToken);

            // They find one another by the list in rabbitmq.conf, and take clients once they have.
            ServerProcess[] started = [.. Enumerable.Range(0, Count).Select(index => nodes.Start(Installed.Server, [], nodes.EnvironmentOf(index), NameOf(index)))];
            await Task.WhenAll(started.Select((node, index) => node.WhenListeningAsync(nodes._ports[index], StartTime, cancellationToken)));
            return nodes;
        }
        catch
        {
            await nodes.DisposeAsync();
            throw;
        }
    }

    /// <summary>Makes connections that fail for good, so that no failure is hidden.</summary>
    public static ConnectionFactory FactoryFor(int port) =>
        new() { HostName = "127.0.0.1", Port = port, AutomaticRecoveryEnabled = false, TopologyRecoveryEnabled = false };

    /// <summary>Declares a quorum queue, and checks that it is on all nodes.</summary>
    public async Task DeclareAsync(
        IChannel channel, string queue, CancellationToken cancellationToken, params (string Name, object Value)[] more)
    {
        (string Name, object Value)[] all = [("x-queue-type", "quorum"), ("x-quorum-initial-group-size", Count), .. more];
        Dictionary<string, object?> arguments = all.ToDictionary(one => one.Name, object? (one) => one.Value, StringComparer.Ordinal);
        await channel.QueueDeclareAsync(
            queue, durable: true, exclusive: false, autoDelete: false, arguments, cancellationToken: cancellationToken);
        if (await MembersAsync(queue, cancellationToken) is var members and not Count)
        {
            throw new PeerFailedException($"The quorum queue is on {members} nodes, not {Count}.");
        }
    }

    /// <summary>On how many nodes a quorum queue is.</summary>
    private async Task<int> MembersAsync(string queue, CancellationToken cancellationToken)
    {
        ProcessStartInfo start = new(Installed.Control, ["-n", NameOf(0), "-q", "--formatter", "json", "list_queues", "name", "online"]) { RedirectStandardOutput = true, RedirectStandardError = true };
        foreach ((string name, string value) in Shared())
        {
            start.Environment[name] = value;
        }

        using Process process = Process.Start(start)!;
        Task<string> errors = process.StandardError.ReadToEndAsync(cancellationToken);
        string json = await process.StandardOutput.ReadToEndAsync(cancellationToken);
        string problem = await errors;
        await process.WaitForExitAsync(cancellationToken);
        if (process.ExitCode != 0)
        {
            throw new PeerFailedException($"rabbitmqctl: {problem.Trim().ReplaceLineEndings(" ")}");
        }

        using JsonDocument queues = JsonDocument.Parse(json);
        return queues.RootElement.EnumerateArray().Where(one => one.GetProperty("name").GetString() == queue).Sum(one => one.GetProperty("online").GetArrayLength());
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_processes.Select(process => process.DisposeAsync().AsTask()));
        Directory.Delete(_root, recursive: true);
    }

    private static string NameOf(int index) => $"bft{Text(index)}@localhost";

    private static string Text(int number) => number.ToString(CultureInfo.InvariantCulture);

    private ServerProcess Start(string program, IEnumerable<string> arguments, IReadOnlyDictionary<string, string> environment, string name)
    {
        ServerProcess process = ServerProcess.Start(program, arguments, environment, Path.Combine(_root, $"{name}.log"));
        _processes.Add(process);
        return process;
    }

    private async Task PrepareAsync(CancellationToken cancellationToken)
    {
        string cookie = Path.Combine(_root, ".erlang.cookie");
        await File.WriteAllTextAsync(cookie, $"{Guid.NewGuid():N}", cancellationToken);
        File.SetUnixFileMode(cookie, UnixFileMode.UserRead);
        await File.WriteAllTextAsync(Path.Combine(_root, "enabled_plugins"), "[].\n", cancellationToken);
        IEnumerable<string> nodes = Enumerable.Range(0, Count).Select(index => $"cluster_formation.classic_config.nodes.{Text(index + 1)} = {NameOf(index)}\n");
        await File.WriteAllTextAsync(Path.Combine(_root, "rabbitmq.conf"), "cluster_formation.peer_discovery_backend = classic_config\n" + string.Concat(nodes), cancellationToken);
    }

    private Dictionary<string, string> Shared() => new(StringComparer.Ordinal)
    {
        ["HOME"] = _root, // where the cookie is
        ["PATH"] = Installed.SearchPath,
        ["LC_ALL"] = "C.UTF-8",
        ["ERL_EPMD_PORT"] = Text(NamePort),
        ["ERL_EPMD_ADDRESS"] = "127.0.0.1",
        ["RABBITMQ_CONF_ENV_FILE"] = Path.Combine(_root, "none"), // not the system's
    };

    private Dictionary<string, string> EnvironmentOf(int index) => new(Shared(), StringComparer.Ordinal)
    {
        ["RABBITMQ_NODENAME"] = NameOf(index),
        ["RABBITMQ_NODE_IP_ADDRESS"] = "127.0.0.1",
        ["RABBITMQ_NODE_PORT"] = Text(_ports[index]),
        ["RABBITMQ_DIST_PORT"] = Text(_ports[Count + index]),
        ["RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS"] = "-kernel inet_dist_use_interface {127,0,0,1} " + (index == Count - 1 ? _settings : ""),
        ["RABBITMQ_MNESIA_BASE"] = Path.Combine(_root, "data"),
        ["RABBITMQ_LOG_BASE"] = Path.Combine(_root, "log"),
        ["RABBITMQ_CONFIG_FILE"] = Path.Combine(_root, "rabbitmq.conf"),
        ["RABBITMQ_ADVANCED_CONFIG_FILE"] = Path.Combine(_root, "none"),
        ["RABBITMQ_ENABLED_PLUGINS_FILE"] = Path.Combine(_root, "enabled_plugins"),
    };
}
