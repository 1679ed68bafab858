using System.Buffers;
using System.Buffers.Text;
using System.Globalization;
using System.Text;
using Bft.Bench.Load;
using Bft.Bench.Running;
using NATS.Client.Core;
using NATS.Client.JetStream;
using NATS.Client.JetStream.Models;

namespace Bft.Bench.Peers;

/// <summary>
/// NATS JetStream through NATS.Net: a stream with three replicas in files, a publisher that checks every
/// acknowledgement, and a push consumer with flow control.
/// </summary>
/// <remarks>The publisher and the consumer connect to their leaders, which is the shortest path that NATS has.</remarks>
internal sealed class NatsContender : TalliedContender
{
    private const string Stream = "bench";
    private const string Subject = "bench.in";
    private const string Deliveries = "bench.out";
    private const string Acks = "bench.ack";
    private const int Replicas = 3;
    private const int FlowControlStatus = 100;
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly NatsServers _servers;
    private readonly List<NatsConnection> _connections = [];
    private readonly List<NatsReceiver> _receivers = []; // A connection holds its subscriptions only weakly.
    private NatsConnection? _publisher;
    private NatsConnection? _consumer;

    private NatsContender(NatsServers servers, Payloads payloads)
        : base(payloads) => _servers = servers;

    public override IReadOnlyCollection<int> Servers => [.. _servers.Ids];

    public static async Task<IContender> StartAsync(bool isFlushed, Payloads payloads, CancellationToken cancellationToken, bool hasTls = false) =>
        await OpenedAsync(new NatsContender(await NatsServers.StartAsync(isFlushed, hasTls, cancellationToken), payloads), cancellationToken);

    public override async ValueTask DisposeAsync()
    {
        try
        {
            await Task.WhenAll(_connections.Select(connection => connection.DisposeAsync().AsTask()));
        }
        finally
        {
            await _servers.DisposeAsync();
        }
    }

    /// <summary>Checks an acknowledgement such as <c>{"stream":"bench","seq":7}</c>.</summary>
    /// <remarks>The stream has one publisher, so the sequence number is the count of messages stored so far.</remarks>
    internal static void OnAck(Tally tally, ReadOnlySpan<byte> ack)
    {
        ReadOnlySpan<byte> key = "\"seq\":"u8;
        if (ack.IndexOf(key) is >= 0 and int at
            && Utf8Parser.TryParse(ack[(at + key.Length)..], out long sequence, out _)
            && sequence == tally.Acked + 1
            && ack.IndexOf("\"error\""u8) < 0)
        {
            tally.OnAcked(sequence);
        }
        else
        {
            tally.Fail(new PeerFailedException(
                $"JetStream did not acknowledge message {tally.Acked}. It answered '{Encoding.UTF8.GetString(ack)}'."));
        }
    }

    protected override async Task OpenAsync(CancellationToken cancellationToken)
    {
        NatsJSContext jetStream = new(await ConnectAsync(_servers.AnyPort));
        string leader = await CreateStreamAsync(jetStream, cancellationToken);
        ConsumerConfig config = new()
        {
            DeliverSubject = Deliveries,
            AckPolicy = ConsumerConfigAckPolicy.None,
            MaxDeliver = 1,
            FlowControl = true,
            IdleHeartbeat = TimeSpan.FromSeconds(5),
            NumReplicas = 1,
            MemStorage = true,
        };
        INatsJSConsumer consumer = await jetStream.CreateOrUpdateConsumerAsync(Stream, config, cancellationToken);

        _consumer = await ConnectAsync(_servers.PortOf(consumer.Info.Cluster?.Leader ?? leader));
        await SubscribeAsync(_consumer, Deliveries, OnDelivery, cancellationToken);
        _publisher = await ConnectAsync(_servers.PortOf(leader));
        await SubscribeAsync(
            _publisher,
            Acks,
            (_, _, ack) =>
            {
                OnAck(Tally, ack);
                return ValueTask.CompletedTask;
            },
            cancellationToken);
    }

