using System.Text.Json;
using Bft.Client;
using static Bft.Compatibility.Tests.ClusterContents;
using static Bft.Compatibility.Tests.FixtureMessages;

namespace Bft.Compatibility.Tests;

/// <summary>A release stopped while witness 4 was replacing witness 3. Today's witnesses finish that change.</summary>
public sealed class UnfinishedChangeTests
{
    private static readonly int[] Everybody = [0, 1, 2, 3, ClusterFolder.Newcomer];

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWithClusters), MemberType = typeof(Fixture))]
    public async Task Two_released_approvals_and_a_new_one_make_the_change(string release)
    {
        await using ProcessCluster cluster = new Fixture(release).Restore("approving");
        Assert.Equal([0, 1], WitnessesWhere(cluster, journal => journal.HasVotes));
        Operators operators = await StartAsync(cluster);
        await cluster.WhenServingAsync(operators.Witnesses.Values);

        await operators.ApproveAsync("change.bft", 2);

        await AssertFinishesAsync(cluster, operators, OrdersPerEpoch);
    }

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWithClusters), MemberType = typeof(Fixture))]
    public async Task A_change_that_a_quorum_approved_and_two_members_confirmed_needs_no_operator(string release)
    {
        await using ProcessCluster cluster = new Fixture(release).Restore("confirming");
        Assert.Equal([0, 1, 2], WitnessesWhere(cluster, journal => journal.HasVotes));
        Assert.Empty(WitnessesWhere(cluster, journal => journal.HasChain));

        Operators operators = await StartAsync(cluster);

        await AssertFinishesAsync(cluster, operators, OrdersPerEpoch + OpenOrders);
    }

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWithClusters), MemberType = typeof(Fixture))]
    public async Task A_take_over_ends_with_open_batches_and_with_retired_and_forgotten_incarnations(string release)
    {
        await using ProcessCluster cluster = new Fixture(release).Restore("taking-over");
        Assert.Equal([0, 2, 4], WitnessesWhere(cluster, journal => journal.HasChain));
        Assert.Empty(WitnessesWhere(cluster, journal => journal.HasTakenOver));
        Assert.Contains(4, WitnessesWhere(cluster, journal => journal is { HasKeptBatches: true, HasBarredIncarnations: true }));
        Assert.Equal([0], WitnessesWhere(cluster, journal => journal.HasForgottenStreams));

        Operators operators = await StartAsync(cluster);

        await AssertFinishesAsync(cluster, operators, OrdersPerEpoch + OpenOrders);
        const int End = AbandonedIncarnations + CertifiedIncarnations;
        await using BftClient client = cluster.Folder.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(Crowded, cancellationToken: cluster.Timeout);
        await publisher.PublishAsync(Create(Crowded, End), cluster.Timeout);

        // The abandoned batches were never promised, so each may be delivered or not.
        HashSet<string> missing = [.. Describe(Crowded, AbandonedIncarnations, End + 1)];
        HashSet<string> undelivered = [.. Describe(Crowded, 0, End + 1)];
        await using Subscription crowded = await client.SubscribeAsync(Crowded, cancellationToken: cluster.Timeout);
        await foreach (Delivery delivery in crowded.WithCancellation(cluster.Timeout))
        {
            Assert.True(undelivered.Remove(Describe(delivery.Message)), "A message is unknown, or came twice.");
            if (missing.Remove(Describe(delivery.Message)) && missing.Count == 0)
            {
                break;
            }
        }

        Assert.Empty(missing);
    }

    private static int[] WitnessesWhere(ProcessCluster cluster, Predicate<JournalSummary> holds) =>
        [.. Everybody.Where(index => holds(JournalSummary.Of(cluster.Folder.WitnessData(index))))];

    private static async Task<Operators> StartAsync(ProcessCluster cluster)
    {
        Operators operators = new(cluster);
        Array.ForEach(Everybody, index => operators.Start(index));
        await operators.WhenReadyAsync();
        return operators;
    }

    /// <summary>Checks that epoch 1 begins, that the orders arrive without their publisher, and that their stream goes on.</summary>
    private static async Task AssertFinishesAsync(ProcessCluster cluster, Operators operators, int orders)
    {
        string chain = Path.Combine(cluster.Folder.WitnessData(ClusterFolder.Newcomer), "committee.bft");
        await cluster.UntilAsync("the newcomer knows of the change", () => File.Exists(chain), operators.Witnesses.Values);
        string[] status = await operators.WhenSettledAsync();
        JsonElement committee = status.Events("committee").Single();
        JsonElement leaver = status.Events("witness").Single(witness => witness.Text("role") == "leaver");
        Assert.Equal((1, 4), (committee.GetProperty("epoch").GetInt32(), committee.GetProperty("takenOver").GetInt32()));
        Assert.Equal((3, true), (leaver.GetProperty("witness").GetInt32(), leaver.GetProperty("maySwitchOff").GetBoolean()));
        await using BftClient client = cluster.Folder.Connect();
        List<Received> received = await Received.ReadAsync(client, Orders, orders, null, cluster.Timeout);
        Assert.Equal(Describe(Orders, 0, orders), received.Select(order => order.Message));

        // The quorum now needs the newcomer.
        await operators.KillAsync(3);
        await operators.KillAsync(0);
        await using Publisher publisher = await client.OpenPublisherAsync(Orders, cancellationToken: cluster.Timeout);
        PublishedMessage next = await publisher.PublishAsync(Create(Orders, orders), cluster.Timeout);
        Assert.Equal((received[0].Stream, (ulong)orders), (next.Batch.Header.Id.ToString(), next.Sequence.Value));
    }
}
