using Bft.Bench.Planning;

namespace Bft.Bench.Tests.Planning;

public sealed class ClusterSplitTests
{
    private static readonly Stage[] Witness =
    [
        new("journal", 1, 4000) { IsOfWitness = true },
        new("processors", 1, 1000) { IsOfWitness = true },
    ];

    [Theory]
    [InlineData(1001, 2, 3)]
    [InlineData(2000, 2, 4)]
    [InlineData(4600, 5, 10)]
    public void The_slowest_stage_of_a_witness_sets_the_number_of_clusters(int rate, int clusters, int atHalfLoad)
    {
        ClusterSplit? split = ClusterSplit.Of(Witness, rate);

        Assert.NotNull(split);
        Assert.Equal(("processors", clusters, atHalfLoad), (split.Limit.Name, split.Clusters, split.ClustersAtHalfLoad));
        Assert.Null(split.ClientLimit);
    }

    [Fact]
    public void A_rate_that_a_witness_carries_is_not_split_even_if_a_client_is_too_slow() =>
        Assert.Null(ClusterSplit.Of([.. Witness, new Stage("client", 1, 10)], 1000));

    [Theory]
    [InlineData(2499, false, "client")]
    [InlineData(2500, false, null)]
    [InlineData(833, true, "client")] // Three clusters have three windows, which carry 2,499.
    [InlineData(834, true, null)]
    public void More_clusters_give_a_client_more_windows_but_no_faster_machine(int capacity, bool isWindow, string? limit)
    {
        ClusterSplit? split = ClusterSplit.Of([.. Witness, new Stage("client", 1, capacity, isWindow)], 2500);

        Assert.NotNull(split);
        Assert.Equal((3.0, limit), (split.Clusters, split.ClientLimit?.Name));
    }

    [Theory]
    [InlineData(false, "witness: processors, witness: journal, witness: link")]
    [InlineData(true, "")]
    public void Only_a_witness_with_its_own_machine_has_stages_that_clusters_share(bool isShared, string names)
    {
        IEnumerable<Stage> stages = Plan.Of(Given.Costs, Given.Cluster(isShared: isShared)).Full.Stages();

        Assert.Equal(names, string.Join(", ", stages.Where(stage => stage.IsOfWitness).Select(stage => stage.Name)));
    }
}
