using Bft.Bench.Planning;
using Bft.Cli;
using static Bft.Bench.Commands.PlanOutput;

namespace Bft.Bench.Commands;

/// <summary>Says how many clusters a rate needs, if it is too high for one witness.</summary>
internal static class ClusterSplitView
{
    public static void Show(Session session, Plan plan)
    {
        if (ClusterSplit.Of(plan.Full.Stages(), plan.Rate) is not { } split)
        {
            return;
        }

        session.Event(new ClustersEvent(
            Needed: split.Clusters,
            NeededAtHalfLoad: split.ClustersAtHalfLoad,
            Limit: split.Limit.Name,
            CapacityPerSecond: split.Limit.Capacity,
            ClientLimit: split.ClientLimit?.Name));
        session.Answer("");
        session.Answer($"'{split.Limit.Name}' limits one cluster to {Text(split.Limit.Capacity)} messages/s.");
        session.Answer(
            $"This rate needs {Count(split.Clusters)} clusters, or {Count(split.ClustersAtHalfLoad)} at half load.");
        session.Answer("Spread the topics over them. Only the application can split a single topic.");
        if (split.ClientLimit is { } client)
        {
            session.Answer($"'{client.Name}' is too slow as well, even with that many clusters.");
        }
    }
}
