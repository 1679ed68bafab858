using System.CommandLine;
using System.Net;
using System.Runtime.InteropServices;
using Bft.Cli.Clusters;
using Bft.Cli.Dashboard;
using Bft.Cli.Gateways;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Gateway;
using Bft.Node;
using Bft.Protocol.Model;

namespace Bft.Cli.Dev;

/// <summary>`bft dev`: runs a whole cluster in this process, with the gateway and the dashboard.</summary>
internal sealed class DevCommand(Session session, ClusterFolder folder, CancellationToken stopping)
{
    private const string AmqpTopic = "amqp";

    private static readonly Option<string?> Place = new("--cluster", "-c")
    {
        HelpName = "DIR",
        Description = "The cluster's directory, which is created if it has no cluster.yaml. Default: ~/.local/share/bft/dev.",
    };

    private static readonly Option<int?> Port =
        PortOption("--port", "The first of a new cluster's four ports. Default: 7400, or the next free ones.");
    private static readonly Option<int?> Mqtt =
        PortOption("--mqtt-port", "The gateway's port for MQTT. Default: 1883, or the next free one.");
    private static readonly Option<int?> Http =
        PortOption("--http-port", "The gateway's port for HTTP. Default: 8080, or the next free one.");
    private static readonly Option<int?> Amqp =
        PortOption("--amqp-port", "The gateway's port for AMQP. Default: 5672, or the next free one.");
    private static readonly Option<int?> Dashboard =
        PortOption("--dashboard-port", $"The dashboard's port. Default: {DashboardServer.DefaultPort}, or a free one.");
    private static readonly Option<bool> NoContext = new("--no-context") { Description = "Leave the current context as it is." };
    private static readonly Option<bool> Verbose =
        new("--verbose") { Description = "Show the whole log, and not only its warnings and errors." };

    private readonly List<DevService> _witnesses = [];
    private volatile bool _isRunning;

    public static Command Create() =>
        new Subcommand("dev", "Run a local cluster with the gateway and the dashboard, for development.", RunAsync)
        {
            Takes = [Place, Port, Mqtt, Http, Amqp, VirtualHostOption.Option, Dashboard, NoContext, Verbose],
            Examples = """
            Examples:
              bft dev
              bft dev --cluster ./cluster --http-port 8081

            While it runs, the cluster is the current context, so other commands need no options. Its data is kept; delete
            the directory to start again. Everything listens on 127.0.0.1 without a password, and one process has
            all keys. The AMQP virtual host / is the topic amqp, unless --vhost names another.
            """,
        };

    private static Option<int?> PortOption(string name, string description)
    {
        Option<int?> option = new(name) { HelpName = "PORT", Description = description };
        Options.Demand(option, port => port is null or (> 0 and <= 65_532), $"{name} must be from 1 to 65532.");
        return option;
    }

