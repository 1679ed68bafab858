using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Amazon.Runtime;
using Bft.Configuration;

namespace Bft.Node;

/// <summary>Makes the SDK's connections, which report their progress to the call's <see cref="StallTimeout"/>.</summary>
internal sealed class StoreConnections : HttpClientFactory, IDisposable
{
    /// <summary>It is shorter than a call's timeout, so that a retry can reach another of the store's addresses.</summary>
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);

    private readonly HttpClient _http;

    /// <param name="caFile">The certificate authorities to trust. Null means the system's.</param>
    /// <exception cref="ClusterFileException">That file is unreadable or has no certificate.</exception>
    public StoreConnections(string? caFile)
    {
        X509ChainPolicy? trust = caFile is null ? null : TrustOf(caFile);
        SocketsHttpHandler handler = new()
        {
            AllowAutoRedirect = false,
            UseProxy = false,
            ActivityHeadersPropagator = null,
            ConnectCallback = ConnectAsync,
            SslOptions = { CertificateChainPolicy = trust },

            // A store's addresses change, and only a new connection looks its name up again.
            PooledConnectionLifetime = TimeSpan.FromMinutes(5),
        };
        _http = new HttpClient(handler) { Timeout = Timeout.InfiniteTimeSpan };
    }

    public override HttpClient CreateHttpClient(IClientConfig clientConfig) => _http;

    public override bool UseSDKHttpClientCaching(IClientConfig clientConfig) => false;

    public override bool DisposeHttpClientsAfterUse(IClientConfig clientConfig) => false;

    public void Dispose() => _http.Dispose();

    private static X509ChainPolicy TrustOf(string path)
    {
        X509ChainPolicy policy = new()
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
        };
        try
        {
            policy.CustomTrustStore.ImportFromPem(SettingsFile.Read(path, "Check caFile in the tiering file."));
        }
        catch (CryptographicException error)
        {
            throw new ClusterFileException(path, 0, "a certificate in the file is malformed.", error);
        }

        return policy.CustomTrustStore.Count > 0
            ? policy
            : throw new ClusterFileException(path, 0, "the file must have at least one certificate in PEM format.");
    }

    private static async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        using CancellationTokenSource timeout = TimeProvider.System.StartTimeout(ConnectTimeout, cancellationToken);
        Socket? socket = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(context.DnsEndPoint, timeout.Token).ConfigureAwait(false);
            (WatchedStream stream, socket) = (new WatchedStream(socket), null);
            return stream;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new SocketException((int)SocketError.TimedOut);
        }
        finally
        {
            socket?.Dispose();
        }
    }

    /// <summary>HTTP/1.1 writes a request and reads the body of its answer on behalf of one call at a time.</summary>
    private sealed class WatchedStream(Socket socket) : NetworkStream(socket, ownsSocket: true)
    {
        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            int count = await base.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
            StallTimeout.Current?.OnRead(count);
            return count;
        }

        public override int Read(Span<byte> buffer) => OnRead(base.Read(buffer));

        public override int Read(byte[] buffer, int offset, int count) => OnRead(base.Read(buffer, offset, count));

        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            StallTimeout.Current?.Watch(Socket);
            StallTimeout.Current?.OnWritten(buffer.Length);
            return base.WriteAsync(buffer, cancellationToken);
        }

        private static int OnRead(int count)
        {
            StallTimeout.Current?.OnRead(count);
            return count;
        }
    }
}
