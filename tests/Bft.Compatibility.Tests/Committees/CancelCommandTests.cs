using System.Text.Json;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Compatibility.Tests;

[Trait("Category", "Long")]
public sealed class CancelCommandTests
{
    [Fact]
    public async Task A_dropped_proposal_is_not_confirmed_can_be_cancelled_and_leaves_room_for_another()
    {
        await using ProcessCluster cluster = new Fixture("94b9a2b").Restore();
        Operators operators = new(cluster);
        ClusterFolder.Witnesses.ToList().ForEach(index => operators.Start(index));
        await operators.WhenReadyAsync();
        await operators.ProposeAsync("dropped.bft", [.. await operators.CreateAsync(4), "--expires-in", "2h"]);
        string path = cluster.Folder.PathOf("dropped.bft");
        JsonElement[] approved = [.. (await Task.WhenAll(operators.ApproveAsync("dropped.bft", 0), operators.ApproveAsync("dropped.bft", 1)))
            .Select(output => output.Events("approved").Single())];
        Assert.All(approved, each => Assert.Equal(CommitteeFiles.LoadExpiry(path), each.GetProperty("expires").GetDateTimeOffset()));

        // The newcomer goes, and one more approval completes the quorum. The terms of the first two survive a restart.
        await operators.KillAsync(4);
        await operators.RestartAsync(0);
        await operators.BftAsync("committee", "approve", "dropped.bft", "--index", "3", "--yes", "--urgent");
        await using BftClient client = BftClient.Connect(new BftClientOptions
        {
            Cluster = ClusterFile.Load(cluster.Folder.Yaml),
            KeyFile = cluster.Folder.PathOf("witness-2/witness.key"),
        });
        Votes proposal = CommitteeFiles.LoadProposal(path);
        CommitteeSurvey survey;
        do
        {
            await Task.Delay(50, cluster.Timeout);
            survey = await client.SurveyCommitteeAsync(proposal, cluster.Timeout);
        }
        while (survey.Committee.Previous is null && survey.VoterOf(new(0))?.Unready != WitnessSet.Empty.With(new(4)));

        Assert.Equal(CommitteeFiles.LoadExpiry(path)?.ToUnixTimeMilliseconds(), survey.VoterOf(new(0))!.Terms?.ExpiresAtMs);
        Assert.Equal(MemberReadiness.NoAnswer, survey.ReadinessOf(proposal).Members[new(4)]);
        Assert.NotEqual("dead", await CancelAsync("--index", "0"), StringComparer.Ordinal);
        Assert.Equal("dead", await CancelUntilDeadAsync(), StringComparer.Ordinal);
        Assert.Contains("was cancelled", await operators.RefusedAsync(10, "committee", "approve", "dropped.bft", "--index", "2", "--yes", "--urgent"), StringComparison.Ordinal);

        await File.WriteAllTextAsync(path, CommitteeFiles.ProposalText(proposal with { Attempt = 2 }, DateTimeOffset.UnixEpoch));
        Assert.Contains("has expired", await operators.RefusedAsync(10, "committee", "approve", "dropped.bft", "--index", "2", "--yes"), StringComparison.Ordinal);
        await operators.ChangeAsync([0, 1, 2], await operators.RotateAsync(1));
        Assert.Contains("has taken effect", await operators.RefusedAsync(10, "committee", "cancel", "change.bft", "--index", "0"), StringComparison.Ordinal);

        async Task<string?> CancelAsync(params string[] arguments) =>
            (await operators.BftAsync(["committee", "cancel", .. arguments, "--json"])).Events("cancelled").Single().Text("fate");

        // Witness 2 follows the first two by itself, but no test may rely on how soon.
        async Task<string?> CancelUntilDeadAsync() => await CancelAsync("dropped.bft", "--index", "1") is "dead" ? "dead" : await CancelAsync("dropped.bft", "--index", "2");
    }
}
