using System.IO.Pipelines;
using Bft.Wire;
using Grpc.AspNetCore.Server;
using Grpc.Reflection;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Bft.Node;

/// <summary>
/// Builds the gRPC server. It accepts only HTTP/2, over TLS 1.3 or the Unix socket, and sets explicit limits in place
/// of Kestrel's defaults.
/// </summary>
internal static class GrpcServer
{
    private const int HeaderBytesMax = 16 * 1024;
    private const int HeaderCountMax = 32;

    public static WebApplication Build(NodeIdentity identity, EdgeLimits limits, ConnectionLimiter limiter, WitnessService witness, PeerService peer)
    {
        BlockPool pool = new();
        WebApplicationBuilder builder = WebHosts.CreateBuilder();
        UseTransport(builder, limits, pool);
        builder.WebHost.ConfigureKestrel(kestrel => Configure(kestrel, identity, limits, limiter, pool));
        builder.WebHost.UseSockets(sockets => sockets.CreateBoundListenSocket = WitnessSocket.Bind);
        BoundedTransport.AddTo(builder.Services, limits.SocketsMax);
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = limits.StopTimeout / 2);
        builder.Services.AddGrpc(grpc =>
        {
            grpc.MaxReceiveMessageSize = FrameLimits.MessageBytesMax(identity.Cluster.Limits);
            grpc.Interceptors.Add<CallStreams>();
        });

