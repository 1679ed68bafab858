using Bft.Cli.Dashboard.Answers;
using Bft.Cli.Directories;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Receiving;
using Microsoft.AspNetCore.Http;

namespace Bft.Cli.Dashboard;

/// <summary>The dashboard's topics, with their readers and their last messages.</summary>
internal sealed class TopicViews(BftClient client, TimeProvider time)
{
    public const int MessagesMax = 1000;

    private const int StreamsMax = 50;

    /// <summary>Each cursor's lag costs calls to the witnesses, so a page shows at most this many.</summary>
    private const int ReadersMax = 16;

    private readonly TopicRates _rates = new(client, time);

    public async Task<TopicsAnswer> PageAsync(
        string prefix, string? after, bool hidesOwn, GroupViews groups, CancellationToken cancellationToken)
    {
        TopicListing listing = await TopicListing.ReadAsync(client, prefix, after, hidesOwn, cancellationToken);
        TopicRow[] rows = await RowsAsync(listing.Page.Topics, groups, cancellationToken);
        return new TopicsAnswer(listing.Page.Next, listing.Own, listing.HasMoreOwn, rows);
    }

    public async Task<Answer> OneAsync(string name, GroupViews groups, StatusHistory status, CancellationToken cancellationToken)
    {
        string missing = $"There is no topic named “{PlainText.Escape(name)}”.";
        if (Topic.WhyIllegal(name) is { } why)
        {
            return new MissingAnswer($"{missing} {why}");
        }

        Topic topic = new(name);
        ClusterFile cluster = await DirectoryViews.PresentAsync(client, cancellationToken);
        TopicInfo? figures = await TopicListing.FindAsync(client, topic, cancellationToken);
        TopicRules rules = cluster.RulesOf(topic);
        DirectoryTopic? entry = rules.Entry;
        if (entry is null || (figures is null && entry.Name != name))
        {
            bool isSecret = entry is not null && !cluster.RulesOf(topic).MayList(client.Identity);
            return new MissingAnswer(entry is null ? missing
                : isSecret ? $"This identity may not read a topic named “{PlainText.Escape(name)}”."
                : $"{missing} Nobody has published to it, or its messages were deleted.");
        }

        bool mayRead = cluster.MayRead(topic, client.Identity);
        IReadOnlyList<StreamInfo> streams = mayRead ? await client.GetStreamsAsync(topic, null, cancellationToken) : [];
        return new TopicAnswer(
            MayRead: mayRead,
            Figures: figures is null ? null : (await RowsAsync([figures], groups, cancellationToken))[0],
            Entry: EntryRow.Of(entry),
            Source: EntryFields.NameOf(rules.Source),
            Keeps: PlainText.Escape(EntryFields.RetentionOf(entry, cluster, topic)),
            IsOrdered: cluster.OrderOf(topic) is not null,
            WhyStalled: cluster.OrderOf(topic) is null ? null : await WhyStalledAsync(topic, status, cancellationToken),
            StreamCount: streams.Count,
            Streams: streams.OrderByDescending(stream => stream.Messages).ThenBy(stream => stream.Stream).Take(StreamsMax)
                .Select(stream => new TopicStreamRow(
                    Id: stream.Stream.ToString(),
                    Publisher: cluster.NameOf(stream.Publisher) ?? stream.Publisher.ToString(),
                    Start: stream.Start.Value,
                    End: stream.End.Value,
                    Messages: stream.Messages,
                    IsEstimate: stream.IsEstimate,
                    OldestSeconds: (time.GetUtcNow() - stream.Oldest)?.TotalSeconds)));
    }

    public async Task<MessagesAnswer> MessagesAsync(Topic topic, int count, CancellationToken cancellationToken)
    {
        // The page must not wait for a stalled order, so the positions are looked up afterwards.
        List<(MessagePosition Position, MessageRow View)> messages = []; // bound: count
        SubscriptionOptions options = new() { Tail = count, UntilEnd = true, IgnoreOrder = true };
        await using Subscription last = await client.SubscribeAsync(topic, options, cancellationToken);
        await foreach (Delivery delivery in last.WithCancellation(cancellationToken))
        {
            messages.Add((delivery.MessagePosition, MessageView.Of(delivery, client.Cluster)));
        }

        messages.Reverse();
        return await MessageView.ListAsync(client, topic, messages, cancellationToken);
    }

    /// <summary>Returns one message with all of its payload.</summary>
    public async Task<MessagesAnswer> MessageAsync(Topic topic, MessagePosition position, CancellationToken cancellationToken)
    {
        MessageRow view = await ReadOneAsync(
            topic, position, batch => MessageView.Of(batch[position.Index], client.Cluster, shownBytes: int.MaxValue), cancellationToken);
        return await MessageView.ListAsync(client, topic, [(position, view)], cancellationToken);
    }

