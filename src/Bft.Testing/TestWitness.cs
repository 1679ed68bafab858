using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Node;
using Bft.Protocol.Membership;
using Bft.Storage;
using PublicKey = Bft.Crypto.PublicKey;

namespace Bft.Testing;

/// <summary>One witness of a test cluster: its keys, its port, and its task while it runs.</summary>
internal sealed class TestWitness : IAsyncDisposable
{
    private readonly string _folder;
    private readonly Socket _reservation = ReservePort();
    private CancellationTokenSource? _stop;
    private Task _running = Task.CompletedTask;

    public TestWitness(int index, string folder)
    {
        _folder = folder;
        PublicKey key = CreateKey(KeyPath);
        using ECDsa tls = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = new CertificateRequest("CN=bft", tls, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddYears(10));
        KeyFile.WriteProtected(Path.Combine(folder, "tls.key"), Encoding.ASCII.GetBytes(tls.ExportPkcs8PrivateKeyPem()));
        File.WriteAllText(Path.Combine(folder, "tls.crt"), certificate.ExportCertificatePem());
        Entry = new WitnessEntry(
            new WitnessIndex(index), new Uri($"https://{_reservation.LocalEndPoint}"), key, Sha256.Hash(certificate.PublicKey.ExportSubjectPublicKeyInfo()));
    }

    public WitnessEntry Entry { get; }

    public string DataDirectory => Path.Combine(_folder, "data");

    /// <summary>Completes when the witness has passed its start-up check, and fails if the witness does.</summary>
    public Task Acknowledging { get; private set; } = Task.CompletedTask;

    private string KeyPath => Path.Combine(_folder, "witness.key");

    public static PublicKey CreateKey(string path)
    {
        byte[] seed = RandomNumberGenerator.GetBytes(Ed25519Signer.SeedLength);
        KeyFile.Create(path, seed);
        using Ed25519Signer signer = new(seed);
        return signer.PublicKey;
    }

    public Task StartAsync(string clusterFile, Action<string>? onLine)
    {
        CancellationTokenSource stop = _stop is null ? _stop = new() : throw new InvalidOperationException($"Witness {Entry.Index.Value} is already running.");
        LogWatch log = new(onLine);
        NodeOptions options = new() { ClusterFile = clusterFile, KeyFile = KeyPath, DataDirectory = DataDirectory, Log = log };
        _running = Task.Run(() => NodeHost.RunAsync(options, stop.Token));
        Acknowledging = Task.WhenAny(log.Acknowledging.Task, _running).Unwrap();
        return Task.WhenAny(log.Listening.Task, _running).Unwrap();
    }

    public async Task StopAsync()
    {
        using CancellationTokenSource? stop = Interlocked.Exchange(ref _stop, null);
        await (stop?.CancelAsync() ?? Task.CompletedTask).ConfigureAwait(false);
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync().ConfigureAwait(false);
        _reservation.Dispose();
    }

    /// <summary>Holding the UDP port of the same number keeps other test clusters away while the witness is stopped.</summary>
    private static Socket ReservePort()
    {
        for (int attempt = 1; ; attempt++)
        {
            // Outgoing connections get higher ports.
            IPEndPoint address = new(IPAddress.Loopback, RandomNumberGenerator.GetInt32(10_000, 32_000));
            Socket reservation = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            try
            {
                reservation.Bind(address);
                using TcpListener probe = new(address);
                probe.Start();
                return reservation;
            }
            catch (SocketException) when (attempt < 1000)
            {
                reservation.Dispose();
            }
        }
    }

    private sealed class LogWatch(Action<string>? onLine) : TextWriter
    {
        public TaskCompletionSource Listening { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Acknowledging { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override Encoding Encoding => Encoding.UTF8;

        public override void WriteLine(string? value)
        {
            value ??= "";
            _ = value.Contains("ready on", StringComparison.Ordinal) && Listening.TrySetResult();
            _ = value.Contains("Start-up check passed", StringComparison.Ordinal) && Acknowledging.TrySetResult();
            onLine?.Invoke(value);
        }
    }
}
