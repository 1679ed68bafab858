namespace Bft.Compatibility.Tests;

/// <summary>Changes the committee under load in the middle of an upgrade. Each operator has the version of their witness.</summary>
[Trait("Category", "Long")]
public sealed class MixedCommitteeTests
{
    [ReleasedBuildTheory]
    [InlineData(false, 0)]
    [InlineData(true, 2)]
    public async Task A_witness_is_replaced_while_two_members_still_run_the_release(bool isProposerUpgraded, int firstVoter)
    {
        (string released, string today) = (await ReleasedBuild.Last.ProgramAsync(), Programs.Bft);
        await using ProcessCluster cluster = new(TimeSpan.FromMinutes(10));
        await cluster.InitAsync(released, "client", "old", "new");
        Operators operators = new(cluster)
        {
            ProgramOf = index => index is 1 or 2 ? released : today,
            Program = isProposerUpgraded ? today : released,
        };
        Array.ForEach([0, 1, 2, 3], index => operators.Start(index));
        await cluster.WhenServingAsync(operators.Witnesses.Values);
        Load load = new(cluster, [operators.Witnesses[0], operators.Witnesses[1], operators.Witnesses[2]]);
        load.Add("old", released);
        load.Add("new", today);
        await load.WhenNewLinesArriveAsync();

        // Every quorum has members of both versions. The last voter is of the other version than the first.
        await operators.ChangeAsync([firstVoter, 1, 2 - firstVoter], ["--remove", "3", .. await operators.CreateAsync(4)]);
        await load.WhenNewLinesArriveAsync();

        // The quorum now needs the newcomer and both released members.
        await operators.KillAsync(0);
        await load.WhenNewLinesArriveAsync(stoppedWitness: 0);
        await load.FinishAsync();
        load.AddSubscriber("late-old", released);
        load.AddSubscriber("late-new", today);
        await cluster.UntilAsync(
            "every subscriber has all lines",
            () => load.Subscribers.All(subscriber => load.Publishers.All(each => subscriber.ReceivedFrom(each.Name) == each.Sent)),
            [.. operators.Witnesses.Values, .. load.Subscribers.Select(subscriber => subscriber.Process)]);
        Assert.All(load.Subscribers, subscriber => Assert.Equal((0, load.Publishers.Count), (subscriber.Repeats, subscriber.StreamCount)));
    }
}
