using System.Globalization;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Bft.Bench.Measuring;
using Bft.Bench.Running;
using Bft.Cli.Processes;
using Bft.Wire.Dialing;
using Grpc.Core;
using Grpc.Net.Client;

namespace Bft.Bench.Floors;

/// <summary>One <see cref="DiscardParty"/> for each witness of a cluster, with the same kind of connection.</summary>
internal sealed class BareCluster : IAsyncDisposable
{
    private const int WindowBytes = 4 * 1024 * 1024; // as the client's
    private const int BatchBytesMax = 64 * 1024 * 1024;

    private readonly WitnessProcess[] _processes;
    private readonly List<GrpcChannel> _channels = [];

    /// <param name="cluster">Lends its TLS keys, or the folder of its sockets.</param>
    /// <param name="folder">For the files that are written.</param>
    /// <param name="flushes">How many flushes each write is followed by, on average.</param>
    public BareCluster(BenchCluster cluster, string folder, double flushes)
    {
        Addresses = [.. FreePorts.Take(cluster.Count).Select((port, index) => cluster.File.Witnesses[index].Socket is { } socket
            ? Path.ChangeExtension(socket, "bare")
            : string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{port}"))];

        // A killed server leaves its socket, and the next one could not listen there.
        foreach (string stale in Addresses.Where(Path.IsPathRooted))
        {
            File.Delete(stale);
        }

        _processes = [.. Addresses.Select((address, index) => WitnessProcess.Start(index, BenchProgram.Start(
            DiscardParty.Arguments(cluster.DirectoryOf(index), address, Path.Combine(folder, $"discard-{index}"), flushes))))];
    }

    public IReadOnlyList<string> Addresses { get; }

    public IReadOnlyCollection<int> Ids => [.. _processes.Select(process => process.Id)];

    public Task WhenReadyAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(_processes.Select(process => process.WhenReadyAsync(cancellationToken)));

    public CallInvoker Connect(string address)
    {
#pragma warning disable CA5359 // Bytes without meaning: whoever takes them may.
        SslClientAuthenticationOptions anybody = new() { EnabledSslProtocols = SslProtocols.Tls13, RemoteCertificateValidationCallback = static (_, _, _, _) => true };
#pragma warning restore CA5359
        SocketsHttpHandler handler = new() { UseProxy = false, UseCookies = false, InitialHttp2StreamWindowSize = WindowBytes, SslOptions = anybody };
        EndPoint server = DiscardParty.EndPointOf(address);
        handler.ConnectCallback = async (_, cancellationToken) =>
        {
            Socket socket = server is IPEndPoint
                ? new(server.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true }
                : new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            await socket.ConnectAsync(server, cancellationToken);
            return new GatheringStream(new NetworkStream(socket, ownsSocket: true), Monotonic.Time);
        };

        Uri uri = new(server is IPEndPoint ? "https://" + address : "http://localhost");
        GrpcChannel channel = GrpcChannel.ForAddress(uri, new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true, MaxReceiveMessageSize = BatchBytesMax });
        _channels.Add(channel);
        return channel.CreateCallInvoker();
    }

    public async ValueTask DisposeAsync()
    {
        _channels.ForEach(channel => channel.Dispose());
        foreach (WitnessProcess process in _processes)
        {
            await process.KillAsync();
            process.Dispose();
        }
    }
}
