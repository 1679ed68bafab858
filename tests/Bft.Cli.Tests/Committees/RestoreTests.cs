using System.Text.Json;
using Bft.Cli.Tests.Support;
using Bft.Compatibility.Tests;

namespace Bft.Cli.Tests.Committees;

/// <summary>Runs the commands of docs/restore.md.</summary>
public sealed class RestoreTests : IDisposable
{
    private static readonly int[] All = [0, 1, 2, 3];

    private readonly TestCluster _cluster = new();

    private string Declaration => _cluster["restore.bft"];

    [Fact]
    public async Task B1_only_a_quorum_of_this_clusters_operators_declares_a_restore()
    {
        string chain = _cluster["cluster/committee.bft"];
        Assert.Contains("Pass --yes", (await _cluster.RunAsync("committee", "restore", Declaration, "--index", "0")).Error);
        Assert.False(File.Exists(Declaration));

        await DeclareAsync(0, 1, 1);
        Assert.False(File.Exists(chain));
        using TestCluster other = new();
        Assert.Contains("belongs to the cluster", (await other.RunAsync("committee", "restore", Declaration, "--index", "2", "--yes")).Error);

        await DeclareAsync(3);
        Assert.Contains("epoch 1", File.ReadLines(chain).First());
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task B4_B5_B6_B7_the_newest_snapshot_survives_and_everybody_learns_what_is_lost()
    {
        await _cluster.StartAsync(All);
        await OkAsync("client add carol");
        await OkAsync("publish secrets --message purged");
        await OkAsync("publish log --message old");
        StopAndBackUp(0, 1, 2);

        // While witness 0 is down, witness 3 must take each batch.
        await _cluster.StartAsync(1, 2);
        await OkAsync("publish log --message newer");
        await OkAsync("publish other --message filler");
        StopAndBackUp(3);
        await _cluster.StartAsync(0, 3);
        await OkAsync("publish log --message lost");
        await OkAsync("topic purge secrets --yes");
        await OkAsync("subscribe secrets --cursor ledger --until-end");
        await OkAsync("client remove carol");
        await OkAsync("subscribe log --cursor ledger --until-end");
        Assert.Contains("is running", (await _cluster.RunAsync("committee", "restore", Declaration, "--index", "0", "--yes")).Error);

        await RestoreAsync();

        Assert.Contains("carol", (await OkAsync("directory lost")).Output);
        Assert.Contains("certified batches 2 to 2", (await OkAsync("publish log --message after")).Error);
        BftResult resumed = await OkAsync("subscribe log --cursor ledger --until-end --raw");
        Assert.Equal("after", resumed.Output);
        Assert.Contains("restored from backups", resumed.Error);
        Assert.Equal("oldnewerafter", (await OkAsync("subscribe log --until-end --raw")).Output);
        Assert.Equal("purged", (await OkAsync("subscribe secrets --cursor ledger --until-end --raw")).Output);
        await _cluster.OkAsync("export", "log", "--out", _cluster["log.bftx"]);
        JsonElement verified = (await _cluster.OkAsync("verify", _cluster["log.bftx"], "--json")).Events[^1];
        Assert.Equal("[1]", verified.GetProperty("restores").GetRawText());
        Assert.Contains("whole topic \"log\" since the cluster's restore", (await _cluster.OkAsync("verify", _cluster["log.bftx"])).Output);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task B8_clients_and_retention_wait_until_the_admin_has_confirmed_the_directory()
    {
        await _cluster.StartAsync(All);
        await OkAsync("client add carol");
        await OkAsync("client add dave");
        await OkAsync("topic add log --publish client,dave --read client,carol,dave --retain-bytes 1");
        await OkAsync("topic add kept --retain-age 10s");
        await OkAsync("publish kept old");
        StopAndBackUp(All);
        await _cluster.StartAsync(All);
        await OkAsync("topic edit kept --retain-age none");
        await OkAsync("topic edit log --retain-bytes none");
        await OkAsync("client remove carol");

        await RestoreAsync();

        await OkAsync("publish log one");
        await OkAsync("publish log two");
        Task<BftResult> waiting = OkAsync("publish log three --identity dave --timeout 120");
        BftResult[] early = await Task.WhenAll(((string[])["subscribe log", "subscribe log --until-end", "publish log early"])
            .Select(line => _cluster.RunAsync([.. line.Split(' '), "--identity", "carol", "--timeout", "12"])));
        Assert.All(early, result =>
        {
            Assert.True(result is { ExitCode: not 0, Output: "" }, result.ToString());
            Assert.True(result.Error.Contains("`bft directory confirm`", StringComparison.Ordinal), result.ToString());
        });

        Assert.Contains("Remove the client carol", (await OkAsync("directory confirm")).Output);
        await waiting;
        Assert.Equal("old", (await OkAsync("subscribe kept --until-end --raw")).Output);
        Assert.Contains("onetwo", (await OkAsync("subscribe log --until-end --raw --identity dave")).Output);
        Assert.NotEqual(0, (await _cluster.RunAsync("subscribe", "log", "--until-end", "--identity", "carol")).ExitCode);
        Assert.Contains("nothing to change", (await OkAsync("directory confirm")).Output);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task B4_R12_what_only_the_newest_snapshot_has_deleted_stays_and_its_later_messages_follow_a_gap()
    {
        await _cluster.StartAsync(All);
        await OkAsync("topic add log --publish client --read client");
        await OkAsync("publish log old");
        StopAndBackUp(0, 1, 2);
        await _cluster.StartAsync(0, 1, 2);
        await OkAsync("topic edit log --retain-bytes 1 --yes");
        await OkAsync("publish log deleted");
        await OkAsync("publish log newest");

        // With witness 0 down, a reader skips only what witness 3 has deleted too.
        _cluster.Stop(0);
        while ((await OkAsync("subscribe log --until-end --raw")).Output != "newest")
        {
            await Task.Delay(200);
        }

        StopAndBackUp(3);
        await _cluster.StartAsync(0, 3);
        await RestoreAsync();

        // Retention waits for the confirmation of the directory (B8), so nothing else deletes the first message.
        Assert.Equal("oldnewest", (await OkAsync("subscribe log --until-end --raw")).Output);
        await _cluster.OkAsync("export", "log", "--out", _cluster["log.bftx"]);
        Assert.Contains("batches 2 to 2", (await _cluster.OkAsync("verify", _cluster["log.bftx"], "--allow-partial")).Output);
        await OkAsync("topic edit log --retain-bytes none");
        (string, string)[] readers = [("subscribe log --cursor ledger --until-end", "ledger"), ("consume log --group mill --count 1", "--group mill")];
        foreach ((string reader, string name) in readers)
        {
            string[] read = [.. reader.Split(' '), "--raw", "--timeout", "60"];
            BftResult first = await _cluster.RunAsync(read);
            Assert.True(first.Output.Trim() == "old", first.ToString());
            BftResult stopped = await _cluster.RunAsync(read);
            Assert.True(stopped.Output == "" && stopped.Error.Contains("accept-gaps", StringComparison.Ordinal), stopped.ToString());
            await OkAsync($"cursors accept-gaps log {name}");
            Assert.Equal("newest", (await _cluster.OkAsync(read)).Output.Trim());
        }
    }

    public void Dispose() => _cluster.Dispose();

    private Task<BftResult> OkAsync(string line) => _cluster.OkAsync(line.Split(' '));

    private string DataOf(int witness) => _cluster[$"cluster/witness-{witness}/data"];

    private void StopAndBackUp(params int[] witnesses)
    {
        _cluster.Stop(witnesses);
        Array.ForEach(witnesses, witness => Folders.Copy(DataOf(witness), _cluster[$"snapshot-{witness}"]));
    }

    private async Task DeclareAsync(params int[] operators)
    {
        foreach (int witness in operators)
        {
            await _cluster.OkAsync("committee", "restore", Declaration, "--index", $"{witness}", "--yes");
        }
    }

    private async Task RestoreAsync()
    {
        _cluster.Stop(All);
        foreach (int witness in All)
        {
            Directory.Delete(DataOf(witness), recursive: true);
            Directory.Move(_cluster[$"snapshot-{witness}"], DataOf(witness));
        }

        await DeclareAsync(0, 1, 2);
        await _cluster.StartAsync(3, 0, 1, 2);
        await OkAsync("committee status --wait 1m --index 0");
    }
}
