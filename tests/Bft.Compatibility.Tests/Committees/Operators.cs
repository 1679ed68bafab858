using System.Text.Json;
using Bft.Cli.Processes;

namespace Bft.Compatibility.Tests;

/// <summary>Runs witnesses and changes their committee with the commands of docs/committee.md.</summary>
internal sealed class Operators(ProcessCluster cluster)
{
    public SortedDictionary<int, ChildProcess> Witnesses { get; } = [];

    /// <summary>Is called between the steps of a change, with the witness that the step concerns.</summary>
    public Func<string, int, Task> AtStep { get; set; } = (_, _) => Task.CompletedTask;

    /// <summary>The program with which a witness starts, and with which its operator approves.</summary>
    public Func<int, string> ProgramOf { get; set; } = _ => Programs.Bft;

    /// <summary>The program that runs all other commands.</summary>
    public string Program { get; set; } = Programs.Bft;

    public void Start(int index, string? program = null) => Witnesses[index] = cluster.StartWitness(program ?? ProgramOf(index), index);

    public async Task KillAsync(int index)
    {
        await Witnesses[index].KillAsync();
        Witnesses.Remove(index);
    }

    public async Task RestartAsync(int index)
    {
        await KillAsync(index);
        Start(index);
        await WhenReadyAsync();
    }

    public Task WhenReadyAsync() => cluster.UntilAsync(
        "all witnesses are ready", () => Witnesses.Values.All(witness => witness.Output.Any(line => line.Contains(" ready ", StringComparison.Ordinal))), Witnesses.Values);

    public Task<string[]> BftAsync(params string[] arguments) => cluster.RunAsync(Program, arguments);

    /// <summary>Runs a command that must fail, and returns its message.</summary>
    public async Task<string> RefusedAsync(int exitCode, params string[] arguments) =>
        (await cluster.RunAsync(Programs.Bft, [.. arguments, "--json"], exitCode)).Events("error").Single().Text("message")!;

    /// <summary>Creates new witnesses, and returns the options that add them.</summary>
    public async Task<string[]> CreateAsync(params int[] indexes)
    {
        foreach (int index in indexes)
        {
            await BftAsync("witness", "init", "--address", $"127.0.0.1:{FreePort()}", "--out", $"witness-{index}");
        }

        return [.. indexes.SelectMany(index => new[] { "--add", $"witness-{index}/witness.yaml" })];
    }

    /// <summary>Creates a witness's next key, and returns the options that propose it.</summary>
    public async Task<string[]> RotateAsync(int index)
    {
        string key = (await BftAsync("witness", "rotate", "--index", $"{index}", "--json")).Events("nextKey").Single().Text("key")!;
        await ReloadAsync();
        return ["--rotate", $"{index}={key}"];
    }

    /// <summary>Writes a proposal, and starts the witnesses that it adds as followers.</summary>
    public async Task ProposeAsync(string file, params string[] options)
    {
        string[] output = await BftAsync(["committee", "propose", .. options, "--out", file, "--identity", "client", "--json"]);
        if (output.Events("followers").ToArray() is [var followers])
        {
            bool isFirst = !(await File.ReadAllLinesAsync(cluster.Folder.Yaml)).Contains("followers:", StringComparer.Ordinal);
            await File.AppendAllTextAsync(cluster.Folder.Yaml, (isFirst ? "\nfollowers:\n" : "") + followers.Text("yaml"));
            await ReloadAsync();
            int[] joiners = [.. output.Events("proposal").Single().GetProperty("witnesses").EnumerateArray()
                .Where(witness => witness.Text("change") == "joins").Select(witness => witness.GetProperty("witness").GetInt32())];
            Array.ForEach(joiners, joiner => Start(joiner));
            await WhenReadyAsync();
            await AtStep("copying", joiners[0]);
        }
    }

    public Task<string[]> ApproveAsync(string file, int index) =>
        cluster.RunAsync(ProgramOf(index), ["committee", "approve", file, "--index", $"{index}", "--yes", "--json"]);

    /// <summary>Makes a whole change. The leavers are switched off, and their data is deleted.</summary>
    public async Task ChangeAsync(int[] voters, params string[] options)
    {
        await ProposeAsync("change.bft", options);
        foreach (int voter in voters[..^1])
        {
            await ApproveAsync("change.bft", voter);
            await AtStep("approved", voter);
        }

        Task during = AtStep("deciding", voters[0]);
        await ApproveAsync("change.bft", voters[^1]);
        await during;
        await AtStep("taking over", Witnesses.Keys.Last());
        foreach (JsonElement leaver in (await WhenSettledAsync()).Events("witness").Where(witness => witness.Text("role") == "leaver"))
        {
            int index = leaver.GetProperty("witness").GetInt32();
            Assert.True(leaver.GetProperty("maySwitchOff").GetBoolean());
            if (Witnesses.ContainsKey(index))
            {
                await KillAsync(index);
            }

            Directory.Delete(cluster.Folder.PathOf($"witness-{index}"), recursive: true);
        }

        await AtStep("complete", Witnesses.Keys.First());
    }

    public Task<string[]> WhenSettledAsync() => BftAsync("committee", "status", "--wait", "5m", "--identity", "client", "--json");

    public static int FreePort() => FreePorts.Take(1)[0];

    public async Task ReloadAsync(int? only = null)
    {
        await WhenReadyAsync();
        (ChildProcess Witness, int Before)[] counts =
            [.. Witnesses.Where(each => (only ?? each.Key) == each.Key).Select(each => (each.Value, Reloads(each.Value)))];
        await Task.WhenAll(counts.Select(each => each.Witness.SignalAsync("HUP")));
        await cluster.UntilAsync("all witnesses have reloaded", () => counts.All(each => Reloads(each.Witness) > each.Before), Witnesses.Values);

        static int Reloads(ChildProcess witness) => witness.CountOf("Reloaded") + witness.CountOf("Reload failed");
    }
}
