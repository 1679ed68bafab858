using Bft.Cli.Processes;

namespace Bft.Amqp.Tests.Support;

/// <summary>Four witnesses and <c>bft gateway --amqp</c> as processes. The virtual host / is the topic jobs.</summary>
/// <remarks>Stopping, killing and disposing fail the test if the gateway has logged an internal error.</remarks>
public sealed class GatewayServer : IBroker, IAsyncDisposable
{
    /// <summary>The client whose key the gateway uses.</summary>
    public const string Identity = "gw";

    private readonly List<ChildProcess> _runs = [];
    private int _errorsReported;

    private GatewayServer(string[] arguments) => Arguments = arguments;

    /// <summary>The witnesses. Besides the gateway's key, the client named client may use every topic.</summary>
    public ProcessCluster Cluster { get; } = new(Timeout.InfiniteTimeSpan);

    public int Port { get; } = FreePorts.Take(1)[0];

    /// <summary>More arguments for the next start, such as <c>--vhost NAME=TOPIC</c>.</summary>
    public IReadOnlyList<string> Arguments { get; set; }

    public string DataDirectory => Cluster.Folder.PathOf("gateway-data");

    /// <summary>The gateway's latest process.</summary>
    public ChildProcess Process => _runs[^1];

    /// <summary>The log of all the gateway's runs.</summary>
    public string Log => string.Join('\n', _runs.Select(run => run.Log));

    /// <summary>Starts a new cluster and its gateway.</summary>
    public static Task<GatewayServer> StartAsync(params string[] arguments) =>
        StartAsync(cluster => cluster.StartAsync(), arguments);

    /// <summary>The same, but the test starts the witnesses.</summary>
    public static async Task<GatewayServer> StartAsync(Func<ProcessCluster, Task> startWitnesses, params string[] arguments)
    {
        GatewayServer server = new(arguments);
        try
        {
            await server.Cluster.InitAsync(Programs.Bft, Identity, "client").WaitAsync(ChildProcess.StepTimeout);
            server.Cluster.Read();
            await startWitnesses(server.Cluster);
            await server.StartAgainAsync();
            return server;
        }
        catch
        {
            await server.Cluster.DisposeAsync();
            throw;
        }
    }

    /// <summary>Starts the gateway after a stop or a kill, on the same port, and waits until it is ready.</summary>
    public async Task StartAgainAsync()
    {
        _runs.Add(Cluster.Start(Programs.Bft,
        [
            "gateway", "--identity", Cluster.KeyFileOf(Identity), "--data", DataDirectory, "--stop-with-input",
            "--amqp", $"127.0.0.1:{Port}", "--vhost", "/=jobs", .. Arguments,
        ]));
        await Process.SaysAsync("ready on");
    }

    /// <summary>Starts another process with the gateway's key.</summary>
    public ChildProcess StartStandby(int port, params string[] more) => Cluster.Start(Programs.Bft,
    [
        "gateway", "--identity", Cluster.KeyFileOf(Identity), "--data", $"{DataDirectory}-{port}", "--stop-with-input",
        "--amqp", $"127.0.0.1:{port}", "--vhost", "/=jobs", .. more,
    ]);

    /// <summary>Sends SIGTERM, and expects a clean exit.</summary>
    public async Task StopAsync()
    {
        await Process.SignalAsync("TERM");
        int exitCode = await Process.EndedAsync();
        AssertNoInternalError();
        Assert.True(exitCode == 0, $"The gateway ended with the exit code {exitCode}: {Process}");
    }

    /// <summary>Sends SIGKILL.</summary>
    public async Task KillAsync()
    {
        Process.Kill();
        await Process.EndedAsync();
        AssertNoInternalError();
    }

    /// <summary>Deletes all that the stopped gateway has on its disk, except its key.</summary>
    public void DeleteData() => Directory.Delete(DataDirectory, recursive: true);

    public async Task RestartAsync()
    {
        await StopAsync();
        await StartAgainAsync();
    }

    /// <summary>Reports each error once, so that it fails only one of the tests that share this gateway.</summary>
    public void AssertNoInternalError()
    {
        string[] lines = Log.Split('\n');
        int[] errors = [.. Enumerable.Range(0, lines.Length)
            .Where(index => lines[index].Contains("Internal error", StringComparison.Ordinal))];
        int reported = Interlocked.Exchange(ref _errorsReported, errors.Length);
        if (errors.Length > reported)
        {
            Assert.Fail($"The gateway has logged:\n{string.Join('\n', lines.Skip(errors[reported]).Take(40))}");
        }
    }

    public async ValueTask DisposeAsync()
    {
        await Cluster.DisposeAsync();
        AssertNoInternalError();
    }
}
