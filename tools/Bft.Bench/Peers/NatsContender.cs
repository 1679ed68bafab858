using System.Buffers.Text;
using System.Globalization;
using System.Text;
using Bft.Bench.Load;
using Bft.Bench.Measuring;
using Bft.Bench.Running;
using Bft.Wire.Dialing;
using NATS.Client.Core;
using NATS.Client.JetStream;
using NATS.Client.JetStream.Models;

namespace Bft.Bench.Peers;

/// <summary>
/// NATS JetStream: a stream with three replicas in files, a publisher that checks every acknowledgement, and a push
/// consumer with flow control. NATS.Net sets them up, and bare clients carry the messages.
/// </summary>
/// <remarks>The publisher and the consumer connect to their leaders, which is the shortest path that NATS has.</remarks>
internal sealed class NatsContender : TalliedContender
{
    private const string Stream = "bench";
    private const string Subject = "bench.in";
    private const string Deliveries = "bench.out";
    private const string Acks = "bench.ack";
    private const int Replicas = 3;
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(60);
    private static readonly Backoff Starting = new(FirstMs: 200, MaxMs: 200);

    private static readonly byte[] SubjectBytes = Encoding.ASCII.GetBytes(Subject);
    private static readonly byte[] OwnAck = Encoding.ASCII.GetBytes($"{Acks}.one");

    private readonly NatsServers _servers;
    private readonly bool _isFast;
    private readonly BareNatsClient _publisher;
    private readonly BareNatsClient _consumer;
    private volatile FastIngest? _batch;
    private bool _isInBatch;
    private volatile bool _isDisposed;

    private NatsContender(NatsServers servers, Payloads payloads, bool isFast)
        : base(payloads)
    {
        _servers = servers;
        _isFast = isFast;
        _publisher = new BareNatsClient { OnMessage = OnReply, OnEnded = Fail };
        _consumer = new BareNatsClient { OnMessage = OnDelivery, OnEnded = Fail };
    }

    public override IReadOnlyCollection<int> Servers => [.. _servers.Ids];

    public static async Task<IContender> StartAsync(
        bool isFlushed, Payloads payloads, CancellationToken cancellationToken, bool hasTls = false, bool isFast = false) =>
        await OpenedAsync(new NatsContender(await NatsServers.StartAsync(isFlushed, hasTls, cancellationToken), payloads, isFast), cancellationToken);

    public override async ValueTask DisposeAsync()
    {
        _isDisposed = true;
        _publisher.Dispose();
        _consumer.Dispose();
        await _servers.DisposeAsync();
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
        await using NatsConnection admin = new(new NatsOpts
        {
            Url = string.Create(CultureInfo.InvariantCulture, $"nats://127.0.0.1:{_servers.AnyPort}"),
            ConnectTimeout = StartTimeout,
            CommandTimeout = StartTimeout,
            TlsOpts = _servers.CertificateFile is { } file ? new NatsTlsOpts { Mode = TlsMode.Require, CaFile = file } : NatsTlsOpts.Default,
        });
        NatsJSContext jetStream = new(admin);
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

        int consumerPort = _servers.PortOf(consumer.Info.Cluster?.Leader ?? leader);
        await _consumer.OpenAsync(consumerPort, _servers.CertificateFile, Deliveries, cancellationToken);
        await _publisher.OpenAsync(_servers.PortOf(leader), _servers.CertificateFile, $"{Acks}.>", cancellationToken);
    }

    protected override ValueTask PublishAsync(long number)
    {
        _batch = _isInBatch ? _batch : null;
        _publisher.Publish(SubjectBytes, _batch is { } batch ? batch.Next() : OwnAck, Payload);
        return ValueTask.CompletedTask;
    }

    protected override void OnBegin(int window)
    {
        _isInBatch = _isFast;
        _batch = _isFast ? new FastIngest(Acks, Sent, window) : null;
    }

    protected override void OnEnd()
    {
        _isInBatch = false;
        if (_batch is { IsEmpty: false } batch)
        {
            _publisher.Publish(SubjectBytes, batch.End(), []);
        }
    }

    protected override void Flush() => _publisher.Flush();

    /// <summary>Retries until the servers have elected a leader and all replicas are current. Returns the leader's name.</summary>
    private async Task<string> CreateStreamAsync(NatsJSContext jetStream, CancellationToken cancellationToken)
    {
        StreamConfig config = new(Stream, [Subject])
        {
            Storage = StreamConfigStorage.File,
            NumReplicas = Replicas,
            MaxBytes = BenchCluster.RetainBytes,
            AllowBatchPublish = _isFast,
        };
        INatsJSStream? stream = null;
        long end = Monotonic.In(StartTimeout);
        Retry retry = new(Starting, Monotonic.Time) { When = error => IsNotReady(error) && Monotonic.Now < end };
        try
        {
            return await retry.RunAsync(FindLeaderAsync, cancellationToken);
        }
        catch (Exception error) when (IsNotReady(error))
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new PeerFailedException($"The JetStream stream was not ready after {StartTimeout.TotalSeconds:0} s. {error.Message}");
        }

        static bool IsNotReady(Exception error) => error is NatsException or PeerFailedException;

        async Task<string> FindLeaderAsync(CancellationToken token)
        {
            stream ??= await jetStream.CreateStreamAsync(config, token);
            await stream.RefreshAsync(token);
            return stream.Info.Cluster is { Leader.Length: > 0, Replicas: { } followers } cluster
                && followers.Count(follower => follower.Current) == Replicas - 1
                ? cluster.Leader
                : throw new PeerFailedException("Its replicas did not catch up.");
        }
    }

    private void OnReply(ReadOnlySpan<byte> replyTo, ReadOnlySpan<byte> headers, ReadOnlySpan<byte> reply)
    {
        if (_batch is not { } batch)
        {
            OnAck(Tally, reply);
        }
        else if (batch.AckedBy(reply) is { } count)
        {
            Tally.OnAcked(count);
        }
        else
        {
            Fail($"JetStream ended the fast ingest. It answered '{Encoding.UTF8.GetString(headers)}{Encoding.UTF8.GetString(reply)}'.");
        }
    }

    private void OnDelivery(ReadOnlySpan<byte> replyTo, ReadOnlySpan<byte> headers, ReadOnlySpan<byte> payload)
    {
        if (headers.IsEmpty)
        {
            Tally.OnDelivered(payload);
            return;
        }

        if (!headers.StartsWith("NATS/1.0 100"u8))
        {
            Fail($"The JetStream consumer stopped: {Encoding.UTF8.GetString(headers).Trim()}");
            return;
        }

        // The server sends more once its flow control request is answered. If it is still waiting when a heartbeat is
        // due, the heartbeat repeats the subject to answer.
        ReadOnlySpan<byte> stalled = "Nats-Consumer-Stalled: "u8;
        if (replyTo.IsEmpty && headers.IndexOf(stalled) is >= 0 and int at)
        {
            replyTo = headers[(at + stalled.Length)..];
            replyTo = replyTo[..replyTo.IndexOf((byte)'\r')];
        }

        if (!replyTo.IsEmpty)
        {
            _consumer.Publish(replyTo, [], []);
            _consumer.Flush();
        }
    }

    private void Fail(string problem)
    {
        if (!_isDisposed)
        {
            Tally.Fail(new PeerFailedException(problem));
        }
    }
}
