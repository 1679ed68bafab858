using Google.Protobuf.WellKnownTypes;

namespace Bft.Messaging.Tests;

/// <summary>Jobs, mail, requests and answers with values, and delayed jobs, at real witnesses.</summary>
public sealed class TypedTests : ClusterTest
{
    private static readonly TimeSpan Long = TimeSpan.FromSeconds(90);

    [Fact]
    public async Task A_job_of_another_type_is_a_dead_letter_at_once_and_large_and_encrypted_jobs_have_values()
    {
        (MessageBus alice, MessageBus bob) = (Cluster.CreateBus("alice"), Cluster.CreateBus("bob"));
        await bob.PublishEncryptionKeyAsync(cancellationToken: Limit);
        Resize[] sent = [new("a.png", 1), new(new string('x', 3 << 20), 2), new("secret.png", 3)];
        await alice.PublishAsync("jobs", new Ask("EURUSD"), cancellationToken: Limit);
        await alice.PublishAsync("jobs", sent[0], cancellationToken: Limit);
        await alice.PublishLargeAsync("jobs", sent[1], new() { EncryptTo = ["bob"] }, Limit);
        await alice.PublishAsync("jobs", sent[2], new() { EncryptTo = ["bob"] }, Limit);
        List<Resize> handled = [];

        await bob.ConsumeAsync<Resize>("jobs", (job, _) => Task.Run(() => handled.Add(job.Value), Limit), new() { StopAfter = 4 }, Limit);

        Assert.Equal(sent, handled.OrderBy(job => job.Width));
        ReceivedMessage dead = await bob.ReadAsync("dead/consume", cancellationToken: Limit).FirstAsync(Limit);
        Assert.Contains("none of the members of Resize", HeaderOf(dead, "dead-reason"), StringComparison.Ordinal);
        Assert.Equal(("1", new Ask("EURUSD")), (HeaderOf(dead, "dead-deliveries"), dead.GetValue<Ask>()));
    }

    [Fact]
    public async Task A_loop_over_typed_jobs_ends_each_delivery_as_a_plain_one()
    {
        MessageBus bus = Cluster.CreateBus("alice", new BusOptions { RequireAllMembers = true });
        await bus.PublishTextAsync("jobs", """{"file":"incomplete"}""", cancellationToken: Limit);
        await bus.PublishTextAsync("jobs", """{"File":"a.png","Width":1}""", cancellationToken: Limit);
        List<(string, int)> seen = [];

        await foreach (Job<Resize> job in bus.ConsumeAsync<Resize>("jobs", new() { StopAfter = 3 }, Limit))
        {
            seen.Add((job.Value.File, job.DeliveryCount));
            await (job.DeliveryCount == 1 ? job.NakAsync() : job.AckAsync(Limit));
        }

        await bus.PublishAsync("jobs", new Resize("b.png", 2), cancellationToken: Limit);
        Assert.Equal([("a.png", 1), ("a.png", 2)], seen);
        Assert.Equal("b.png", (await bus.ConsumeAsync<Resize>("jobs", cancellationToken: Limit).FirstAsync(Limit)).Value.File);
    }

    [Fact]
    public async Task Mail_has_values_and_text_and_bytes_travel_as_they_are()
    {
        (MessageBus alice, MessageBus bob) = (Cluster.CreateBus("alice"), Cluster.CreateBus("bob"));
        await alice.SendAsync("bob", new Ask("EURUSD"), cancellationToken: Limit);
        await alice.SendAsync("bob", "é", cancellationToken: Limit);
        await alice.SendTextAsync("bob", "é", cancellationToken: Limit);
        await alice.SendBytesAsync("bob", "raw"u8.ToArray(), cancellationToken: Limit);
        await alice.SendAsync("bob", new("old call"u8.ToArray()), cancellationToken: Limit);

        List<ReceivedMessage<Ask>> mail = await bob.ReadInboxAsync<Ask>(cancellationToken: Limit).Take(5).ToListAsync(Limit);

        Assert.Equal(new Ask("EURUSD"), mail[0].Value);
        Assert.Equal(["\"\\u00E9\"", "é", "raw", "old call"], mail[1..].Select(one => one.GetText()));
        Assert.All(mail[1..], one => Assert.Equal(MessageErrorKind.NotDeserializable, one.Error?.Kind));
    }

