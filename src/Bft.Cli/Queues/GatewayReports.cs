using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Cli.Queues;

/// <summary>Reads what gateways report of their AMQP queues, for `bft queues` and the dashboard.</summary>
internal static class GatewayReports
{
    private const int ReadsAtOnce = 8;

    /// <summary>Returns the names of the gateways whose reports this identity may read, up to a number.</summary>
    public static async Task<List<string>> FindAsync(BftClient client, int most, CancellationToken cancellationToken)
    {
        List<string> names = [];
        string? after = null;
        do
        {
            TopicPage page = await client.GetTopicsAsync(
                BuiltInTopics.GatewayStatus, after, BftClient.TopicsPerPageMax, cancellationToken);
            Topic[] topics = [.. page.Topics.Select(info => info.Topic)];

            // An admin's list also has topics that it may not read.
            await client.Directory.CheckAsync(
                cluster => topics.All(topic => cluster.MayRead(topic, client.Identity)), cancellationToken);
            names.AddRange(topics.Where(topic => client.Cluster.MayRead(topic, client.Identity))
                .Select(topic => topic.Name[BuiltInTopics.GatewayStatus.Length..]));
            after = page.Next;
        }
        while (after is not null && names.Count < most);

        return [.. names.Take(most)];
    }

    /// <summary>Returns the newest report of each of these gateways that has one.</summary>
    public static async Task<List<GatewayReport>> ReadAsync(
        BftClient client, TimeProvider time, IEnumerable<string> gateways, CancellationToken cancellationToken)
    {
        List<GatewayReport> reports = [];
        foreach (string[] some in gateways.Chunk(ReadsAtOnce))
        {
            GatewayReport?[] read = await Task.WhenAll(some.Select(name => NewestAsync(client, time, name, cancellationToken)));
            reports.AddRange(read.OfType<GatewayReport>());
        }

        return reports;
    }

    /// <summary>Reads the last batch of each stream, because a replaced process may be the last to be stored.</summary>
    private static async Task<GatewayReport?> NewestAsync(
        BftClient client, TimeProvider time, string gateway, CancellationToken cancellationToken)
    {
        Topic topic = new(BuiltInTopics.GatewayStatus + gateway);
        IReadOnlyList<StreamInfo> streams = await client.GetStreamsAsync(topic, null, cancellationToken);
        await client.Directory.CheckAsync(
            cluster => streams.All(stream => cluster.NameOf(stream.Publisher) is not null), cancellationToken);

        // A wide entry in cluster.yaml may let other keys publish here, and they must not speak for the gateway.
        bool IsWanted(StreamInfo stream) =>
            stream.Start < stream.End && client.Cluster.NameOf(stream.Publisher) == gateway;
        if (!streams.Any(IsWanted))
        {
            return null;
        }

        Cursor start = new(topic), end = new(topic);
        foreach (StreamInfo stream in streams)
        {
            Sequence first = IsWanted(stream) ? new Sequence(stream.End.Value - 1) : stream.End;
            start.Set(stream.Stream, new CursorPosition(first));
            end.Set(stream.Stream, new CursorPosition(stream.End));
        }

        GatewayReport? newest = null;
        await using Subscription last = await client.SubscribeAsync(
            topic, new SubscriptionOptions { StartAt = start, Until = end, AllowGaps = true }, cancellationToken);
        await foreach (Delivery delivery in last.WithCancellation(cancellationToken))
        {
            if (delivery.Error == default && client.Cluster.NameOf(delivery.Publisher) == gateway
                && GatewayReport.TryParse(gateway, delivery.Message.Payload.Span, time.GetUtcNow()) is { } read
                && (newest is null || read.Report.Time >= newest.Report.Time))
            {
                newest = read;
            }
        }

        return newest;
    }
}
