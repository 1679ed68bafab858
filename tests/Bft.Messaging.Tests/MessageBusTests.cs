using System.Text;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Google.Protobuf.WellKnownTypes;

namespace Bft.Messaging.Tests;

public sealed class MessageBusTests : ClusterTest
{
    private const string Quotes = "quotes";

    private BftClient _client = null!;
    private MessageBus _bus = null!;

    protected override TestClusterOptions Options =>
        new() { Clients = ["publisher", "other"], Topics = ["closed: {publish: [other], read: [other]}"] };

    public override async ValueTask InitializeAsync()
    {
        await base.InitializeAsync();
        _client = Cluster.Connect("publisher");
        _bus = _client.CreateBus();
    }

    public override async ValueTask DisposeAsync()
    {
        await _bus.DisposeAsync();
        await base.DisposeAsync();
    }

    [Fact]
    public async Task A_typed_message_arrives_with_its_envelope_and_its_verified_sender()
    {
        DateTimeOffset before = DateTimeOffset.UtcNow.AddSeconds(-1);
        SendOptions options = new()
        {
            MsgId = "q-1",
            Subject = "fx/eur/usd",
            Key = "EURUSD",
            TimeToLive = TimeSpan.FromHours(1),
            Headers = [new MessageHeader("from", "mallory"u8.ToArray())],
        };
        await _bus.PublishAsync(Quotes, new Quote("other", 1), new SendOptions { Subject = "bond/1" }, Limit);
        PublishedMessage sent = await _bus.PublishAsync(Quotes, new Quote("EURUSD", 1.08m), options, Limit);

        ReceivedMessage<Quote> read = await _bus.ReadAsync<Quote>(Quotes, new ReadOptions { Subjects = ["fx/#"] }, Limit).FirstAsync();

        Assert.Equal(new Quote("EURUSD", 1.08m), read.Value);
        Assert.Equal(("""{"pair":"EURUSD","rate":1.08}""", "application/json"), (read.GetText(), read.ContentType));
        Assert.Equal((_client.Identity, "publisher", sent.MessagePosition), (read.Sender, read.SenderName, read.Position));
        Assert.Equal((MessageType.Data, "q-1", "EURUSD"), (read.Envelope.Type, read.Envelope.Id, Encoding.UTF8.GetString(read.Key.Span)));
        Assert.InRange(read.Envelope.Time!.Value, before, DateTimeOffset.UtcNow);
        Assert.Equal(TimeSpan.FromHours(1), read.Envelope.Expires - read.Envelope.Time);
        Assert.Equal("from", Assert.Single(read.Headers).Name);
    }

    [Fact]
    public async Task Protobuf_classes_are_sent_as_Protobuf_and_another_serializer_can_be_plugged_in()
    {
        await using MessageBus custom = _client.CreateBus(new BusOptions { Serializer = new ShoutingSerializer() });
        await _bus.PublishAsync(Quotes, new Duration { Seconds = 5 }, cancellationToken: Limit);
        await custom.PublishAsync($"{Quotes}.loud", "hello", cancellationToken: Limit);

        ReceivedMessage<Duration> protobuf = await _bus.ReadAsync<Duration>(Quotes, cancellationToken: Limit).FirstAsync();
        ReceivedMessage<string> loud = await custom.ReadAsync<string>($"{Quotes}.loud", cancellationToken: Limit).FirstAsync();

        Assert.Equal((5, "application/protobuf", "0805"), (protobuf.Value.Seconds, protobuf.ContentType, Convert.ToHexString(protobuf.Payload.Span)));
        Assert.Equal(("HELLO", "text/loud"), (loud.Value, loud.ContentType));
    }

    [Fact]
    public async Task A_bad_message_gets_a_typed_error_and_an_expired_one_is_skipped_and_neither_affects_the_next()
    {
        byte[] quote = """{"pair":"x","rate":2}"""u8.ToArray();
        await using (Publisher plain = await _client.OpenPublisherAsync(Quotes))
        {
            await plain.SendAsync(new Message(quote) { Headers = [new MessageHeader("bft-time", "soon"u8.ToArray())] });
            await plain.SendAsync("{\"rate\":\"\u001b[2J");
            await plain.SendAsync("null");
            await plain.SendAsync(new Envelope { Expires = DateTimeOffset.UnixEpoch }.Wrap(new Message(quote)));
            await plain.PublishAsync(new Message(quote), Limit);
        }

        List<ReceivedMessage<Quote>> read = await _bus.ReadAsync<Quote>(Quotes, cancellationToken: Limit).Take(4).ToListAsync();

        Assert.Equal(
            [MessageErrorKind.MalformedHeader, MessageErrorKind.NotDeserializable, MessageErrorKind.NotDeserializable, null],
            read.Select(message => message.Error?.Kind));
        Assert.Throws<InvalidOperationException>(() => read[1].Value);
        Assert.Equal((2, Envelope.None), (read[3].Value.Rate, read[3].Envelope));
    }