    [Fact]
    public async Task A_request_returns_a_value_and_a_failure_or_a_wrong_answer_throws()
    {
        (MessageBus alice, MessageBus bob) = (Cluster.CreateBus("alice"), Cluster.CreateBus("bob"));
        await bob.PublishEncryptionKeyAsync(cancellationToken: Limit);
        Task serving = Task.Run(async () =>
        {
            await foreach (ReceivedMessage<Ask> request in bob.ServeAsync<Ask>(cancellationToken: Limit).Take(4))
            {
                await (request.Error is { } error ? request.ReplyWithFailureAsync(error.Description, Limit)
                    : request.ReplyAsync(new Quote(request.Value.Pair, 1.08m), Limit));
            }
        });

        Assert.Equal(new Quote("EURUSD", 1.08m), await alice.RequestAsync<Ask, Quote>("bob", new("EURUSD"), Long, cancellationToken: Limit));
        await Assert.ThrowsAsync<InvalidMessageException>(() => alice.RequestAsync<Ask, Resize>("bob", new("EURUSD"), Long));
        RequestFailedException failed = await Assert.ThrowsAsync<RequestFailedException>(
            () => alice.RequestAsync<Resize, Quote>("bob", new("a.png", 1), Long, new() { Encrypt = true }));
        ReceivedMessage<Duration> one = await alice
            .RequestManyAsync<int, Duration>(new Service("inbox/bob", "bob"), 1, Long, cancellationToken: Limit).SingleAsync(Limit);

        Assert.Contains("none of the members of Ask", failed.Message, StringComparison.Ordinal);
        Assert.True(failed.Answer.IsEncrypted);
        Assert.Equal(MessageErrorKind.RequestFailed, one.Error?.Kind);
        await serving;
    }

    [Fact]
    public async Task Protobuf_does_not_read_a_large_message_or_a_deletion_as_an_empty_value()
    {
        (MessageBus bus, MessageBus small) = (Cluster.CreateBus("alice"), Cluster.CreateBus("bob", new() { LargeValueBytesMax = 5 }));
        await bus.PublishLargeAsync("values", new StringValue { Value = "content" }, cancellationToken: Limit);
        await bus.DeleteAsync("values", "key", Limit);

        List<ReceivedMessage<StringValue>> read = await bus.ReadAsync<StringValue>("values", cancellationToken: Limit).Take(2).ToListAsync(Limit);
        ReceivedMessage<StringValue> tooLarge = await small.ReadAsync<StringValue>("values", cancellationToken: Limit).FirstAsync(Limit);

        Assert.Equal(("content", "application/protobuf"), (read[0].Value.Value, read[0].ContentType));
        Assert.Contains("deletes its key", read[1].Error?.Description, StringComparison.Ordinal);
        Assert.Contains("LargeValueBytesMax allows 5", tooLarge.Error?.Description, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_delay_is_sent_with_every_kind_of_job_and_refused_where_it_cannot_work()
    {
        MessageBus bus = Cluster.CreateBus("alice");
        await bus.PublishEncryptionKeyAsync(cancellationToken: Limit);
        SendOptions later = new() { DeliverAfter = TimeSpan.FromHours(1) };
        await bus.PublishAsync("jobs", 1, later, Limit);
        await bus.PublishAsync("jobs", 2, later with { EncryptTo = ["alice"] }, Limit);
        await bus.PublishLargeAsync("jobs", 3, later, Limit);

        Assert.All(
            await bus.ReadAsync("jobs", cancellationToken: Limit).Take(3).ToListAsync(Limit),
            job => Assert.Equal(later.DeliverAfter, job.Envelope.Due - job.Envelope.Time));
        await RefusedAsync("negative", bus.PublishAsync("jobs", 1, new() { DeliverAfter = TimeSpan.FromSeconds(-1) }, Limit));
        await RefusedAsync("year 10000", bus.PublishAsync("jobs", 1, new() { DeliverAfter = TimeSpan.MaxValue }, Limit));
        await RefusedAsync("expire before", bus.CreateEncoderAsync("jobs", later with { TimeToLive = later.DeliverAfter }, Limit));
        await RefusedAsync("retainAge", bus.PublishAsync("short", 1, later, Limit));
        await RefusedAsync("cannot be delayed", bus.SendAsync("bob", 1, later, Limit));
        await RefusedAsync("cannot be delayed", bus.SendAsync("bob", 1, later with { WaitForAck = Long }, Limit));
        await RefusedAsync("cannot be delayed", bus.RequestTextAsync("bob", "x", Long, later, Limit));

        static async Task RefusedAsync(string reason, Task sending) =>
            Assert.Contains(reason, (await Assert.ThrowsAsync<ArgumentException>(() => sending)).Message, StringComparison.Ordinal);
    }

    private static string HeaderOf(ReceivedMessage message, string name) =>
        System.Text.Encoding.UTF8.GetString(message.Headers.Single(header => header.Name == name).Value.Span);

    public sealed record Resize(string File, int Width);

    public sealed record Ask(string Pair);

    public sealed record Quote(string Pair, decimal Rate);
}
