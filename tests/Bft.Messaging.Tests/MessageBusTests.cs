using System.Text;
using Bft.Client;
using Bft.Client.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Google.Protobuf.WellKnownTypes;

namespace Bft.Messaging.Tests;

[Collection(SharedClusterTests.Name)]
public sealed class MessageBusTests : IAsyncLifetime
{
    private readonly string _topic = Clients.NewTopic().Name;
    private readonly BftClient _client;
    private readonly MessageBus _bus;

    public MessageBusTests(SharedCluster shared)
    {
        _client = shared.Cluster.Connect(data: shared.Folder(_topic));
        _bus = _client.CreateBus();
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _bus.DisposeAsync();
        await _client.DisposeAsync();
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
        await _bus.PublishAsync(_topic, new Quote("other", 1), new SendOptions { Subject = "bond/1" }, Clients.Deadline);
        PublishedMessage sent = await _bus.PublishAsync(_topic, new Quote("EURUSD", 1.08m), options, Clients.Deadline);

        ReceivedMessage<Quote> read = await _bus.ReadAsync<Quote>(_topic, new ReadOptions { Subjects = ["fx/#"] }, Clients.Deadline).FirstAsync();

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
        await _bus.PublishAsync(_topic, new Duration { Seconds = 5 }, cancellationToken: Clients.Deadline);
        await custom.PublishAsync($"{_topic}.loud", "hello", cancellationToken: Clients.Deadline);

        ReceivedMessage<Duration> protobuf = await _bus.ReadAsync<Duration>(_topic, cancellationToken: Clients.Deadline).FirstAsync();
        ReceivedMessage<string> loud = await custom.ReadAsync<string>($"{_topic}.loud", cancellationToken: Clients.Deadline).FirstAsync();

        Assert.Equal((5, "application/protobuf", "0805"), (protobuf.Value.Seconds, protobuf.ContentType, Convert.ToHexString(protobuf.Payload.Span)));
        Assert.Equal(("HELLO", "text/loud"), (loud.Value, loud.ContentType));
    }

    [Fact]
    public async Task A_bad_message_gets_a_typed_error_and_an_expired_one_is_skipped_and_neither_affects_the_next()
    {
        byte[] quote = """{"pair":"x","rate":2}"""u8.ToArray();
        await using (Publisher plain = await _client.OpenPublisherAsync(_topic))
        {
            await plain.SendAsync(new Message(quote) { Headers = [new MessageHeader("bft-time", "soon"u8.ToArray())] });
            await plain.SendAsync("{\"rate\":\"\u001b[2J");
            await plain.SendAsync("null");
            await plain.SendAsync(new Envelope { Expires = DateTimeOffset.UnixEpoch }.Wrap(new Message(quote)));
            await plain.PublishAsync(new Message(quote), Clients.Deadline);
        }

        List<ReceivedMessage<Quote>> read = await _bus.ReadAsync<Quote>(_topic, cancellationToken: Clients.Deadline).Take(4).ToListAsync();

        Assert.Equal(
            [MessageErrorKind.MalformedHeader, MessageErrorKind.NotDeserializable, MessageErrorKind.NotDeserializable, null],
            read.Select(message => message.Error?.Kind));
        Assert.Throws<InvalidOperationException>(() => read[1].Value);
        Assert.Equal((2, Envelope.None), (read[3].Value.Rate, read[3].Envelope));
    }

    [Fact]
    public async Task The_next_run_resumes_at_the_first_message_that_was_not_acknowledged()
    {
        await Task.WhenAll(Enumerable.Range(0, 5).Select(number => _bus.PublishAsync(_topic, number, cancellationToken: Clients.Deadline)));
        ReadOptions options = new() { CursorName = "c" };
        List<ReceivedMessage<int>> first = [];
        await foreach (ReceivedMessage<int> message in _bus.ReadAsync<int>(_topic, options, Clients.Deadline).Take(5))
        {
            first.Add(message);
            if (first.Count == 5)
            {
                await Task.WhenAll(first[4].AckAsync(), first[1].AckAsync(), first[0].AckAsync(), first[3].AckAsync());
            }
        }

        List<ReceivedMessage<int>> second = await _bus.ReadAsync<int>(_topic, options, Clients.Deadline).Take(3).ToListAsync();

        Assert.Equal(first[2..].Select(message => message.Value), second.Select(message => message.Value));
        Assert.All(second, message => Assert.True(message.IsRedelivery));
    }

    [Fact]
    public async Task Reading_pauses_while_too_many_messages_are_pending()
    {
        await Task.WhenAll(Enumerable.Range(0, 3).Select(number => _bus.PublishAsync(_topic, number, cancellationToken: Clients.Deadline)));
        await using IAsyncEnumerator<ReceivedMessage> reading =
            _bus.ReadAsync(_topic, new ReadOptions { CursorName = "c", MaxAckPending = 2 }, Clients.Deadline).GetAsyncEnumerator();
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

        Task<PublishedMessage> Publish(int number) => pool.PublishAsync(new Topic($"{_topic}.{number}"), new Message(new byte[1]), Clients.Deadline);
    }

    [Fact]
    public async Task A_refused_topic_or_an_oversized_message_leaves_the_bus_usable()
    {
        await Assert.ThrowsAsync<PublishRefusedException>(() => _bus.PublishAsync("no-policy", 1));
        await Assert.ThrowsAsync<ArgumentException>(() => _bus.PublishAsync(_topic, new Message(new byte[3 << 20])));

        Assert.Equal(Sequence.Zero, (await _bus.PublishAsync(_topic, 1, cancellationToken: Clients.Deadline)).Sequence);
    }

    public sealed record Quote(string Pair, decimal Rate);

    private sealed class ShoutingSerializer : IMessageSerializer
    {
        public string ContentType => "text/loud";

        public ReadOnlyMemory<byte> Serialize<T>(T value) => Encoding.UTF8.GetBytes($"{value}".ToUpperInvariant());

        public T Deserialize<T>(ReadOnlyMemory<byte> payload) => (T)(object)Encoding.UTF8.GetString(payload.Span);
    }
}
