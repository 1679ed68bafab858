using System.Text.RegularExpressions;
using Bft.Cli.Tests.Support;
using Bft.Style.Tests;

namespace Bft.Cli.Tests.Directories;

/// <summary>Runs the commands of the manual's runbook as they are written, and makes its edits by hand.</summary>
[Trait("Category", "CI")]
public sealed class StolenAdminKeyTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly string _runbook = Repository.Text("docs/directory.md").Split("### A stolen admin key")[1].Split("\n## ")[0];

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public async Task The_runbook_shuts_the_thief_out_and_keeps_the_messages()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await _cluster.OkAsync("client", "add", "alice");
        await _cluster.OkAsync("topic", "add", "payroll", "--publish", "alice", "--read", "alice");
        await _cluster.OkAsync("publish", "payroll", "salary", "-i", "alice");
        await _cluster.OkAsync("client", "add", "mallory");
        await _cluster.OkAsync("topic", "edit", "payroll", "--add-read", "mallory");
        string yaml = await File.ReadAllTextAsync(_cluster.Yaml);
        string stolen = Regex.Match(yaml, @"admins: \[""(\w+)""\]").Groups[1].Value;

        string fresh = Regex.Match(await StepAsync(1, stolen), "[0-9a-f]{64}").Value;
        await File.WriteAllTextAsync(_cluster.Yaml, yaml.Replace(stolen, fresh, StringComparison.Ordinal));
        await BftProcess.ShellAsync($"kill -HUP {string.Join(' ', Enumerable.Range(0, 4).Select(index => _cluster.Witness(index).Id))}");
        await Task.WhenAll(Enumerable.Range(0, 4).Select(index => _cluster.Witness(index).SeenAsync("Reloaded")));
        Assert.NotEqual(0, (await ReadAsync("mallory")).ExitCode);
        Assert.Contains("[closed-entries]", (await _cluster.RunAsync("doctor", "-i", _cluster["new-admin"])).Output, StringComparison.Ordinal);
        Assert.Contains("is closed", (await _cluster.RunAsync("client", "show", "alice", "-i", _cluster["new-admin"])).Error, StringComparison.Ordinal);

        await StepAsync(3, stolen);
        Assert.Contains("mallory", await StepAsync(4, stolen), StringComparison.Ordinal);
        string entries = Regex.Replace(await File.ReadAllTextAsync(_cluster["old.yaml"]), @", ""mallory@default""", "");
        await File.WriteAllTextAsync(_cluster["old.yaml"], Regex.Replace(entries, @"(?m)^ *- .*mallory.*\n( {4}.*\n)*", ""));
        Assert.DoesNotContain("loses the right", await StepAsync(6, stolen), StringComparison.Ordinal);
        await _cluster.OkAsync("client", "remove", "mallory", "-i", _cluster["new-admin"], "--yes");
        await StepAsync(8, stolen);

        Assert.Contains("salary", (await ReadAsync("alice")).Output, StringComparison.Ordinal);
        Assert.NotEqual(0, (await ReadAsync("mallory")).ExitCode);
        Assert.NotEqual(0, (await _cluster.RunAsync("client", "add", "eve", "-i", "admin", "--timeout", "5s")).ExitCode);
    }

    private Task<BftResult> ReadAsync(string identity) => _cluster.RunAsync("subscribe", "payroll", "--until-end", "-i", identity, "--timeout", "30s");

    /// <summary>Runs the first command of a step.</summary>
    private async Task<string> StepAsync(int step, string stolenKey)
    {
        string command = Regex.Match(_runbook, $@"(?m)^{step}\. [^`]*`bft ([^`]+)`").Groups[1].Value.Replace("OLDKEY", stolenKey, StringComparison.Ordinal);
        BftResult result = await BftProcess.ShellAsync($"cd {_cluster.Root}; $BFT {command}", ("BFT_CLUSTER", _cluster.Yaml));
        Assert.True(result.ExitCode == 0, $"{command}: {result}");
        return result.Output + result.Error;
    }
}