    private static async Task RunAsync(Session session)
    {
        CommandException.ThrowIf(session.Get(Place) is "", "--cluster is empty, but must be a directory.");
        ClusterFolder folder = DevFolder.Open(session, session.Get(Place) ?? DevFolder.DefaultPath, session.Get(Port));
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(session.Interrupted);

        // A witness takes SIGHUP for a reload, but here it means that the terminal is gone.
        using PosixSignalRegistration hangUp = PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal =>
        {
            signal.Cancel = true;
            stop.Cancel();
        });
        try
        {
            await new DevCommand(session, folder, stop.Token).RunWitnessesAsync();
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            session.Note($"Stopped. The data stays in {folder.Root}.");
        }
        catch (NodeFailure failure) when (failure.ExitCode == NodeExitCode.DataInUse)
        {
            throw new CommandException(ExitCode.NodeDataInUse,
                $"the cluster in {folder.Root} is running already. For a second one, use --cluster DIR.");
        }
    }

    private async Task RunWitnessesAsync()
    {
        ClusterFile cluster = folder.Load();
        try
        {
            _witnesses.AddRange(cluster.Witnesses.Select(witness => witness.Index.Value).Select(index => new DevService(
                "ready on",
                (log, stop) => NodeHost.RunAsync(
                    new NodeOptions
                    {
                        ClusterFile = folder.ClusterFilePath,
                        KeyFile = folder.WitnessKey(index),
                        DataDirectory = Path.Combine(folder.WitnessDirectory(index), ClusterFolder.DataName),
                        TlsCertificateFile = Path.Combine(folder.WitnessDirectory(index), ClusterFolder.TlsCertificateName),
                        ReloadsOnChange = true,
                        Log = log,
                    },
                    stop),
                Show)));
            await WaitAsync(Task.WhenAll(_witnesses.Select(witness => witness.Ready)));
            await WaitAsync(SetUpQueuesAsync(cluster));
            DevOrderers orderers = new(folder, session.Time, notice => Show(
                $"orderer {(notice.IsWarning ? $"warning[{Orders.OrdererProcess.Notice.Id}]: " : "")}{notice.Description}"));
            await WaitAsync(orderers.AddClientAsync(cluster, stopping));
            await RunClientsAsync(cluster, orderers);
        }
        finally
        {
            await Task.WhenAll(_witnesses.Select(witness => witness.StopAsync()));
        }
    }

    /// <summary>Lets a new cluster delete what its queues have finished. The marker outlasts a first start that fails.</summary>
    private async Task SetUpQueuesAsync(ClusterFile cluster)
    {
        string marker = DevFolder.NewMarkerOf(folder);
        if (!File.Exists(marker))
        {
            return;
        }

        await using BftClient admin = BftClient.Connect(new BftClientOptions { Cluster = cluster, KeyFile = folder.AdminKey });
        await admin.Directory.ChangeAsync(
            edit =>
            {
                edit.SetTopic(new DirectoryTopic(AmqpTopic, ["*"], ["*"]));
                edit.KeepUntilDone(AmqpTopic, [DevFolder.Gateway]);
            },
            stopping);
        File.Delete(marker);
    }

    /// <summary>The gateway stops before the witnesses, because it publishes its clients' wills.</summary>
    private async Task RunClientsAsync(ClusterFile cluster, DevOrderers orderers)
    {
        await using BftClient forDashboard = Connect(cluster, DevFolder.Client, StatusHistory.AnswerTime);
        await using BftClient forGateway = Connect(cluster, DevFolder.Gateway, TimeSpan.FromSeconds(5));
        await using DashboardServer dashboard =
            await DashboardServer.StartAsync(forDashboard, session.Time, session.Get(Dashboard), allowsAnyLocalUser: true);
        GatewayOptions options = OptionsOf(forGateway);
        DevService gateway = new("ready on", (log, stop) => GatewayHost.RunAsync(forGateway, options with { Log = log }, stop), Show);
        DevService ordering = new("", (_, stop) => orderers.RunAsync(forGateway, isFollowing: options.Amqp is not null, stop), Show);
        try
        {
            await WaitAsync(gateway.Ready, gateway.Ended);
            using DevContext? context = session.Get(NoContext) ? null : DevContext.Use(session, folder);
            Announce(cluster, dashboard.Address, options, context?.Name);
            _isRunning = true;
            await WaitAsync(gateway.Ended);
        }
        finally
        {
            _isRunning = false;
            await Task.WhenAll(gateway.StopAsync(), ordering.StopAsync());
        }
    }

    /// <summary>A cluster whose cluster.yaml grants only certain topics goes on without AMQP, unless that was asked for.</summary>
    private GatewayOptions OptionsOf(BftClient client)
    {
        VirtualHostOptions[] named = VirtualHostOption.Parse(session, name => new Topic(name));
        VirtualHostOptions[] hosts = named.Any(host => host.Name == "/" || host.Topic.Name == AmqpTopic)
            ? named
            : [new("/", new Topic(AmqpTopic)), .. named];
        bool servesAmqp = named.Length > 0 || session.Has(Amqp) || client.Cluster.MayPublish(hosts[0].Topic, client.Identity);
        GatewayOptions options = new()
        {
            Mqtt = AddressOf(Mqtt, 1883),
            Http = AddressOf(Http, 8080),
            Amqp = servesAmqp ? AddressOf(Amqp, 5672) : null,
            VirtualHosts = servesAmqp ? hosts : [],
            Topics = [new Topic("*"), .. servesAmqp ? hosts.Select(host => host.Topic) : []],
            AllowsAnyLocalUser = true,
            AllowsRetentionLoss = true, // A refusal would also stop the witnesses, without which nobody can mend the topic.
            Log = TextWriter.Null,
        };
        CommandException.ThrowIfAny(options.WhyIllegal());
        return options;
    }

    /// <summary>Waits for one of the tasks, and fails as soon as a witness does.</summary>
    private async Task WaitAsync(params Task[] tasks) =>
        await await Task.WhenAny([.. tasks, .. _witnesses.Select(witness => witness.Ended)]).WaitAsync(stopping);

    private BftClient Connect(ClusterFile cluster, string preferred, TimeSpan connectTimeout) =>
        BftClient.Connect(new BftClientOptions
        {
            Cluster = cluster,
            WatchedClusterFile = folder.ClusterFilePath,
            ConnectTimeout = connectTimeout,
            KeyFile = cluster.Clients.Select(client => client.Name).OrderBy(name => name != preferred)
            .Select(folder.ClientKey).FirstOrDefault(File.Exists)
            ?? throw new CommandException(
                ExitCode.Usage, $"{folder.Clients} has no key of a client for the gateway and the dashboard."),
        });

    private IPEndPoint AddressOf(Option<int?> option, int usual) =>
        new(IPAddress.Loopback, session.Get(option) ?? Enumerable.Range(usual, 100).FirstOrDefault(DevFolder.IsFree, usual));

    private void Announce(ClusterFile cluster, Uri dashboard, GatewayOptions gateway, string? context)
    {
        session.Event(new ReadyEvent(
            File: folder.ClusterFilePath,
            Context: context,
            Dashboard: dashboard.ToString(),
            Mqtt: $"{gateway.Mqtt}",
            Http: $"{gateway.Http}",
            Amqp: gateway.Amqp?.ToString()));
        string where = context is null ? $" --cluster {Screen.Quoted(folder.Root)}" : "";
        string amqp = gateway.Amqp is null
            ? $"off, because cluster.yaml does not grant the topic {AmqpTopic}"
            : $"amqp://{gateway.Amqp}{(gateway.Amqp.Port == 5672 || session.Has(Amqp) ? "" : " (another program has the port 5672)")}";
        session.Answer($"""
            The cluster is ready, with {cluster.Witnesses.Count} witnesses.
              Settings   {folder.ClusterFilePath}{(context is null ? "" : $" (context {context})")}
              Dashboard  {dashboard}
              Gateway    mqtt://{gateway.Mqtt} and http://{gateway.Http}
              AMQP       {amqp}
            """);
        session.Say($"""

            Try a work queue in another terminal:
              {Screen.Program} publish jobs --message hello{where}
              {Screen.Program} consume jobs --group workers{where}

            Press Ctrl-C to stop.
            """);
    }

    /// <summary>Witnesses that start or stop together warn of each other, which means nothing here.</summary>
    private void Show(string line)
    {
        bool Has(string level) => line.Contains($" {level}[", StringComparison.Ordinal);
        if (session.Get(Verbose) || Has("error") || Has("critical") || (_isRunning && Has("warning")))
        {
            Session.Warn(line);
        }
    }
}
