using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Bft.Bench.Measuring;
using Bft.Node;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;

namespace Bft.Bench.Floors;

/// <summary>A process in a witness's place in the transport floor: the same gRPC and TLS, and <see cref="DiscardService"/> behind it.</summary>
public static class DiscardParty
{
    /// <summary>The command that runs it; hidden.</summary>
    public const string Command = "bench-discard";

    private const int BatchBytesMax = 64 * 1024 * 1024;

    /// <summary>Runs until cancelled.</summary>
    /// <param name="directory">A witness's: its TLS key.</param>
    /// <param name="listen">Where: an address and port, or the absolute path of a Unix socket, which has no TLS.</param>
    /// <param name="journal">A folder for what it writes.</param>
    /// <param name="flushes">Per batch that it is sent.</param>
    /// <param name="log">Is told when it serves.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public static async Task RunAsync(string directory, string listen, string journal, double flushes, TextWriter log, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(log);
        using X509Certificate2 certificate = X509Certificate2.CreateFromPemFile(Path.Combine(directory, "tls.pem"), Path.Combine(directory, "tls.key"));
        await using WebApplication app = Build(EndPointOf(listen), certificate, new DiscardService(new BareJournal(journal, flushes)));
        await app.StartAsync(cancellationToken);
        await log.WriteLineAsync("discards and is ready to serve", cancellationToken);
        await Monotonic.Time.PauseAsync(Timeout.InfiniteTimeSpan, cancellationToken);
        await app.StopAsync(new CancellationToken(canceled: true));
    }

    /// <summary>How to start it.</summary>
    internal static IEnumerable<string> Arguments(string directory, string listen, string journal, double flushes) =>
        [Command, "--directory", directory, "--listen", listen, "--journal", journal, "--flushes", flushes.ToString("R", CultureInfo.InvariantCulture)];

    internal static EndPoint EndPointOf(string listen) => Path.IsPathRooted(listen) ? new UnixDomainSocketEndPoint(listen) : IPEndPoint.Parse(listen);

    private static WebApplication Build(EndPoint listen, X509Certificate2 certificate, DiscardService service)
    {
        WebApplicationBuilder builder = Bft.ServiceDefaults.WebHosts.CreateBuilder();
        EdgeLimits limits = new();
        GrpcServer.UseTransport(builder, limits, new BlockPool());
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.Limits.Http2.InitialStreamWindowSize = limits.StreamWindowBytes;
            kestrel.Limits.Http2.InitialConnectionWindowSize = 64 * limits.StreamWindowBytes;
            kestrel.Listen(listen, options =>
            {
                options.Protocols = HttpProtocols.Http2;
                if (listen is IPEndPoint)
                {
                    options.UseHttps(certificate, https => https.SslProtocols = SslProtocols.Tls13);
                }
            });
        });
        builder.Services.AddGrpc(grpc => grpc.MaxReceiveMessageSize = BatchBytesMax);
        builder.Services.AddSingleton(service);
        WebApplication app = builder.Build();
        app.MapGrpcService<DiscardService>();
        return app;
    }
}
