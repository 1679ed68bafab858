using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>What a topic keeps for one consumer, by the witnesses' count.</summary>
internal sealed class ConsumerHold
{
    internal ConsumerHold(string consumer, StreamFigures[] streams, DateTimeOffset now)
    {
        StreamFigures[] held = Array.FindAll(streams, stream => stream.Start < stream.End);
        Consumer = consumer;
        Messages = held.Sum(stream => stream.Messages);
        Bytes = held.Sum(stream => stream.Bytes);
        Oldest = held is [] ? null : ListingMerge.TimeOf(held.Max(stream => stream.FirstAge), now);
    }

    /// <summary>A client's name, or <c>group/</c> and a group's name.</summary>
    public string Consumer { get; }

    /// <summary>The messages from the first batch of each stream that the consumer needs. It may be done with some of them.</summary>
    public long Messages { get; }

    /// <summary>The size of those messages.</summary>
    public long Bytes { get; }

    /// <summary>The size of the older messages that the consumer has copied to its own topic. It is 0 if this client may not see that.</summary>
    public long CopiedBytes { get; internal init; }

    /// <summary>When the oldest of them was stored, or null if there is none.</summary>
    public DateTimeOffset? Oldest { get; }
}

/// <summary>Questions about the consumers for which a topic keeps its messages.</summary>
internal static class ConsumerHolds
{
    /// <summary>Returns what a topic keeps for each of its <see cref="TopicPolicy.UntilDone"/>.</summary>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered, or the client may not list the topic.</exception>
    public static async Task<IReadOnlyList<ConsumerHold>> GetHoldsAsync(
        this BftClient client, Topic topic, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(client);
        List<ConsumerHold> holds = [];
        foreach (string consumer in client.Cluster.RulesOf(topic).Consumers)
        {
            Topic? parked = client.Cluster.Rules.HasConsumer(consumer) ? new Topic(BuiltInTopics.ParkedOf(topic.Name, consumer)) : null;
            StreamFigures[] copies = parked is { } own && client.Cluster.RulesOf(own).MayList(client.Identity)
                ? await ListAsync(own, consumer).ConfigureAwait(false)
                : [];
            holds.Add(new ConsumerHold(consumer, await ListAsync(topic, consumer).ConfigureAwait(false), client.Time.GetUtcNow())
            {
                CopiedBytes = copies.Sum(stream => stream.Bytes),
            });
        }

        return holds;

        async Task<StreamFigures[]> ListAsync(Topic held, string consumer) =>
            (await client.ListAsync(new QueryFrame { Topic = held, Consumer = consumer }, cancellationToken).ConfigureAwait(false)).MergeStreams();
    }

    /// <summary>U1: tells whether a topic keeps its messages until this consumer is done.</summary>
    internal static bool IsKeptFor(this BftClient client, Topic topic, string? consumer) =>
        client.Cluster.PolicyFor(topic)?.UntilDone.Contains(consumer, StringComparer.Ordinal) == true;

    /// <inheritdoc cref="ConsumerAdvice.WhyAtRisk"/>
    internal static string? WhyAtRisk(this BftClient client, Topic topic, string consumer, IReadOnlyList<string>? subjects = null) =>
        client.Cluster.RulesOf(topic).WhyAtRisk(consumer, subjects);

    /// <summary>U1: returns the patterns that the owner has given a group, none for all jobs, or null if it is not named.</summary>
    internal static IReadOnlyList<string>? NamedSubjectsOf(this BftClient client, Topic topic, string consumer) =>
        client.IsKeptFor(topic, consumer)
            ? [.. client.Cluster.RulesOf(topic).Subjects.Where(one => one.Consumer == consumer).Select(one => one.Pattern)]
            : null;

    /// <inheritdoc cref="ConsumerAdvice.HowToKeepFor"/>
    internal static string HowToKeepFor(this BftClient client, Topic topic, string consumer, IReadOnlyList<string> subjects) =>
        client.Cluster.RulesOf(topic).HowToKeepFor(consumer, subjects);

    /// <summary>U2: tells the witnesses that a consumer needs nothing below these slots.</summary>
    internal static async Task ReportDoneAsync(
        this BftClient client, Topic topic, string consumer, ulong generation, IEnumerable<Slot> ends, Action beforeSending,
        CancellationToken cancellationToken)
    {
        foreach (Slot[] part in ends.Chunk(FrameLimits.CursorsMax))
        {
            QueryFrame report = new() { Topic = topic, Consumer = consumer, DoneGeneration = generation, Cursors = part };
            await client.ListAsync(report, beforeSending, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the bytes and messages that each stream has from a slot on.</summary>
    internal static async Task<Dictionary<StreamId, (long Bytes, long Messages)>> MeasureFromAsync(
        this BftClient client, Topic topic, string consumer, IEnumerable<Slot> starts, CancellationToken cancellationToken)
    {
        QueryFrame query = new() { Topic = topic, Consumer = consumer, Cursors = [.. starts.Take(FrameLimits.CursorsMax)] };
        Listings listed = await client.ListAsync(query, cancellationToken).ConfigureAwait(false);
        return listed.MergeStreams().ToDictionary(stream => stream.Stream, stream => (stream.Bytes, stream.Messages));
    }

    /// <summary>U4: returns the topic with a consumer's copies, or null if it can have none that this client may read.</summary>
    internal static Topic? ParkedTopicOf(this BftClient client, Topic topic, string consumer)
    {
        ClusterDirectory directory = client.Cluster.Directory;
        bool mayHaveCopies = !BuiltInTopics.Includes(topic.Name)
            && directory.EntriesOf(directory.OwnerOf(topic)?.Name)?.HasEverHeld(topic.Name) == true;
        return mayHaveCopies && client.Cluster.Rules.HasConsumer(consumer) && client.Cluster.Rules.ActsFor(consumer, client.Identity)
            ? new Topic(BuiltInTopics.ParkedOf(topic.Name, consumer))
            : null;
    }
}
