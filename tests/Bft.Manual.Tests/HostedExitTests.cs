using System.Diagnostics;
using Bft.Cli.Tests.Support;
using Bft.Compatibility.Tests;
using Bft.Messaging;

namespace Bft.Manual.Tests;

/// <summary>A hosted worker that catches nothing logs why it fails, and exits with 1 as the manual says.</summary>
public sealed class HostedExitTests : IDisposable
{
    private const string Worker = """
        using Bft.Hosting;
        using Microsoft.Extensions.Hosting;

        HostApplicationBuilder builder = Host.CreateApplicationBuilder();
        builder.Services.AddBft(options => (options.ClusterFile, options.KeyFile) = (args[0], args[1]));
        builder.Services.AddBftConsumer("jobs", async (_, _, stop) =>
        {
            Console.WriteLine("working");
            await Task.Delay(Timeout.Infinite, stop).ContinueWith(_ => { });
        }, new() { Group = "workers" });
        builder.Build().Run();
        """;

    private readonly TemporaryDirectory _directory = new();

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_missing_key_and_a_stop_in_an_outage_end_the_process_with_1()
    {
        await using BftTestCluster cluster = await BftTestCluster.StartAsync();
        string[] program = await CSharpCompiler.CompileAsync(_directory["worker"], Worker);
        using BftProcess keyless = Start(_directory["missing.key"]);
        BftResult refused = await keyless.EndAsync();
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("missing.key", refused.Output, StringComparison.Ordinal);

        await cluster.CreateBus("alice").PublishTextAsync("jobs", "job");
        using BftProcess worker = Start(cluster.KeyFileOf("bob"));
        await worker.SeenAsync("working");
        await Task.WhenAll(cluster.StopWitnessAsync(0), cluster.StopWitnessAsync(1));
        worker.Terminate();
        BftResult stopped = await worker.EndAsync();

        Assert.Equal(1, stopped.ExitCode);
        Assert.Contains("was not certified in time", stopped.Output, StringComparison.Ordinal);

        BftProcess Start(string key) => BftProcess.Start(new ProcessStartInfo(CSharpCompiler.Dotnet, [.. program, cluster.ClusterFilePath, key])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = _directory["worker"],
        });
    }

    public void Dispose() => _directory.Dispose();
}
