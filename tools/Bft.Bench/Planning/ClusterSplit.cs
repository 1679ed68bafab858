namespace Bft.Bench.Planning;

/// <summary>How many independent clusters carry a rate that is too high for one witness.</summary>
/// <remarks>Each cluster is assumed to get an equal share of the messages of every publisher and receiver.</remarks>
/// <param name="Rate">The messages per second of all clusters together.</param>
/// <param name="Limit">The slowest stage of a witness.</param>
public sealed record ClusterSplit(double Rate, Stage Limit)
{
    /// <summary>The fewest clusters that carry the rate.</summary>
    public double Clusters => Math.Ceiling(Rate / Limit.Capacity);

    /// <summary>The fewest clusters that carry the rate with half of their capacity to spare.</summary>
    public double ClustersAtHalfLoad => Math.Ceiling(2 * Rate / Limit.Capacity);

    /// <summary>The slowest stage of a client that is still too slow with that many clusters, if there is one.</summary>
    public Stage? ClientLimit { get; init; }

    /// <summary>Returns null if a witness carries the rate, or if it has no machine of its own.</summary>
    /// <param name="stages">The stages of one cluster with full batches.</param>
    /// <param name="rate">The messages per second of all clusters together.</param>
    public static ClusterSplit? Of(IEnumerable<Stage> stages, double rate)
    {
        Stage[] tooSlow = [.. stages.Where(stage => stage.Capacity < rate).OrderBy(stage => stage.Capacity)];
        if (!tooSlow.Any(stage => stage.IsOfWitness))
        {
            return null;
        }

        ClusterSplit split = new(rate, tooSlow.First(stage => stage.IsOfWitness));

        // A client has its own windows for each cluster, but only one machine for all of them.
        IEnumerable<Stage> remaining = tooSlow
            .Where(stage => !stage.IsOfWitness && (!stage.IsWindow || stage.Capacity * split.Clusters < rate));
        return split with { ClientLimit = remaining.Cast<Stage?>().FirstOrDefault() };
    }
}
