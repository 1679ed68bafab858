using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>The answers of at least n − f members of one committee to one query.</summary>
internal sealed record Listings(CommitteeSize Size, IReadOnlyList<ListingFrame> Answers)
{
    public StreamFigures[] MergeStreams() => ListingMerge.Streams(Size, Answers);
}

/// <summary>The calls and clocks that <see cref="HistoryQueries"/> uses. The client and the simulator each provide them.</summary>
internal interface IHistoryHost
{
    long MonotonicMs { get; }

    DateTimeOffset UtcNow { get; }

    /// <summary>Tells whether the client may list a topic but not read it, so that it cannot search for its end.</summary>
    bool MayOnlyList(Topic topic);

    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    Task<Listings> ListAsync(QueryFrame query, CancellationToken cancellationToken);

    /// <summary>Runs an <see cref="EndSearchDriver"/> until it has found the end.</summary>
    Task<TopicEnd> SearchAsync(Topic topic, SubscriptionOptions options, CancellationToken cancellationToken);

    /// <summary>Reads to the end that the options name, and tells nobody of gaps and purges.</summary>
    Task ReadAsync(Topic topic, SubscriptionOptions options, Action<DeliveredBatch> onBatch, CancellationToken cancellationToken);

    void Notify(ClientNotice notice);
}
