using Bft.Cli.Clusters;
using Bft.Cli.Processes;

namespace Bft.Cli.Tests.Support;

/// <summary>A cluster's folder, made as `bft init` makes it, and as many of its witnesses as a test starts.</summary>
public sealed class TestCluster : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly Dictionary<int, BftProcess> _witnesses = [];

    public TestCluster(params string[] clients)
        : this(hasDirectory: true, clients)
    {
    }

    public TestCluster(bool hasDirectory, params string[] clients)
    {
        Folder = new ClusterFolder(_directory["cluster/cluster.yaml"]);
        Uri[] addresses = [.. FreePorts.Take(4).Select(port => new Uri($"https://127.0.0.1:{port}"))];
        ClusterMaker.Make(Folder, "test", addresses, clients.Length == 0 ? ["client"] : clients, hasDirectory: hasDirectory);
    }

    internal ClusterFolder Folder { get; }

    public string Yaml => Folder.ClusterFilePath;

    public string Root => _directory.Root;

    public string this[string name] => _directory[name];

    public string Write(string name, ReadOnlySpan<byte> content) => _directory.Write(name, content);

    public Func<int, string[]> NodeOptions { get; init; } = _ => [];

    public async Task StartAsync(params int[] indices)
    {
        foreach (int index in indices)
        {
            _witnesses[index] = BftProcess.Start(["node", "--cluster", Yaml, "--index", index.ToString(System.Globalization.CultureInfo.InvariantCulture), "--stop-with-input", .. NodeOptions(index)]);
        }

        await Task.WhenAll(indices.Select(index => _witnesses[index].SeenAsync(" ready ")));
    }

    public void Stop(params int[] indices)
    {
        BftProcess.StopWithInput([.. indices.Select(Witness)]);
        Array.ForEach(indices, index => _witnesses.Remove(index));
    }

    /// <summary>Runs a command that must succeed.</summary>
    public async Task<BftResult> OkAsync(params string[] arguments)
    {
        BftResult result = await RunAsync(arguments);
        Assert.True(result.ExitCode == 0, result.ToString());
        return result;
    }

    public BftProcess Witness(int index) => _witnesses[index];

    public Task<BftResult> RunAsync(params string[] arguments) => BftProcess.RunAsync([.. arguments, "--cluster", Yaml]);

    public Task<BftResult> RunAsync(ReadOnlyMemory<byte> input, params string[] arguments) => BftProcess.RunAsync(input, [.. arguments, "--cluster", Yaml]);

    public void Dispose()
    {
        BftProcess.StopWithInput([.. _witnesses.Values]);
        _directory.Dispose();
    }
}

/// <summary>Four witnesses that all tests of a class share.</summary>
public sealed class RunningCluster : IAsyncLifetime
{
    public TestCluster Cluster { get; } = new();

    public async ValueTask InitializeAsync() => await Cluster.StartAsync(0, 1, 2, 3);

    public ValueTask DisposeAsync()
    {
        Cluster.Dispose();
        return ValueTask.CompletedTask;
    }
}

/// <summary>Classes whose tests use the four witnesses.</summary>
[CollectionDefinition(Name)]
public sealed class RunningClusterCollection : ICollectionFixture<RunningCluster>
{
    public const string Name = "running cluster";
}
