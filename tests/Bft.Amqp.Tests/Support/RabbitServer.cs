using Bft.Bench.Peers;
using Bft.Cli.Processes;

namespace Bft.Amqp.Tests.Support;

/// <summary>One RabbitMQ node with its own ports, name service (epmd) and folder. Disposing kills it.</summary>
public sealed class RabbitServer : IBroker, IAsyncDisposable
{
    private const string Needed = "rabbitmq-server 4 or later";

    private const string Ready = "The broker takes clients.";

    /// <summary>
    /// The node runs this after its start. Each line of input restarts the broker, which is quicker than rabbitmqctl.
    /// The end of the input halts the node, so it cannot outlive the test run.
    /// </summary>
    private const string Control = $$"""
        spawn(fun Serve() ->
            io:format("~n{{Ready}}~n"),
            case io:get_line("") of
                eof -> halt();
                _ -> ok = rabbit:stop(), ok = rabbit:start(), Serve()
            end
        end)
        """;

    private readonly string _root = Directory.CreateTempSubdirectory("bft-rabbitmq-").FullName;
    private readonly int[] _ports = FreePorts.Take(3);
    private ChildProcess? _names;
    private ChildProcess? _node;

    private RabbitServer()
    {
    }

    /// <summary>The reason to skip a test that needs RabbitMQ, or null to run it.</summary>
    public static string? SkipReason => OutsideProgram.SkipReason(Needed, RabbitInstallation.Found is not null);

    public int Port => _ports[0];

    public string Log => _node?.Log ?? "";

    private static RabbitInstallation Installed => RabbitInstallation.Found
        ?? throw new InvalidOperationException($"{Needed} is not installed. {RabbitInstallation.Advice}");

    public static async Task<RabbitServer> StartAsync(params string[] plugins)
    {
        RabbitServer server = new();
        try
        {
            await server.LaunchAsync(plugins);
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    public async Task RestartAsync()
    {
        int starts = _node!.CountOf(Ready);
        await _node.Input.WriteLineAsync();
        await _node.SaysAsync(Ready, starts + 1);
    }

    /// <summary>Runs rabbitmqctl against this node.</summary>
    public async Task ControlAsync(params string[] arguments)
    {
        using CancellationTokenSource timeout = new(ChildProcess.StepTimeout);
        await ChildProcess.RunAsync("env", _root,
        [
            $"HOME={_root}", $"PATH={Installed.SearchPath}", "LC_ALL=C.UTF-8", $"ERL_EPMD_PORT={_ports[2]}", "ERL_EPMD_ADDRESS=127.0.0.1",
            "RABBITMQ_CTL_ERL_ARGS=-kernel inet_dist_use_interface {127,0,0,1}", $"RABBITMQ_CONF_ENV_FILE={_root}/none",
            Installed.Control, "-n", "bft@localhost", .. arguments,
        ], timeout.Token);
    }

    public async ValueTask DisposeAsync()
    {
        await (_node?.DisposeAsync() ?? ValueTask.CompletedTask);
        await (_names?.DisposeAsync() ?? ValueTask.CompletedTask);
        Directory.Delete(_root, recursive: true);
    }

    private async Task LaunchAsync(string[] plugins)
    {
        await File.WriteAllTextAsync(Path.Combine(_root, "enabled_plugins"), $"[{string.Join(", ", plugins)}].\n");
        await File.WriteAllTextAsync(Path.Combine(_root, "rabbitmq.conf"), """
            log.console = true
            log.console.level = critical
            log.file = false

            """);

        // The shell ends the name service when its input closes.
        _names = new ChildProcess("sh", _root,
            ["-c", $"\"$0\" -port {_ports[2]} -address 127.0.0.1 & read _; kill $!", Installed.Epmd!]);
        await UntilNamesListenAsync();
        _node = new ChildProcess("env", _root,
        [
            $"HOME={_root}", // Erlang writes its cookie there.
            $"PATH={Installed.SearchPath}",
            "LC_ALL=C.UTF-8",
            $"ERL_EPMD_PORT={_ports[2]}",
            "ERL_EPMD_ADDRESS=127.0.0.1",
            "RABBITMQ_ALLOW_INPUT=1",

            // The older store of declarations, Mnesia, forgets transient exchanges at a restart, as the protocol and the
            // gateway do. The default store, Khepri, keeps them.
            "RABBITMQ_FEATURE_FLAGS=-khepri_db",
            "RABBITMQ_NODENAME=bft@localhost",
            "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1",
            $"RABBITMQ_NODE_PORT={Port}",
            $"RABBITMQ_DIST_PORT={_ports[1]}",

            // With one scheduler, the node's processes take turns, so a round trip waits for those that have work. The
            // scheduler must not spin, because it shares few processors with the witnesses.
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-kernel inet_dist_use_interface {127,0,0,1} "
                + "+S 1 +sbwt none +sbwtdcpu none +sbwtdio none",
            $"RABBITMQ_MNESIA_BASE={_root}/data",
            $"RABBITMQ_LOG_BASE={_root}/log",
            $"RABBITMQ_CONFIG_FILE={_root}/rabbitmq.conf",
            $"RABBITMQ_ENABLED_PLUGINS_FILE={_root}/enabled_plugins",
            $"RABBITMQ_CONF_ENV_FILE={_root}/none", // The system's settings must not apply.
            $"RABBITMQ_ADVANCED_CONFIG_FILE={_root}/none",
            Installed.Server, "-noshell", "-eval", Control.ReplaceLineEndings(" "),
        ]);
        await _node.SaysAsync(Ready);
    }

    /// <summary>A node that finds no name service starts one as a daemon, which nobody would stop.</summary>
    private async Task UntilNamesListenAsync()
    {
        using CancellationTokenSource timeout = new(ChildProcess.StepTimeout);
        while (OutsideProgram.ErrorOf("sh", "-c", $"\"$0\" -port {_ports[2]} -names >/dev/null", Installed.Epmd!) is not null)
        {
            await Task.Delay(20, timeout.Token);
        }
    }
}

/// <summary>A test that needs RabbitMQ, and perhaps these programs on the PATH.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class RabbitFactAttribute : ProgramFactAttribute
{
    public RabbitFactAttribute(params string[] names) => Skip = RabbitServer.SkipReason ?? OutsideProgram.SkipReason(names);
}

/// <inheritdoc cref="RabbitFactAttribute"/>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class RabbitTheoryAttribute : ProgramTheoryAttribute
{
    public RabbitTheoryAttribute(params string[] names) => Skip = RabbitServer.SkipReason ?? OutsideProgram.SkipReason(names);
}
