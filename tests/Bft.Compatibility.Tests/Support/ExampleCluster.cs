namespace Bft.Compatibility.Tests;

/// <summary>
/// One new cluster and one program for all released examples, because starting witnesses and the compiler takes longer
/// than running an example.
/// </summary>
public sealed class ExampleCluster : IAsyncLifetime
{
    private string[] _program = [];

    public ProcessCluster Cluster { get; } = new(TimeSpan.FromMinutes(20));

    public async ValueTask InitializeAsync()
    {
        await Cluster.InitAsync(Programs.Bft);
        _program = await CSharpCompiler.CompileAsync(Cluster.Folder.PathOf("program"), Example.ProgramOfAll());
        await File.WriteAllLinesAsync(Cluster.Folder.PathOf("rates.log"), ["GBPUSD 1.2710", "USDJPY 149.31"]);
        await Cluster.StartWitnessesAsync();
    }

    public ValueTask DisposeAsync() => Cluster.DisposeAsync();

    internal ChildProcess Start(Example example)
    {
        // The examples append to their receipts, so each must find none.
        foreach (string receipt in Directory.GetFiles(Cluster.Folder.Root, "*.receipt"))
        {
            File.Delete(receipt);
        }

        return Cluster.Start(CSharpCompiler.Dotnet, [.. _program, example.Name]);
    }
}
