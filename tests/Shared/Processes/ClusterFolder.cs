using Bft.Cli.Processes;
using Bft.Client;
using Bft.Configuration;
using Bft.Wire.Frames;

namespace Bft.Testing;

/// <summary>A temporary folder with the layout that <c>bft init</c> makes, for a cluster of four witnesses.</summary>
/// <param name="root">A folder that exists already.</param>
public sealed class ClusterFolder(string? root = null) : IDisposable
{
    public const int WitnessCount = 4;

    /// <summary>The index of the witness that joins in the fixtures with a change of committee.</summary>
    public const int Newcomer = 4;

    /// <summary>The port of witness 0 in a new cluster.yaml. The other witnesses have the ports after it.</summary>
    public const int DefaultPort = 7400;

    public static IEnumerable<int> Witnesses => Enumerable.Range(0, WitnessCount);

    public string Root { get; } = root ?? Directory.CreateTempSubdirectory("bft-cluster-").FullName;

    public string Yaml => PathOf("cluster.yaml");

    public string PathOf(string relative) => Path.Combine(Root, relative);

    public string WitnessData(int index) => PathOf($"witness-{index}/data");

    /// <summary>Replaces the default ports in cluster.yaml. Addresses are not part of the cluster id.</summary>
    public void UseFreePorts()
    {
        string text = File.ReadAllText(Yaml);
        foreach ((int index, int port) in FreePorts.Take(Newcomer + 1).Index())
        {
            text = text.Replace($":{DefaultPort + index}\n", $":{port}\n", StringComparison.Ordinal);
        }

        File.WriteAllText(Yaml, text);
    }

    public BftClient Connect(string name = "client", Action<ClientNotice>? onNotice = null, string? data = null) =>
        BftClient.Connect(new BftClientOptions
        {
            Cluster = ClusterFile.Load(Yaml),
            KeyFile = PathOf($"clients/{name}/identity.key"),
            DataDirectory = data,
            ConnectTimeout = TimeSpan.FromMinutes(1),
            OnNotice = onNotice,
        });

    /// <summary>Waits until every witness acknowledges batches, and returns what each says of itself.</summary>
    public async Task<StatusFrame[]> WhenServingAsync(CancellationToken cancellationToken)
    {
        await using BftClient client = Connect();
        while (true)
        {
            WitnessHealth[] answers = await client.GetStatusAsync(cancellationToken);
            if (answers.All(answer => answer.Status?.State == WitnessState.Serving))
            {
                return [.. answers.Select(answer => answer.Status!)];
            }

            await Task.Delay(100, cancellationToken);
        }
    }

    public void Dispose() => Directory.Delete(Root, recursive: true);
}
