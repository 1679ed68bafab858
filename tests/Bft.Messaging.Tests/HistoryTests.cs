using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging.Tests;

[Trait("Category", "CI")]
public sealed class HistoryTests : ClusterTest
{
    [Fact]
    public async Task Many_listings_in_quick_succession_all_succeed()
    {
        await Cluster.CreateBus("alice").PublishAsync("a", Text("x"), cancellationToken: Limit);
        await StoredEverywhereAsync("a", 1);
        BftClient carol = Cluster.Connect("carol");

        for (int i = 0; i < 250; i++)
        {
            Assert.Single(await carol.GetStreamsAsync(new Topic("a"), null, Limit));
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Topics_are_counted_paged_and_shown_only_to_their_readers()
    {
        MessageBus alice = Cluster.CreateBus("alice"), bob = Cluster.CreateBus("bob");
        await alice.SendAsync("bob", Text("private"), cancellationToken: Limit);
        for (int i = 0; i < 600; i++)
        {
            await (i < 599 ? alice : bob).PublishAsync("a", Text("x"), cancellationToken: Limit);
        }

        await alice.PublishAsync("b", Text("x"), cancellationToken: Limit);
        await Cluster.StopWitnessAsync(1);
        await StoredEverywhereAsync("b", 1);
        BftClient carol = Cluster.Connect("carol");

        TopicPage first = await carol.GetTopicsAsync(limit: 1, cancellationToken: Limit);
        TopicPage rest = await carol.GetTopicsAsync(after: first.Next, cancellationToken: Limit);
        Assert.Equal(("a", 2, 600, false), (first.Topics.Single().Topic.Name, first.Topics[0].Publishers, first.Topics[0].Messages, first.Topics[0].IsEstimate));
        Assert.Equal(("b", null), (rest.Topics.Single().Topic.Name, rest.Next));
        Assert.Single((await Cluster.Connect("bob").GetTopicsAsync("inbox/", cancellationToken: Limit)).Topics);

        StreamId longest = (await carol.GetStreamsAsync(new Topic("a"), null, Limit)).MaxBy(stream => stream.Messages)!.Stream;
        foreach (ulong next in (ulong[])[1, 255, 256, 257, 512, 598, 599])
        {
            Cursor reader = new(new Topic("a"));
            reader.Set(longest, new CursorPosition(new Sequence(next)));
            Assert.Equal(600 - (long)next, (await carol.GetStreamsAsync(reader.Topic, reader, Limit)).Sum(stream => stream.Messages));
        }

        await Cluster.StopWitnessAsync(2);
        Assert.Equal(2, (await Assert.ThrowsAsync<TooFewAnswersException>(() => carol.GetTopicsAsync(cancellationToken: Limit))).Answers);
    }

    [Fact]
    public async Task A_list_of_recent_topics_leaves_out_the_quiet_ones()
    {
        await Cluster.CreateBus("alice").PublishAsync("a", Text("x"), cancellationToken: Limit);
        await StoredEverywhereAsync("a", 1);
        BftClient carol = Cluster.Connect("carol");

        while ((await carol.GetRecentTopicsAsync("", null, TimeSpan.Zero, Limit)).Topics.Count > 0)
        {
            await Task.Delay(100, Limit);
        }

        Assert.Equal("a", Assert.Single((await carol.GetRecentTopicsAsync("", null, TimeSpan.FromHours(1), Limit)).Topics).Topic.Name);
    }

    [Fact]
    public async Task The_tail_spans_publishers_and_counts_only_matching_subjects()
    {
        MessageBus[] buses = [Cluster.CreateBus("alice"), Cluster.CreateBus("bob")];
        for (int i = 0; i < 12; i++)
        {
            await buses[i % 3 % 2].PublishAsync("mixed", Text($"{i:00}"), new SendOptions { Subject = i % 5 == 0 ? "rare" : "usual" }, Limit);
            await StoredEverywhereAsync("mixed", i + 1);
        }

        Assert.Equal(["07", "08", "09", "10", "11"], await ReadAsync("mixed", new ReadOptions { Tail = 5 }));
        Assert.Equal(["00", "05", "10"], await ReadAsync("mixed", new ReadOptions { Tail = 4, Subjects = ["rare"] }));
        Assert.Empty(await ReadAsync("mixed", new ReadOptions { Tail = 4, Subjects = ["none"] }));
    }

    [Fact]
    public async Task A_tail_has_the_newest_messages_however_unevenly_two_publishers_wrote()
    {
        MessageBus alice = Cluster.CreateBus("alice"), bob = Cluster.CreateBus("bob");
        for (int i = 0; i < 8; i++)
        {
            SendOptions options = new() { Subject = i is 3 or 5 or 6 ? "rare" : "usual" };
            await (i is 0 or 6 or 7 ? alice : bob).PublishAsync("uneven", Text($"{i}"), options, Limit);
            await StoredEverywhereAsync("uneven", i + 1);
        }

        Assert.Equal(["6"], await ReadAsync("uneven", new ReadOptions { Tail = 1, Subjects = ["rare"] }));
        Assert.Equal(["5", "6"], await ReadAsync("uneven", new ReadOptions { Tail = 2, Subjects = ["rare"] }));
        Assert.Equal(["2", "4", "7"], await ReadAsync("uneven", new ReadOptions { Tail = 3, Subjects = ["usual"] }));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Since_skips_nothing_new_and_counts_the_time_for_which_the_witnesses_were_stopped()
    {
        await Cluster.CreateBus("alice").PublishAsync("timed", Text("old"), cancellationToken: Limit);
        await StoredEverywhereAsync("timed", 1);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(Cluster.StopWitnessAsync));
        await Task.Delay(TimeSpan.FromSeconds(6), Limit);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(witness => Cluster.StartWitnessAsync(witness, Limit)));

        DateTimeOffset since = DateTimeOffset.UtcNow;
        await Cluster.CreateBus("bob").PublishAsync("timed", Text("new"), cancellationToken: Limit);
        await StoredEverywhereAsync("timed", 2);

        Assert.Equal(["new"], await ReadAsync("timed", new ReadOptions { Since = since }));
        Assert.Equal(["new", "old"], await ReadAsync("timed", new ReadOptions { Since = since.AddHours(-1) }));
    }

    [Fact]
    public async Task The_lag_of_a_group_is_the_jobs_that_it_has_not_acknowledged()
    {
        MessageBus bus = Cluster.CreateBus("alice");
        await Task.WhenAll(Enumerable.Range(0, 10).Select(i => bus.PublishAsync("jobs", Text($"{i}", key: $"{i}"), cancellationToken: Limit)));
        Assert.Null(await bus.GetGroupLagAsync("jobs", "workers", Limit));

        await using (Consumer consumer = await bus.OpenConsumerAsync("jobs", new ConsumeOptions { Group = "workers" }))
        {
            await consumer.FetchAsync(1, Limit); // This job is never acknowledged.
            for (int i = 0; i < 4; i++)
            {
                await (await consumer.FetchAsync(1, Limit))[0].AckAsync(Limit);
            }
        }

        while ((await bus.GetGroupLagAsync("jobs", "workers", Limit))?.Sum(stream => stream.Messages) is var lag && lag != 6)
        {
            Assert.False(lag < 6);
        }
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task Trace_context_reaches_the_reader_only_when_the_sender_asks(bool propagate, bool encrypt)
    {
        ConcurrentQueue<Activity> spans = new();
        ConcurrentQueue<string> measured = new();
        using ActivityListener tracing = new()
        {
            ShouldListenTo = source => source.Name is Telemetry.SourceName,
            Sample = (ref _) => ActivitySamplingResult.AllDataAndRecorded,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(tracing);
        using MeterListener metering = new() { InstrumentPublished = (instrument, listener) => listener.EnableMeasurementEvents(instrument) };
        metering.SetMeasurementEventCallback<long>((instrument, _, _, _) => measured.Enqueue(instrument.Name));
        metering.Start();
        MessageBus bob = Cluster.CreateBus("bob");
        await bob.PublishEncryptionKeyAsync(cancellationToken: Limit);
        MessageBus alice = Cluster.CreateBus("alice", new BusOptions { Publishing = new PublisherOptions { PropagateTraceContext = propagate } });

        ActivityTraceId trace;
        using (Activity checkout = new Activity("checkout").Start())
        {
            trace = checkout.TraceId;
            await alice.SendAsync("bob", Text("order"), new SendOptions { Encrypt = encrypt }, Limit);
        }

        ReceivedMessage received = await bob.ReadInboxAsync(cancellationToken: Limit).FirstAsync(Limit);
        using Activity processing = received.StartProcessing()!;

        Assert.Equal(("order", propagate), (received.GetText(), processing.TraceId == trace));
        Assert.Contains(spans, span => span.DisplayName is "send inbox/bob" && span.TraceId == trace);
        Assert.Contains("messaging.client.sent.messages", measured);
        Assert.Contains("messaging.client.consumed.messages", measured);
    }

    private async Task<string[]> ReadAsync(string topic, ReadOptions options) =>
        [.. (await Cluster.CreateBus("carol").ReadAsync(topic, options with { UntilEnd = true }, Limit).ToListAsync(Limit)).Select(message => message.GetText()).Order()];
}
