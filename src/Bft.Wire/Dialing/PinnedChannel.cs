using System.Net.Security;
using System.Runtime.CompilerServices;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Bft.Crypto;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;

namespace Bft.Wire.Dialing;

/// <summary>A gRPC channel to one witness: TLS 1.3 to a pinned key, or its Unix socket. It dials with the first call.</summary>
/// <remarks>The certificate's names, dates and issuer are ignored, because cluster.yaml names the key itself.</remarks>
internal sealed class PinnedChannel : IDisposable
{
    private static readonly Uri Local = new("http://localhost");

    private readonly Func<Digest, bool> _accepts;
    private readonly GrpcChannel _channel;
    private volatile StrongBox<Digest> _pin;

    static PinnedChannel()
    {
        UserCertificateStores.EnsureLocated();

        // macOS offers TLS 1.3 only through its Network framework, which .NET uses only if this switch is on.
        const string NetworkFramework = "System.Net.Security.UseNetworkFramework";
        if (OperatingSystem.IsMacOS() && !AppContext.TryGetSwitch(NetworkFramework, out _))
        {
            AppContext.SetSwitch(NetworkFramework, isEnabled: true);
        }
    }

    /// <param name="address">The witness's address.</param>
    /// <param name="accepts">Decides whether the pin of the key that the witness shows is the right one.</param>
    /// <param name="settings">Timeouts and sizes.</param>
    public PinnedChannel(Uri address, Func<Digest, bool> accepts, ChannelSettings settings)
    {
        _accepts = accepts;
        _pin = new StrongBox<Digest>(settings.ConnectLocally is null ? settings.InitialPin : default);
        Uri? proxy = settings.ConnectLocally is null ? settings.Proxy : null;
        Dialer dialer = new(settings.ConnectLocally, isProxy: proxy is not null);
        SocketsHttpHandler handler = new()
        {
            UseProxy = proxy is not null,
            Proxy = proxy is null ? null : ProxyAddress.ToWebProxy(proxy),
            ActivityHeadersPropagator = null, // The application's trace ids and baggage are not for the witnesses.
            UseCookies = false,
            AllowAutoRedirect = false,
            ConnectTimeout = settings.ConnectTimeout,
            PooledConnectionIdleTimeout = Timeout.InfiniteTimeSpan,
            EnableMultipleHttp2Connections = !settings.IsPeer,
            InitialHttp2StreamWindowSize = settings.WindowBytes,
            KeepAlivePingDelay = TimeSpan.FromSeconds(settings.IsPeer ? 5 : 10),
            KeepAlivePingTimeout = TimeSpan.FromSeconds(10),
            KeepAlivePingPolicy = settings.IsPeer ? HttpKeepAlivePingPolicy.Always : HttpKeepAlivePingPolicy.WithActiveRequests,

            // Without a callback, gRPC dials by itself and waits up to two minutes between attempts.
            ConnectCallback = async (connection, cancellationToken) => Traffic.Count(new GatheringStream(
                await dialer.ConnectAsync(connection.DnsEndPoint, cancellationToken).ConfigureAwait(false), TimeProvider.System)),
            SslOptions = new SslClientAuthenticationOptions
            {
                EnabledSslProtocols = SslProtocols.Tls13,
                CertificateChainPolicy = OfflineChainPolicy(),
                RemoteCertificateValidationCallback = (_, certificate, _, _) => IsPinned(certificate),
            },
        };
        _channel = GrpcChannel.ForAddress(settings.ConnectLocally is null ? address : Local, new GrpcChannelOptions
        {
            HttpHandler = handler,
            DisposeHttpClient = true,
            MaxReceiveMessageSize = settings.MessageBytesMax,
            CompressionProviders = [], // The size limit does not cover what a compressed reply expands to.
        });
        Calls = _channel.Intercept(CallFailures.Instance);
    }

    /// <summary>Starts calls. A write or read that fails on them throws <see cref="RpcException"/>.</summary>
    public CallInvoker Calls { get; }

    public Traffic Traffic { get; } = new();

    /// <summary>The pin of the key that the witness showed last, which a hello signs. It is zero on a Unix socket.</summary>
    public Digest Pin => _pin.Value;

    /// <summary>The SHA-256 of the certificate's SubjectPublicKeyInfo.</summary>
    public static Digest PinOf(X509Certificate2 certificate) => Sha256.Hash(certificate.PublicKey.ExportSubjectPublicKeyInfo());

    public void Dispose() => _channel.Dispose();

    /// <summary>
    /// The runtime builds a certificate's chain before the pin is checked. By default it then downloads whatever URL
    /// the certificate names, and opens certificate stores in the home directory.
    /// </summary>
    internal static X509ChainPolicy OfflineChainPolicy() => new()
    {
        DisableCertificateDownloads = true,
        RevocationMode = X509RevocationMode.NoCheck,
        TrustMode = X509ChainTrustMode.CustomRootTrust,
    };

    private bool IsPinned(X509Certificate? certificate)
    {
        if (certificate is not X509Certificate2 shown)
        {
            return false;
        }

        Digest pin = PinOf(shown);
        if (!_accepts(pin))
        {
            // Returning false would leave only the runtime's sentence about a rejected certificate.
            throw new DialException(
                $"The witness presented a TLS key with the pin {pin}, which is not its pin in cluster.yaml. "
                + "Either its key was replaced, or another server answers at this address.");
        }

        _pin = new StrongBox<Digest>(pin);
        return true;
    }
}