        // The size limit does not cover what a compressed message expands to. AddGrpc puts gzip back if it is cleared there.
        builder.Services.PostConfigure<GrpcServiceOptions>(grpc => grpc.CompressionProviders.Clear());
        AddReflection(builder.Services);
        builder.Services.AddSingleton<CallStreams>();
        builder.Services.AddSingleton<HealthService>();
        builder.Services.AddSingleton(witness);
        builder.Services.AddSingleton(peer);
        WebApplication app = builder.Build();
        app.Use(new CallAdmission(limiter).ServeAsync);
        app.MapGrpcService<WitnessService>();
        app.MapGrpcService<PeerService>();
        app.MapGrpcService<HealthService>();
        app.MapGrpcService<ReflectionServiceImpl>();
        app.MapGrpcService<ReflectionV1ServiceImpl>();
        return app;
    }

    /// <summary>Sets up Kestrel's buffers for long calls. The benchmark's bare server shares them, to be comparable.</summary>
    public static void UseTransport(WebApplicationBuilder builder, EdgeLimits limits, BlockPool pool)
    {
        builder.WebHost.UseKestrelCore().UseKestrelHttpsConfiguration().ConfigureKestrel(kestrel =>
        {
            // Streams last and idle: heartbeats of our own tell a dead one.
            kestrel.Limits.MaxRequestBodySize = null;
            kestrel.Limits.MinRequestBodyDataRate = null;
            kestrel.Limits.MinResponseDataRate = null;

            // Several bodies on their way to a subscriber, not one after the other.
            kestrel.Limits.MaxResponseBufferSize = limits.ResponseBufferBytes;
        });
        builder.WebHost.UseSockets(sockets =>
        {
            sockets.MaxReadBufferSize = limits.TransportBufferBytes;

            // A block for each connection, idle ones too, of which there are at most ConnectionsMax and StrangersMax; otherwise each read is two system calls.
            sockets.WaitForDataBeforeAllocatingBuffer = false;
        });
        builder.Services.AddSingleton<IMemoryPoolFactory<byte>>(pool);
    }

    private static void Configure(KestrelServerOptions kestrel, NodeIdentity identity, EdgeLimits limits, ConnectionLimiter limiter, BlockPool pool)
    {
        kestrel.AddServerHeader = false;

        // The connection limiter chooses which connections to close, and the transport bounds the open sockets.
        kestrel.Limits.MaxConcurrentConnections = limits.SocketsMax;
        kestrel.Limits.MaxConcurrentUpgradedConnections = 0;
        kestrel.Limits.MaxRequestHeadersTotalSize = HeaderBytesMax;
        kestrel.Limits.MaxRequestHeaderCount = HeaderCountMax;
        kestrel.Limits.RequestHeadersTimeout = limits.HelloTimeout;
        kestrel.Limits.KeepAliveTimeout = limits.MessageTimeout; // of a connection without a call

        Http2Limits http2 = kestrel.Limits.Http2;
        http2.MaxStreamsPerConnection = limits.CallsPerConnectionMax;
        http2.MaxRequestHeaderFieldSize = HeaderBytesMax / 2;
        // Kestrel returns credit when half of its window is used, and the other half must hold our widest one.
        http2.InitialStreamWindowSize = 4 * limits.StreamWindowBytesMax;
        http2.InitialConnectionWindowSize = limits.ConnectionWindowBytes;
        http2.KeepAlivePingDelay = TimeSpan.FromSeconds(10);
        http2.KeepAlivePingTimeout = TimeSpan.FromSeconds(20);

        // First: who finds the address finds the socket.
        if (identity.Self.Socket is { } path)
        {
            kestrel.ListenUnixSocket(path, listen =>
            {
                listen.Protocols = HttpProtocols.Http2;
                listen.Use(next => connection => limiter.ServeAsync(connection, next));
                listen.Use(next => connection => GuardedAsync(connection, next));
            });
        }

        kestrel.Listen(identity.Listen, listen =>
        {
            listen.Protocols = HttpProtocols.Http2;

            // The limiter runs before TLS, so that an unfinished handshake counts as an unauthenticated connection.
            listen.Use(next => connection => limiter.ServeAsync(connection, next));
            listen.UseHttps(new TlsHandshakeCallbackOptions
            {
                HandshakeTimeout = limits.HelloTimeout,
                OnConnection = handshake =>
                {
                    TlsCertificate certificate = identity.Certificate;
                    handshake.Connection.Features.GetRequiredFeature<ConnectionState>().Pin = certificate.Pin;
                    return ValueTask.FromResult(certificate.ServerOptions());
                },
            });
            listen.Use(next => connection =>
            {
                connection.Features.GetRequiredFeature<ConnectionState>().HasTls = true;
                return GuardedAsync(connection, next);
            });
        });

        async Task GuardedAsync(ConnectionContext connection, ConnectionDelegate next)
        {
            ConnectionState state = connection.Features.GetRequiredFeature<ConnectionState>();
            WindowWriter windows = state.Windows = new WindowWriter(limits.StreamWindowBytes, pool, state.Time);
            Task writing = windows.CopyToAsync(state.Traffic.Count(
                connection.Features.Get<ISslStreamFeature>()?.SslStream ?? connection.Transport.Output.AsStream(leaveOpen: true)));
            connection.Transport = new GuardedTransport(new FrameGuard(connection.Transport.Input, state, limits), windows.Writer);
            try
            {
                await next(connection);
            }
            finally
            {
                await windows.Writer.CompleteAsync();
                await writing;
            }
        }
    }

    private sealed record GuardedTransport(PipeReader Input, PipeWriter Output) : IDuplexPipe;

    /// <summary>AddGrpcReflection looks for the descriptors in a way that trimming breaks, so they are listed here.</summary>
    private static void AddReflection(IServiceCollection services)
    {
        services.AddSingleton(_ => new ReflectionServiceImpl(Descriptors()));
        services.AddSingleton(_ => new ReflectionV1ServiceImpl(Descriptors()));

        static Google.Protobuf.Reflection.ServiceDescriptor[] Descriptors() =>
        [
            .. Wire.Services.Contracts.Files.SelectMany(file => file.Services),
            Grpc.Health.V1.Health.Descriptor,
            Grpc.Reflection.V1Alpha.ServerReflection.Descriptor,
            Grpc.Reflection.V1.ServerReflection.Descriptor,
        ];
    }
}