    public async Task<Download> ReceiptAsync(Topic topic, MessagePosition position, bool withNeighbours, CancellationToken cancellationToken)
    {
        Receipt receipt = await ReadOneAsync(
            topic, position, batch => withNeighbours ? batch.ToReceiptWithNeighbours(position.Index) : batch.ToReceipt(position.Index), cancellationToken);
        return new Download($"{position.Stream.ToString()[..8]}-{position.Sequence}-{position.Index}.receipt", receipt.Encode());
    }

    private async Task<T> ReadOneAsync<T>(Topic topic, MessagePosition position, Func<DeliveredBatch, T> take, CancellationToken cancellationToken)
    {
        Cursor start = new(topic), end = new(topic);
        foreach (StreamInfo stream in await client.GetStreamsAsync(topic, null, cancellationToken))
        {
            bool isWanted = stream.Stream == position.Stream && position.Sequence < stream.End;
            start.Set(stream.Stream, new CursorPosition(isWanted ? position.Sequence : stream.End));
            end.Set(stream.Stream, new CursorPosition(isWanted ? position.Sequence.Following : stream.End));
        }

        SubscriptionOptions options = new() { StartAt = start, Until = end, AllowGaps = true, IgnoreOrder = true };
        await using Subscription one = await client.SubscribeAsync(topic, options, cancellationToken);
        await foreach (DeliveredBatch batch in one.ReadBatchesAsync(cancellationToken))
        {
            if (position.Index < batch.Count)
            {
                return take(batch);
            }
        }

        throw new BadHttpRequestException("The witnesses do not have this message. Retention may have deleted it.", StatusCodes.Status404NotFound);
    }

    /// <summary>The witnesses have waited for a cut already, so the page need not.</summary>
    private async Task<string?> WhyStalledAsync(Topic topic, StatusHistory status, CancellationToken cancellationToken)
    {
        StatusConsensus agreed = await status.AgreedAsync(cancellationToken);
        return agreed.StalledOrders.Any(order => order.Topic == topic)
            ? (await OrderSurvey.TakeAsync(client, topic, hasWaited: true, cancellationToken)).WhyStalled
            : null;
    }

    private async Task<TopicRow[]> RowsAsync(
        IReadOnlyList<TopicInfo> topics, GroupViews groups, CancellationToken cancellationToken)
    {
        HashSet<Topic> shown = [.. topics.Select(topic => topic.Topic)];
        List<Reader> readers = await CursorsAsync(shown, cancellationToken);
        readers.AddRange((await groups.ReadAsync(cancellationToken)).Groups.SelectMany(group => (group.Status?.Topics ?? []).Select(
            jobs => new Reader(jobs.Topic, "group", group.Name, jobs.IsProgressLost ? null : jobs.Open))));
        double?[] rates = await Task.WhenAll(topics.Select(topic => _rates.MeasureAsync(topic, cancellationToken)));
        Dictionary<Topic, string[]> holds = [];
        foreach (Topic topic in shown)
        {
            IEnumerable<ConsumerHold> found = await client.GetHoldsAsync(topic, cancellationToken);
            holds[topic] = [.. found.Select(hold => HoldView.TextOf(hold, time.GetUtcNow()))];
        }

        return [.. topics.Zip(rates, (topic, rate) => new TopicRow(
            Name: topic.Topic.Name,
            Shown: PlainText.Escape(topic.Topic.Name),
            IsOwn: TopicListing.IsOwn(topic.Topic),
            Publishers: topic.Publishers,
            Messages: topic.Messages,
            Bytes: topic.Bytes,
            IsEstimate: topic.IsEstimate,
            Rate: rate,
            Policy: client.Cluster.RulesOf(topic.Topic).Entry is not { } entry ? "" : PlainText.Escape(
                $"publish: {EntryFields.List(entry.Publishers)} · read: {EntryFields.List(entry.Readers)} "
                + $"· keeps {string.Join(" · ", holds[topic.Topic].Prepend(EntryFields.RetentionOf(entry, client.Cluster, topic.Topic)))}"),
            Holds: holds[topic.Topic].Select(PlainText.Escape),
            AgeSeconds: (time.GetUtcNow() - topic.LastActivity).TotalSeconds,
            Readers: readers.Where(reader => reader.Topic == topic.Topic)
                .Select(reader => new ReaderRow(reader.Kind, PlainText.Escape(reader.Name), reader.Name, reader.Lag))))];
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

            readers.Add(new Reader(cursor.Topic, "cursor", cursor.Name, lag));
        }

        return readers;
    }

    private sealed record Reader(Topic Topic, string Kind, string Name, long? Lag);
}
