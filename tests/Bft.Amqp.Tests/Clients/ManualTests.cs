using System.Text.RegularExpressions;
using Bft.Cli.Processes;
using Bft.Compatibility.Tests;
using Bft.Style.Tests;

namespace Bft.Amqp.Tests.Clients;

/// <summary>The examples of docs/amqp.md run against <c>bft dev</c>, with a free port in place of 5672.</summary>
[Collection(Brokers.Collection)]
public sealed class ManualTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("bft-amqp-manual-").FullName;
    private readonly int[] _ports = FreePorts.Take(3);

    [ProgramFact(ClientPrograms.Pika, "node", "npm")]
    public async Task The_producer_in_Python_feeds_the_workers_in_JavaScript_and_CSharp()
    {
        await using ChildProcess dev = new(Programs.Bft, _folder,
        [
            "dev", "--cluster", "dev", "--no-context",
            "--amqp-port", $"{_ports[0]}", "--mqtt-port", $"{_ports[1]}", "--http-port", $"{_ports[2]}",
        ]);
        string[] worker = await CSharpCompiler.CompileAsync(Path.Combine(_folder, "worker"), Example("csharp"));
        await Task.WhenAll(ClientPrograms.WhenNodePackagesInstalled, dev.SaysAsync("Press Ctrl-C"));

        await ClientPrograms.RunAsync("python", ClientPrograms.Python, "-c", Example("python"));

        Assert.Equal(
            ["""{"image": "a.png"} from gateway"""],
            await ClientPrograms.RunAsync("node", "node", "--input-type=module", "-e", Example("js")));
        Assert.Equal(["""{"image": "b.png"} from gateway"""],
            await ClientPrograms.RunAsync("python", CSharpCompiler.Dotnet, worker));
    }

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    private string Example(string language) =>
        Regex.Match(Repository.Text("docs/amqp.md"), $"```{language}\n(.*?)```", RegexOptions.Singleline).Groups[1].Value
            .Replace("5672", $"{_ports[0]}", StringComparison.Ordinal);
}
