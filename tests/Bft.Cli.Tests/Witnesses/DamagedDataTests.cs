using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Witnesses;

/// <summary>Data directories that lack a file, as after a backup that has missed it.</summary>
[Trait("Category", "CI")]
public sealed class DamagedDataTests
{
    private const string Mark = "Zq8marked";
    private static readonly int[] All = [0, 1, 2, 3];

    [Fact]
    [Trait("Category", "Long")]
    public async Task W9_a_missing_file_fails_the_check_and_is_repaired_at_one_witness_and_is_no_empty_topic_at_all_of_them()
    {
        using TestCluster cluster = new();
        await FillAsync(cluster);
        Assert.Equal(37, (await CheckAsync(cluster, 2)).ExitCode);
        cluster.Stop(All);

        string before = HashOf(DataOf(cluster, 2));
        JsonElement sound = Assert.Single((await cluster.OkAsync("witness", "check", DataOf(cluster, 2), "--json")).Events);
        Assert.Equal(2, sound.GetProperty("witness").GetInt32());
        Assert.Equal(0, sound.GetProperty("files").GetArrayLength());
        Assert.Equal(before, HashOf(DataOf(cluster, 2)));

        // A sound file of another witness is no substitute.
        string marked = MarkedFiles(cluster, 2)[0];
        File.Copy(MarkedFiles(cluster, 1)[0], marked, overwrite: true);
        Assert.Equal(34, (await CheckAsync(cluster, 2)).ExitCode);

        File.Delete(marked);
        BftResult damaged = await CheckAsync(cluster, 2);
        Assert.Equal(34, damaged.ExitCode);
        Assert.Contains($"{Path.GetFileName(marked)}: the file is missing.", damaged.Output, StringComparison.Ordinal);
        Assert.Contains("Topic 'ledger': ", damaged.Output, StringComparison.Ordinal);

        await cluster.StartAsync(All);
        Assert.Contains(Mark, (await cluster.OkAsync("subscribe", "ledger", "--until-end")).Output, StringComparison.Ordinal);
        await cluster.Witness(2).SeenAsync("Repaired a certificate");
        await CheckpointAsync(cluster);
        cluster.Stop(All);

        foreach (string file in All.SelectMany(witness => MarkedFiles(cluster, witness)))
        {
            File.Delete(file);
        }

        await cluster.StartAsync(All);
        foreach (string[] command in (string[][])[["subscribe", "ledger", "--until-end"], ["export", "ledger", "--out", cluster["ledger.bftx"]]])
        {
            BftResult read = await cluster.RunAsync([.. command, "--timeout", "5"]);
            Assert.True(read.ExitCode == 12, read.ToString());
            Assert.Contains("'ledger' cannot be read whole", read.Error, StringComparison.Ordinal);
        }

        Assert.Contains("ledger", (await cluster.OkAsync("topic", "list")).Output, StringComparison.Ordinal);
        Assert.Contains("[damage]", (await cluster.RunAsync("doctor")).Output, StringComparison.Ordinal);
        await cluster.OkAsync("topic", "purge", "ledger", "--yes");
        await cluster.OkAsync("topic", "purge", "other", "--yes");
        for (int look = 0; await cluster.RunAsync("doctor") is { ExitCode: not 0 } checkup; look++)
        {
            Assert.True(look < 90, checkup.ToString());
            await Task.Delay(1000);
        }

        await cluster.OkAsync("publish", "ledger", "--message", "anew");
        Assert.Contains("anew", (await cluster.OkAsync("subscribe", "ledger", "--until-end")).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_folder_without_a_journal_does_not_pass()
    {
        using TestCluster cluster = new();
        string folder = Directory.CreateDirectory(cluster["empty"]).FullName;
        Assert.Equal(34, (await cluster.RunAsync("witness", "check", folder)).ExitCode);

        await File.WriteAllBytesAsync(Path.Combine(folder, "0000000000000001.journal"), []);
        Assert.Equal(34, (await cluster.RunAsync("witness", "check", folder)).ExitCode);
        Assert.Equal(1, (await cluster.RunAsync("witness", "check", cluster["nothing"])).ExitCode);
    }

    private static async Task FillAsync(TestCluster cluster)
    {
        await cluster.StartAsync(All);
        await cluster.OkAsync("publish", "ledger", "--message", Mark);
        await CheckpointAsync(cluster);
    }

    /// <summary>Fills a segment, so that a checkpoint follows and no start reads the earlier files.</summary>
    private static async Task CheckpointAsync(TestCluster cluster)
    {
        byte[] noise = new byte[750_000];
        new Random(1).NextBytes(noise);
        byte[] lines = Encoding.ASCII.GetBytes(string.Concat(Enumerable.Repeat(Convert.ToBase64String(noise) + "\n", 80)));
        Assert.Equal(0, (await cluster.RunAsync(lines, "publish", "other", "--lines", "-", "--quiet")).ExitCode);
        await Task.WhenAll(All.Select(witness => cluster.Witness(witness).SeenAsync("Writing a checkpoint")));
    }

    private static string DataOf(TestCluster cluster, int witness) => cluster[$"cluster/witness-{witness}/data"];

    private static Task<BftResult> CheckAsync(TestCluster cluster, int witness) => cluster.RunAsync("witness", "check", DataOf(cluster, witness));

    private static string[] MarkedFiles(TestCluster cluster, int witness) =>
    [
        .. Directory.GetFiles(DataOf(cluster, witness), "*.journal")
            .Where(file => File.ReadAllBytes(file).AsSpan().IndexOf(Encoding.ASCII.GetBytes(Mark)) >= 0),
    ];

    private static string HashOf(string folder) => string.Join('\n', Directory.GetFiles(folder).Order(StringComparer.Ordinal).Select(path =>
    {
        using FileStream file = File.OpenRead(path);
        return $"{path} {Convert.ToHexString(SHA256.HashData(file))}";
    }));
}
