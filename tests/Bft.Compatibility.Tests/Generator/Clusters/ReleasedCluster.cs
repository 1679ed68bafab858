using Bft.Client;
using Bft.Configuration;
using Bft.Node;
using Bft.Protocol;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Compatibility.Tests;

/// <summary>A released cluster whose witnesses start and stop one by one, and whose folder is packed as a fixture.</summary>
internal sealed class ReleasedCluster(string program, string output, CancellationToken cancellationToken)
{
    private readonly Dictionary<int, Witnesses> _running = [];

    // The saved cluster.yaml has the default ports, which a test replaces with free ones.
    private string _yaml = "";

    public ClusterFolder Folder { get; } = new();

    public string Program => program;

    public CancellationToken Timeout => cancellationToken;

    /// <summary>Small segments make the witnesses write checkpoints.</summary>
    public long SegmentBytes { get; set; } = 64 * 1024;

    public Func<int, string?> TieringFileOf { get; set; } = _ => null;

    /// <summary>Writes the keys, and a cluster.yaml that ends with more text. Small messages keep a large message small.</summary>
    public void Create(string moreYaml, int messageBytesMax = 16 * 1024)
    {
        _yaml = FixtureClusterFile.Create(ClusterLimits.Default with { MessageBytesMax = messageBytesMax }).ToYaml() + moreYaml;
        File.WriteAllText(Folder.Yaml, _yaml);
        Folder.UseFreePorts();
        FixtureKeys.WriteTo(Folder);
    }

    /// <summary>Adds text to cluster.yaml, with the port in use in place of each default port.</summary>
    public void Append(string moreYaml)
    {
        _yaml += moreYaml;
        foreach (WitnessEntry witness in ClusterFile.Load(Folder.Yaml).Witnesses)
        {
            moreYaml = moreYaml.Replace($":{ClusterFolder.DefaultPort + witness.Index.Value}\n", $":{witness.Address.Port}\n");
        }

        File.AppendAllText(Folder.Yaml, moreYaml);
    }

    /// <summary>Replaces text of cluster.yaml that names no port.</summary>
    public void Replace(string text, string replacement)
    {
        _yaml = _yaml.Replace(text, replacement);
        File.WriteAllText(Folder.Yaml, File.ReadAllText(Folder.Yaml).Replace(text, replacement));
    }

    public void Start(params int[] indexes) => Array.ForEach(indexes, index => _running.Add(
        index, new Witnesses([Witnesses.OptionsOf(Folder, index, SegmentBytes) with { TieringFile = TieringFileOf(index) }])));

    public Task StopAsync(params int[] indexes) =>
        Task.WhenAll(indexes.Select(index => _running.Remove(index, out Witnesses? witness) ? witness.DisposeAsync().AsTask() : Task.CompletedTask));

    public Task<string[]> BftAsync(params string[] arguments) => ChildProcess.RunAsync(program, Folder.Root, arguments, cancellationToken);

    /// <summary>Runs a command whose arguments contain no space, with the key of this name.</summary>
    public Task<string[]> RunAsAsync(string key, string line) => BftAsync([.. line.Split(' '), "--identity", key]);

    /// <summary>Publishes the numbered messages of a topic, each in a batch of its own.</summary>
    public async Task PublishAsync(Topic topic, int first, int count, string? receipts = null)
    {
        await using BftClient client = Folder.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(topic, cancellationToken: cancellationToken);
        for (int number = first; number < first + count; number++)
        {
            PublishedMessage published = await publisher.PublishAsync(FixtureMessages.Create(topic, number), cancellationToken);
            if (receipts is not null)
            {
                await ReceiptFile.AppendAsync(Folder.PathOf(receipts), [published.ToReceipt()], cancellationToken);
            }
        }
    }

    /// <summary>Waits until all members serve and list the same streams.</summary>
    public async Task WhenSettledAsync()
    {
        StatusFrame[] statuses;
        do
        {
            await Task.Delay(1000, cancellationToken);
            statuses = await Folder.WhenServingAsync(cancellationToken);
        }
        while (!statuses.All(status => StoredStream.ListedIn(status).SequenceEqual(StoredStream.ListedIn(statuses[0]))));
    }

    public async Task UntilAsync(Func<Task<bool>> condition)
    {
        while (!await condition())
        {
            await Task.Delay(100, cancellationToken);
        }
    }

    /// <summary>Stops all witnesses, and packs the folder as clusters/NAME.</summary>
    public async Task SaveAsync(string name)
    {
        await StopAsync([.. _running.Keys]);
        MachineTraces.Remove(Folder);
        string inUse = File.ReadAllText(Folder.Yaml);
        File.WriteAllText(Folder.Yaml, _yaml);
        string clusters = Directory.CreateDirectory(Path.Combine(output, "clusters")).FullName;
        ClusterArchive.Pack(Folder.Root, Path.Combine(clusters, name + ClusterArchive.Extension));
        File.WriteAllText(Folder.Yaml, inUse);
    }
}