    /// <summary>Publishes with a reply subject, because JetStream's own method allocates a request for each message.</summary>
    protected override ValueTask PublishAsync(long number) =>
        _publisher!.PublishAsync(Subject, Payload, replyTo: Acks, serializer: NatsRawSerializer<byte[]>.Default);

    /// <summary>Retries until the servers have elected a leader and all replicas are current. Returns the leader's name.</summary>
    private static async Task<string> CreateStreamAsync(NatsJSContext jetStream, CancellationToken cancellationToken)
    {
        StreamConfig config = new(Stream, [Subject])
        {
            Storage = StreamConfigStorage.File,
            NumReplicas = Replicas,
            MaxBytes = BenchCluster.RetainBytes,
        };
        INatsJSStream? stream = null;
        string problem = "Its replicas did not catch up.";
        for (long begin = Environment.TickCount64; Environment.TickCount64 - begin < StartTimeout.TotalMilliseconds;)
        {
            try
            {
                stream ??= await jetStream.CreateStreamAsync(config, cancellationToken);
                await stream.RefreshAsync(cancellationToken);
                if (stream.Info.Cluster is { Leader.Length: > 0, Replicas: { } followers } cluster
                    && followers.Count(follower => follower.Current) == Replicas - 1)
                {
                    return cluster.Leader;
                }
            }
            catch (NatsException error)
            {
                problem = error.Message;
            }

            await Task.Delay(RetryDelay, cancellationToken);
        }

        throw new PeerFailedException($"The JetStream stream was not ready after {StartTimeout.TotalSeconds:0} s. {problem}");
    }

    private async Task<NatsConnection> ConnectAsync(int port)
    {
        NatsConnection connection = new(new NatsOpts
        {
            Url = string.Create(CultureInfo.InvariantCulture, $"nats://127.0.0.1:{port}"),
            ConnectTimeout = StartTimeout,
            CommandTimeout = StartTimeout,
            TlsOpts = _servers.CertificateFile is { } file ? new NatsTlsOpts { Mode = TlsMode.Require, CaFile = file } : NatsTlsOpts.Default,
        });
        _connections.Add(connection);
        await connection.ConnectAsync();
        return connection;
    }

    private async Task SubscribeAsync(NatsConnection connection, string subject, NatsHandler handler, CancellationToken cancellationToken)
    {
        // NATS.Net would reconnect, but the messages that were in flight are lost to the measurement.
        connection.ConnectionDisconnected += (_, _) => Fail("The NATS server closed the connection.");
        connection.ServerError += (_, error) => Fail($"The NATS server reported an error: {error.Error}");
        _receivers.Add(new NatsReceiver(connection, subject, handler));
        await connection.AddSubAsync(_receivers[^1], cancellationToken);
        await connection.PingAsync(cancellationToken);
    }

    private ValueTask OnDelivery(string? replyTo, ReadOnlySequence<byte>? headerBytes, ReadOnlySpan<byte> payload)
    {
        if (headerBytes is not { } bytes)
        {
            Tally.OnDelivered(payload);
            return ValueTask.CompletedTask;
        }

        NatsHeaders headers = [];
        if (!_consumer!.HeaderParser.ParseHeaders(new SequenceReader<byte>(bytes), headers) || headers.Code != FlowControlStatus)
        {
            return Fail($"The JetStream consumer stopped: {Encoding.UTF8.GetString(bytes).Trim()}");
        }

        // The server sends more once its flow control request is answered. If it is still waiting when a heartbeat is
        // due, the heartbeat repeats the subject to answer.
        string? subject = replyTo ?? headers["Nats-Consumer-Stalled"];
        return subject is null ? ValueTask.CompletedTask : _consumer.PublishAsync(subject);
    }

    private ValueTask Fail(string problem)
    {
        Tally.Fail(new PeerFailedException(problem));
        return ValueTask.CompletedTask;
    }
}
