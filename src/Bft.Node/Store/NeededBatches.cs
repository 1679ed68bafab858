using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Node;

internal static class NeededBatches
{
    /// <summary>U3: tells whether a consumer may need one of a stream's batches before this end.</summary>
    public static bool IsNeeded(this RetentionPolicy policy, StreamLog log, Sequence end) =>
#if PLANTED
        !Crypto.Planted.Is("retention-ignores-consumers") &&
#endif
        policy.Consumers.Count > 0 && end > log.NeededFrom(policy.Consumers);
}

/// <summary>D8: applies the limits that span topics, and returns the streams that it may have shortened.</summary>
/// <remarks>It is given a function that tells whether a stream's oldest range may go.</remarks>
internal delegate List<DeletionPlan> SharedRetention(Func<DeletionPlan, bool> mayDelete);
