using System.Net;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;

namespace Bft.Node.Tests.Support;

/// <summary>One gRPC service on loopback without TLS, behind the witness's interceptor.</summary>
internal sealed class GrpcHost : IAsyncDisposable
{
    private readonly WebApplication _app;

    private GrpcHost(WebApplication app)
    {
        _app = app;
        Channel = GrpcChannel.ForAddress(app.Urls.Single(), new GrpcChannelOptions { HttpHandler = new SocketsHttpHandler { UseProxy = false }, DisposeHttpClient = true });
    }

    public GrpcChannel Channel { get; }

    public static async Task<GrpcHost> StartAsync<TService>(TService service)
        where TService : class
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, listen => listen.Protocols = HttpProtocols.Http2));
        builder.Services.AddGrpc(grpc => grpc.Interceptors.Add<CallStreams>());
        builder.Services.AddSingleton(service);
        WebApplication app = builder.Build();
        app.MapGrpcService<TService>();
        await app.StartAsync();
        return new GrpcHost(app);
    }

    public static Task<RpcException> FailureOf(Task call) => Assert.ThrowsAsync<RpcException>(() => call.WaitAsync(LocalCluster.Patience));

    public ValueTask DisposeAsync()
    {
        Channel.Dispose();
        return _app.DisposeAsync();
    }
}