    [Fact]
    public async Task The_next_run_resumes_at_the_first_message_that_was_not_acknowledged()
    {
        await Task.WhenAll(Enumerable.Range(0, 5).Select(number => _bus.PublishAsync(Quotes, number, cancellationToken: Limit)));
        ReadOptions options = new() { CursorName = "c" };
        List<ReceivedMessage<int>> first = [];
        await foreach (ReceivedMessage<int> message in _bus.ReadAsync<int>(Quotes, options, Limit).Take(5))
        {
            first.Add(message);
            if (first.Count == 5)
            {
                await Task.WhenAll(first[4].AckAsync(), first[1].AckAsync(), first[0].AckAsync(), first[3].AckAsync());
            }
        }

        List<ReceivedMessage<int>> second = await _bus.ReadAsync<int>(Quotes, options, Limit).Take(3).ToListAsync();

        Assert.Equal(first[2..].Select(message => message.Value), second.Select(message => message.Value));
        Assert.All(second, message => Assert.True(message.IsRedelivery));
    }

    [Fact]
    public async Task Reading_pauses_while_too_many_messages_are_pending()
    {
        await Task.WhenAll(Enumerable.Range(0, 3).Select(number => _bus.PublishAsync(Quotes, number, cancellationToken: Limit)));
        await using IAsyncEnumerator<ReceivedMessage> reading =
            _bus.ReadAsync(Quotes, new ReadOptions { CursorName = "c", MaxAckPending = 2 }, Limit).GetAsyncEnumerator();
        Assert.True(await reading.MoveNextAsync() && await reading.MoveNextAsync());
        ReceivedMessage second = reading.Current;

        Task<bool> third = reading.MoveNextAsync().AsTask();
        await Task.Delay(300);
        Assert.False(third.IsCompleted);
        await second.AckAsync();

        Assert.True(await third);
    }

    [Fact]
    public async Task A_publisher_that_had_to_make_room_continues_its_stream_when_it_is_needed_again()
    {
        await using PublisherPool pool = new(_client, PublisherOptions.Default, publishersMax: 2);

        PublishedMessage[] sent = await Task.WhenAll(Enumerable.Range(0, 4).Select(Publish));
        PublishedMessage[] again = await Task.WhenAll(Enumerable.Range(0, 4).Select(Publish));

        Assert.Equal(sent.Select(one => one.MessagePosition with { Sequence = new Sequence(1) }), again.Select(one => one.MessagePosition));
        Assert.Throws<ArgumentOutOfRangeException>(() => new PublisherPool(_client, PublisherOptions.Default, publishersMax: 0));

        Task<PublishedMessage> Publish(int number) => pool.PublishAsync(new Topic($"{Quotes}.{number}"), new Message(new byte[1]), Limit);
    }

    [Fact]
    public async Task A_publisher_that_is_opened_for_each_message_keeps_its_stream_and_few_files()
    {
        await using PublisherPool pool = new(_client, PublisherOptions.Default);
        string journals = Path.Combine(_client.DataDirectory!, "journal");
        await pool.OpenAsync(new Topic($"{Quotes}.other"), Limit);
        string[] others = Directory.GetDirectories(journals);
        for (ulong run = 0; run < 50; run++)
        {
            Assert.Equal(new Sequence(run), (await pool.PublishAsync(new Topic(Quotes), new Message(new byte[1]), Limit)).Sequence);
            pool.CloseIdle(TimeSpan.Zero);
        }

        await pool.DisposeAsync();
        string own = Directory.GetDirectories(journals).Except(others).Single();
        Assert.InRange(Directory.GetFiles(own, "*.journal", SearchOption.AllDirectories).Length, 1, 25);
    }

    [Fact]
    public async Task A_pool_makes_room_only_when_the_messages_of_a_publisher_are_certified()
    {
        await using PublisherPool pool = new(_client, new PublisherOptions { DisposeTimeout = TimeSpan.Zero }, publishersMax: 1);
        List<PublishTicket> tickets = [];

        for (int i = 0; i < 6; i++)
        {
            tickets.Add(await pool.EnqueueAsync(new Topic($"{Quotes}.{i % 2}"), new Message(new byte[1]), Limit));
        }

        CertifiedBatch[] batches = await Task.WhenAll(tickets.Select(ticket => ticket.Certified));
        Assert.Equal([0ul, 0, 1, 1, 2, 2], batches.Select(batch => batch.Sequence.Value));
    }

    [Fact]
    public async Task A_refused_topic_or_an_oversized_message_leaves_the_bus_usable()
    {
        await Assert.ThrowsAsync<PublishRefusedException>(() => _bus.PublishAsync("closed", 1));
        await Assert.ThrowsAsync<ArgumentException>(() => _bus.PublishAsync(Quotes, new Message(new byte[3 << 20])));

        Assert.Equal(Sequence.Zero, (await _bus.PublishAsync(Quotes, 1, cancellationToken: Limit)).Sequence);
    }

    public sealed record Quote(string Pair, decimal Rate);

    private sealed class ShoutingSerializer : IMessageSerializer
    {
        public string ContentType => "text/loud";

        public ReadOnlyMemory<byte> Serialize<T>(T value) => Encoding.UTF8.GetBytes($"{value}".ToUpperInvariant());

        public T Deserialize<T>(ReadOnlyMemory<byte> payload) => (T)(object)Encoding.UTF8.GetString(payload.Span);
    }
}
