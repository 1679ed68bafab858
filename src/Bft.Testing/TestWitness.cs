using System.Net.Sockets;
using System.Text;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Node;
using Bft.Protocol.Membership;
using Bft.Storage;

namespace Bft.Testing;

/// <summary>One witness of a test cluster: its keys, its port, and its task while it runs.</summary>
internal sealed class TestWitness : IAsyncDisposable
{
    private readonly Socket _reservation = LoopbackPort.Reserve();
    private CancellationTokenSource? _stop;

    public TestWitness(int index, string folder, string clusterFile)
    {
        string keyFile = Path.Combine(folder, "witness.key");
        Options = new() { ClusterFile = clusterFile, KeyFile = keyFile, DataDirectory = Path.Combine(folder, "data") };
        Uri address = new($"https://{_reservation.LocalEndPoint}");
        PublicKey key = KeyGenerator.CreateSigningKey(keyFile);
        (string certificate, Digest pin) = KeyGenerator.CreateTlsKey(Path.Combine(folder, "tls.key"), key, address.IdnHost);
        File.WriteAllText(Path.Combine(folder, "tls.crt"), certificate);
        Entry = new WitnessEntry(new WitnessIndex(index), address, key, pin);
    }

    public WitnessEntry Entry { get; }

    public NodeOptions Options { get; }

    /// <summary>Ends when the last run has stopped, and fails as it failed.</summary>
    public Task Ended { get; private set; } = Task.CompletedTask;

    /// <summary>Completes when the witness has passed its start-up check, and fails if the witness does.</summary>
    public Task Acknowledging { get; private set; } = Task.CompletedTask;

    public Task StartAsync(Action<string>? onLine, NodeOptions? options = null)
    {
        CancellationTokenSource stop = _stop is null ? _stop = new() : throw new InvalidOperationException($"Witness {Entry.Index.Value} is already running.");
        LogWatch log = new(onLine);
        Ended = Task.Run(() => NodeHost.RunAsync((options ?? Options) with { Log = log }, stop.Token));
        Acknowledging = Task.WhenAny(log.Acknowledging.Task, Ended).Unwrap();
        return Task.WhenAny(log.Listening.Task, Ended).Unwrap();
    }

    public async Task StopAsync()
    {
        using CancellationTokenSource? stop = Interlocked.Exchange(ref _stop, null);
        await (stop?.CancelAsync() ?? Task.CompletedTask).ConfigureAwait(false);
        await Ended.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync().ConfigureAwait(false);
        _reservation.Dispose();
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
