using System.Net;
using System.Net.Sockets;
using Bft.Client;
using Bft.Messaging;
using Bft.ServiceDefaults;
using Bft.Storage;
using Bft.Wire.Frames;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Starts a gateway's parts, and stops them in order.</summary>
internal static class GatewayHost
{
    private static readonly TimeSpan StartWait = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan StopWait = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan HealthInterval = TimeSpan.FromSeconds(2);

    /// <summary>Runs until the token is cancelled.</summary>
    /// <exception cref="GatewayException">A port or the data directory is in use.</exception>
    public static async Task RunAsync(BftClient client, GatewayOptions options, CancellationToken cancellationToken)
    {
        string folder = Path.Combine(client.DataDirectory!, "gateway", $"{client.Cluster.Committee.Cluster.ToString()[..16]}-{client.Identity.ToString()[..16]}");
        FileDisk.At(folder);
        using DirectoryLock directory = DirectoryLock.TryTake(folder)
            ?? throw new GatewayException($"another gateway is using {folder}. Each gateway needs its own key.");
        NodeLog LogTo(TextWriter output) => new(output, null, options.LogFormat, options.LogLevel) { Process = "gateway" };
        await using LogQueue lines = new(options.Log, (output, count) => LogTo(output).LogLinesDropped(count));
        using Monitoring monitoring = new(LogTo(lines));
        await using MessageBus bus = client.CreateBus();
        await using PublisherPool publishers = new(client, new PublisherOptions { DisposeTimeout = TimeSpan.FromSeconds(2) }, Limits.Topics);
        using CancellationTokenSource stopping = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using CancellationTokenSource stopped = new();
        Hub hub = new(bus, publishers, options, monitoring, folder, stopping.Token);
        Broker broker = new(hub);
        using HttpApi api = new(hub, (input, output, address) => MqttConnection.ServeAsync(broker, input, output, address));
        Task saving = Task.Run(() => hub.State.RunAsync(stopped.Token), CancellationToken.None);
        Task[] loops =
            [broker.RunAsync(), SettingsReport.RunAsync(hub), .. hub.Feeds.Select(feed => Task.Run(feed.RunAsync, CancellationToken.None))];
        try
        {
            await ServeAsync(hub, publishers, broker, api, Task.WhenAny([saving, .. loops]));
        }
        finally
        {
            await stopping.CancelAsync();
            await Task.WhenAll(loops).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await stopped.CancelAsync();
        }

        await Task.WhenAll([saving, .. loops]);
        monitoring.Log.Stopped();
    }

    private static async Task ServeAsync(Hub hub, PublisherPool publishers, Broker broker, HttpApi api, Task ended)
    {
        (GatewayOptions options, ILogger log) = (hub.Options, hub.Monitoring.Log);
        bool hasQuorum = false;
        using TelemetryExport? telemetry = TelemetryExport.Start("bft-gateway", null, hub.Monitoring.Meter, options.Metrics is not null, options.Collector);
        await using WebApplication? metrics = await MetricsServer.StartAsync(options.Metrics, telemetry, () =>
            Volatile.Read(ref hasQuorum) && hub.Feeds.All(feed => feed.Ready.IsCompleted) ? new Probe(true, true, "serving") : new Probe(true, false, "no quorum"));
        await Task.WhenAll(hub.WrittenTopics.Select(topic => publishers.OpenAsync(topic, CancellationToken.None))).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAll(hub.Feeds.Select(feed => feed.Ready)).WaitAsync(StartWait, hub.Stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (hub.Stopping.IsCancellationRequested)
        {
            return;
        }

        foreach (TopicFeed late in hub.Feeds.Where(feed => !feed.Ready.IsCompleted))
        {
            log.TopicNotReady(late.Topic.Name);
        }

        List<(string Scheme, ListenOptions Options)> listeners = [];
        await using WebApplication server = Build(broker, api, listeners);
        try
        {
            await server.StartAsync(CancellationToken.None);
        }
        catch (Exception error) when (error is IOException or SocketException)
        {
            throw new GatewayException($"{error.Message.TrimEnd('.')}. Choose another address with --mqtt or --http.", error);
        }

        string addresses = string.Join(" and ", listeners.Select(one => $"{one.Scheme}{(options.Certificates is null ? "" : "s")}://{one.Options.IPEndPoint}"));
        log.Ready(addresses);
        for (; metrics is not null && !ended.IsCompleted; await Task.WhenAny(ended, Task.Delay(HealthInterval, CancellationToken.None)))
        {
            Task<WitnessHealth[]> asking = hub.Client.GetBriefStatusAsync(hub.Stopping);
            await Task.WhenAny(asking, ended);
            Volatile.Write(ref hasQuorum, asking.IsCompletedSuccessfully
                && (await asking).Count(witness => witness.Status?.State == WitnessState.Serving) >= hub.Client.Cluster.Committee.Size.Quorum);
        }

        await ended;
        using CancellationTokenSource limit = new(StopWait);
        await server.StopAsync(limit.Token);
    }

    private static WebApplication Build(Broker broker, HttpApi api, List<(string, ListenOptions)> listeners)
    {
        GatewayOptions options = broker.Hub.Options;
        WebApplicationBuilder builder = WebHosts.CreateBuilder();
        builder.WebHost.UseKestrelCore().UseKestrelHttpsConfiguration().ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.Limits.MaxConcurrentConnections = kestrel.Limits.MaxConcurrentUpgradedConnections = Limits.Connections;
            kestrel.Limits.MaxRequestBodySize = Limits.PacketBytes;
            kestrel.Limits.RequestHeadersTimeout = TimeSpan.FromSeconds(10);
            kestrel.Limits.MinResponseDataRate = null; // A slow reader is slowed, and not cut off.
            Listen(kestrel, "http", options.Http, _ => { });
            Listen(kestrel, "mqtt", options.Mqtt, listen => listen.Run(connection =>
                MqttConnection.ServeAsync(broker, connection.Transport.Input, connection.Transport.Output, $"{connection.RemoteEndPoint}")));
        });
        builder.WebHost.UseSockets(sockets => sockets.MaxReadBufferSize = 64 * 1024);
        BoundedTransport.AddTo(builder.Services, 2 * Limits.Connections);
        WebApplication server = builder.Build();
        server.UseWebSockets();
        server.Run(api.ServeAsync);
        return server;

        void Listen(KestrelServerOptions kestrel, string scheme, IPEndPoint? address, Action<ListenOptions> serve)
        {
            if (address is null)
            {
                return;
            }

            kestrel.Listen(address, listen =>
            {
                listen.Protocols = scheme == "http" ? HttpProtocols.Http1 : HttpProtocols.None;
                if (options.Certificates is { } chain)
                {
                    listen.UseHttps(chain[0], https => https.ServerCertificateChain = chain);
                }

                serve(listen);
                listeners.Add((scheme, listen));
            });
        }
    }
}
