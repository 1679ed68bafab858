using Bft.Node;
using Bft.Protocol;

namespace Bft.Compatibility.Tests;

/// <summary>Runs the released witnesses in this process, because the command line cannot choose small segments.</summary>
internal sealed class Witnesses : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _running;

    public Witnesses(ClusterFolder folder, long segmentBytes)
        : this(ClusterFolder.Witnesses.Select(index => OptionsOf(folder, index, segmentBytes)))
    {
    }

    public Witnesses(IEnumerable<NodeOptions> witnesses) =>
        _running = Task.WhenAll(witnesses.Select(options => Task.Run(() => NodeHost.RunAsync(options, _stop.Token))));

    public static NodeOptions OptionsOf(ClusterFolder folder, int index, long segmentBytes) => new()
    {
        ClusterFile = folder.Yaml,
        KeyFile = folder.PathOf($"witness-{index}/witness.key"),
        TlsCertificateFile = folder.PathOf($"witness-{index}/tls.pem"),
        DataDirectory = folder.WitnessData(index),
        Edge = EdgeLimits.Default with { JournalSegmentBytes = segmentBytes },
    };

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
    }
}
