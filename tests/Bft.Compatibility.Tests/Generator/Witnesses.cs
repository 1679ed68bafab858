using Bft.Configuration;
using Bft.Crypto;
using Bft.Node;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Roles;
using Bft.Storage;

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

    /// <summary>
    /// Writes a checkpoint with small index pages into a stopped witness's journal. A running witness writes its first
    /// page at 512 batches of one stream, which would make the fixture several times as large.
    /// </summary>
    public static void WriteCheckpointWithPages(ClusterFolder folder, int index)
    {
        Committee committee = ClusterFile.Load(folder.Yaml).Committee;
        WitnessIndex self = new(index);
        using Ed25519Signer signer = FixtureKeys.Signer($"witness-{index}");
        WitnessRole role = new(committee, self, signer, NodeLimits.Default);
        using WitnessJournal journal = WitnessJournal.Open(
            FileDisk.At(folder.WitnessData(index)),
            new JournalOptions { NewId = new JournalId(1) },
            committee,
            self,
            Ed25519.Instance,
            role,
            new BatchStore(pageRows: 8));
        JournalCommit checkpoint = journal.SealCheckpoint(role);
        checkpoint.Perform();
        journal.OnDurable(checkpoint);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
    }
}
