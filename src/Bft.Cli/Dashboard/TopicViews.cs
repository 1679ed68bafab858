using System.Text.Json.Nodes;
using Bft.Cli.Directories;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Microsoft.AspNetCore.Http;

namespace Bft.Cli.Dashboard;

/// <summary>The dashboard's topics, with their readers and their last messages.</summary>
internal sealed class TopicViews(BftClient client)
{
    public const int MessagesMax = 1000;

    private const int PageLength = 25;

    /// <summary>Each cursor's lag costs calls to the witnesses, so a page shows at most this many.</summary>
    private const int ReadersMax = 16;

    private readonly TopicRates _rates = new(client);

    public async Task<JsonObject> PageAsync(string prefix, string? after, GroupViews groups, CancellationToken cancellationToken)
    {
        TopicPage page = await client.GetTopicsAsync(prefix, after, PageLength, cancellationToken);
        HashSet<Topic> shown = [.. page.Topics.Select(topic => topic.Topic)];
        List<Reader> readers = await CursorsAsync(shown, cancellationToken);
        readers.AddRange((await groups.ReadAsync(cancellationToken)).Groups.SelectMany(group => (group.Status?.Topics ?? []).Select(
            jobs => new Reader(jobs.Topic, "group", PlainText.Escape(group.Name), jobs.IsProgressLost ? null : jobs.Open))));
        double?[] rates = await Task.WhenAll(page.Topics.Select(topic => _rates.MeasureAsync(topic, cancellationToken)));
        Dictionary<Topic, string> holds = [];
        foreach (Topic topic in shown)
        {
            holds[topic] = string.Concat((await client.GetHoldsAsync(topic, cancellationToken)).Select(hold => $" · {HoldView.TextOf(hold)}"));
        }

        return new JsonObject
        {
            ["next"] = page.Next,
            ["topics"] = page.Topics.Zip(rates, (topic, rate) => new JsonObject
            {
                ["name"] = topic.Topic.Name,
                ["shown"] = PlainText.Escape(topic.Topic.Name),
                ["publishers"] = topic.Publishers,
                ["messages"] = topic.Messages,
                ["bytes"] = topic.Bytes,
                ["isEstimate"] = topic.IsEstimate,
                ["rate"] = rate,
                ["policy"] = client.Cluster.EntryFor(topic.Topic, out _) is not { } entry ? "" : PlainText.Escape(
                    $"publish: {EntryFields.List(entry.Publishers)} · read: {EntryFields.List(entry.Readers)} "
                    + $"· keeps {EntryFields.RetentionOf(entry, client.Cluster, topic.Topic)}{holds[topic.Topic]}"),
                ["ageSeconds"] = (DateTimeOffset.UtcNow - topic.LastActivity).TotalSeconds,
                ["readers"] = readers.Where(reader => reader.Topic == topic.Topic).Select(reader => new JsonObject
                {
                    ["kind"] = reader.Kind,
                    ["name"] = reader.Name,
                    ["lag"] = reader.Lag,
                }).ToJson(),
            }).ToJson(),
        };
    }

    public async Task<JsonObject> MessagesAsync(Topic topic, int count, CancellationToken cancellationToken)
    {
        List<(Slot Batch, JsonObject View)> messages = []; // bound: count
        await using Subscription last = await client.SubscribeAsync(topic, new SubscriptionOptions { Tail = count, UntilEnd = true }, cancellationToken);
        await foreach (Delivery delivery in last.WithCancellation(cancellationToken))
        {
            messages.Add(
                (new Slot(delivery.Stream, delivery.Sequence),
                    MessageView.Of(ShownMessage.Of(delivery), delivery.Batch.Certificate, client.Cluster)));
        }

        messages.Reverse();
        Dictionary<Slot, StoredTime> times =
            await StoredTimes.FindAsync(client, topic, messages.Select(one => one.Batch), cancellationToken);
        return new JsonObject
        {
            ["messages"] = messages.Select(one => one.View).ToJson(),
            ["stored"] = messages.Select(one => times.GetValueOrDefault(one.Batch) is { } stored
                ? new JsonObject { ["time"] = stored.Time, ["isExact"] = stored.IsExact }
                : null).ToJson(),
        };
    }

    public async Task<Download> ReceiptAsync(Topic topic, MessagePosition position, CancellationToken cancellationToken)
    {
        Cursor start = new(topic), end = new(topic);
        foreach (StreamInfo stream in await client.GetStreamsAsync(topic, null, cancellationToken))
        {
            bool isWanted = stream.Stream == position.Stream && position.Sequence < stream.End;
            start.Set(stream.Stream, new CursorPosition(isWanted ? position.Sequence : stream.End));
            end.Set(stream.Stream, new CursorPosition(isWanted ? position.Sequence.Following : stream.End));
        }

        await using Subscription one = await client.SubscribeAsync(topic, new SubscriptionOptions { StartAt = start, Until = end }, cancellationToken);
        await foreach (DeliveredBatch batch in one.ReadBatchesAsync(cancellationToken))
        {
            return new Download($"{position.Stream.ToString()[..8]}-{position.Sequence}-{position.Index}.receipt", batch.ToReceipt(position.Index).Encode());
        }

        throw new BadHttpRequestException("The witnesses do not have this message. Retention may have deleted it.", StatusCodes.Status404NotFound);
    }

    private async Task<List<Reader>> CursorsAsync(HashSet<Topic> topics, CancellationToken cancellationToken)
    {
        List<Reader> readers = [];
        foreach (SavedCursor cursor in client.Cursors.List().Where(cursor => topics.Contains(cursor.Topic)).Take(ReadersMax))
        {
            long? lag;
            try
            {
                Cursor? position = client.Cursors.Read(cursor.Topic, cursor.Name, cursor.Subjects);
                lag = (await client.GetStreamsAsync(cursor.Topic, position, cancellationToken)).Sum(stream => stream.Messages);
            }
            catch (Exception error) when (error is BftException or IOException)
            {
                lag = null;
            }

            readers.Add(new Reader(cursor.Topic, "cursor", PlainText.Escape(cursor.Name), lag));
        }

        return readers;
    }

    private sealed record Reader(Topic Topic, string Kind, string Name, long? Lag);
}
