using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>What a reader is to read, once the witnesses have said where it starts and ends.</summary>
/// <param name="Topic">The topic.</param>
/// <param name="Options">The reader's options, with positions in place of a tail, a time or "the end".</param>
/// <param name="FoundEnd">The topic's end, if it was searched for.</param>
internal sealed record ReadPlan(Topic Topic, SubscriptionOptions Options, TopicEnd? FoundEnd = null)
{
    /// <summary>Whether the end is the topic's. An ordered reader then also delivers what is ordered among the last batches.</summary>
    public bool IsUntilEnd { get; init; }
}
