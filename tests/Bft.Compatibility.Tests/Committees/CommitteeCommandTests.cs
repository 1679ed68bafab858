using System.Text.Json;

namespace Bft.Compatibility.Tests;

/// <summary>The commands of `bft committee`, on witnesses that start from the release's data.</summary>
public sealed class CommitteeCommandTests
{
    private static readonly Fixture Released = new("94b9a2b");

    [Fact]
    public async Task A_dead_witness_is_replaced_and_proofs_of_both_epochs_verify_with_the_first_file()
    {
        await using ProcessCluster cluster = Released.Restore();
        Operators operators = new(cluster);
        await File.WriteAllTextAsync(cluster.Folder.PathOf("line.txt"), "one line\n");
        Array.ForEach([0, 1, 2], index => operators.Start(index));
        await operators.WhenReadyAsync();
        await operators.BftAsync("publish", "orders", "--identity", "client", "--lines", "line.txt", "--receipt", "before.receipt");

        await operators.ChangeAsync([0, 1, 2], ["--remove", "3", .. await operators.CreateAsync(4)]);

        // The quorum now needs the newcomer.
        await operators.KillAsync(0);
        await operators.BftAsync("publish", "orders", "--identity", "client", "--lines", "line.txt", "--receipt", "after.receipt");
        await operators.BftAsync("export", "orders", "--identity", "client", "--out", "orders.export");
        string first = Released.PathOf("cluster/cluster.yaml");
        foreach ((string proof, int epoch) in new[] { ("before.receipt", 0), ("after.receipt", 1), ("orders.export", 1) })
        {
            JsonElement verified = (await operators.BftAsync("verify", proof, "--cluster", first, "--json")).Events("verified").Single();
            Assert.Equal(epoch, verified.GetProperty("epoch").GetInt32());
        }

        JsonElement status = (await operators.BftAsync("status", "--identity", "client", "--json")).Events("cluster").Single();
        Assert.Equal((1, 3), (status.GetProperty("epoch").GetInt32(), status.GetProperty("serving").GetInt32()));
        await operators.BftAsync("committee", "export", "--identity", "client");
        Assert.Equal(1, (await operators.BftAsync("check", "--json")).Events("check").Single().GetProperty("epoch").GetInt32());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Bad_proposals_change_nothing_and_a_split_vote_is_resolved_in_a_higher_attempt()
    {
        await using ProcessCluster cluster = Released.Restore();
        Operators operators = new(cluster);
        ClusterFolder.Witnesses.ToList().ForEach(index => operators.Start(index));
        await operators.ProposeAsync("a.bft", await operators.RotateAsync(0));
        await operators.ProposeAsync("b.bft", await operators.RotateAsync(1));
        string proposal = await File.ReadAllTextAsync(cluster.Folder.PathOf("a.bft"));

        await File.WriteAllTextAsync(cluster.Folder.PathOf("cut.bft"), proposal[..^100]);
        await RefusedAsync(1, "damaged", "approve", "cut.bft", "--yes");
        await operators.BftAsync("init", "--out", "other");
        await RefusedAsync(10, "belongs to the cluster", "approve", "a.bft", "--yes", "--cluster", "other");
        await RefusedAsync(1, "Pass --yes", "approve", "a.bft");
        await RefusedAsync(1, "at least 4 witnesses", "propose", "--remove", "2");
        await RefusedAsync(1, "holds something else", "propose", "--remove", "2", "--out", "cluster.yaml");
        await operators.BftAsync(["committee", "propose", .. await operators.CreateAsync(4), "--index", "0", "--out", "early.bft"]);
        await RefusedAsync(10, "Start it as a follower", "approve", "early.bft", "--yes");
        Assert.Empty((await operators.WhenSettledAsync()).Events("votes"));

        await Task.WhenAll(ClusterFolder.Witnesses.Select(index => operators.ApproveAsync(index < 2 ? "a.bft" : "b.bft", index)));
        await RefusedAsync(10, "already voted in attempt 1", "approve", "b.bft", "--yes");
        Assert.Contains(await operators.BftAsync("committee", "status", "--index", "0"), line => line.StartsWith("The vote is split.", StringComparison.Ordinal));

        await operators.ChangeAsync([0, 1, 2], await operators.RotateAsync(0));
        await RefusedAsync(10, "stale", "approve", "b.bft", "--yes");
        Assert.Single((await operators.ApproveAsync("change.bft", 3)).Events("inEffect"));

        async Task RefusedAsync(int exitCode, string reason, params string[] arguments) =>
            Assert.Contains(reason, await operators.RefusedAsync(exitCode, ["committee", .. arguments, "--index", "0"]), StringComparison.Ordinal);
    }
}
