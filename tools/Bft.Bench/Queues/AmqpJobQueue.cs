using Bft.Bench.Load;
using Bft.Bench.Measuring;
using Bft.Bench.Peers;
using RabbitMQ.Client;

namespace Bft.Bench.Queues;

/// <summary>A durable queue at any AMQP server, with persistent messages whose confirms are counted.</summary>
internal sealed class AmqpJobQueue(string server, int port) : IJobQueue
{
    public const ushort Prefetch = 1000;

    /// <summary>The publisher waits at this many open confirms, so a server cannot gain by confirming late.</summary>
    private const int UnconfirmedMax = 20_000;

    private static readonly TimeSpan ConfirmTime = TimeSpan.FromMinutes(1);

    private readonly TaskCompletionSource _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly BasicProperties _properties = new() { Persistent = true };
    private readonly CachedString _key = new(RabbitJobQueue.Queue);
    private readonly HashSet<long> _early = []; // confirmed before a lower number; bound: UnconfirmedMax
    private IConnection? _connection;
    private IChannel? _publisher;
    private long _sent;
    private long _confirmedUpTo;

    public Task Failed => _failed.Task;

    /// <summary>Connects the publisher, and returns its channel for declaring the queue.</summary>
    public async Task<IChannel> OpenAsync(CancellationToken cancellationToken)
    {
        _connection = await RabbitNodes.FactoryFor(port).CreateConnectionAsync(cancellationToken);
        CreateChannelOptions options = new(publisherConfirmationsEnabled: true, publisherConfirmationTrackingEnabled: false);
        _publisher = await _connection.CreateChannelAsync(options, cancellationToken);
        _publisher.BasicAcksAsync += (_, ack) => OnConfirmedAsync((long)ack.DeliveryTag, ack.Multiple);
        _publisher.BasicNacksAsync += (_, _) => FailAsync($"{server} refused a message.");
        _publisher.ChannelShutdownAsync += (_, end) => FailAsync($"{server} closed the channel: {end.ReplyText}");
        return _publisher;

        Task FailAsync(string problem) => Task.FromResult(_failed.TrySetException(new LoadFailedException(problem)));
    }

    public async ValueTask PublishAsync(ReadOnlyMemory<byte> job, CancellationToken cancellationToken)
    {
        await WhenUnconfirmedAsync(UnconfirmedMax - 1, cancellationToken);
        _sent++;
        await _publisher!.BasicPublishAsync(CachedString.Empty, _key, mandatory: false, _properties, job, cancellationToken);
    }

    /// <summary>Waits until at most so many messages lack their confirm.</summary>
    public async Task WhenUnconfirmedAsync(int most, CancellationToken cancellationToken)
    {
        long begun = Monotonic.Now;
        while (_sent - Volatile.Read(ref _confirmedUpTo) > most)
        {
            if (Monotonic.Since(begun) > ConfirmTime)
            {
                throw new LoadFailedException($"{server} did not confirm a message within a minute.");
            }

            await Task.Delay(TimeSpan.FromMilliseconds(1), Monotonic.Time, cancellationToken);
        }
    }

    public Task WorkAsync(int worker, bool areJobsUneven, Func<ReadOnlyMemory<byte>, Task> handler, CancellationToken stop) =>
        RabbitJobQueue.ConsumeAsync(server, port, Prefetch, handler, stop);

    public ValueTask DisposeAsync() => _connection?.DisposeAsync() ?? ValueTask.CompletedTask;

    /// <summary>The client calls this for one confirm at a time.</summary>
    private Task OnConfirmedAsync(long number, bool isMultiple)
    {
        long upTo = _confirmedUpTo;
        if (!isMultiple)
        {
            _early.Add(number);
        }

        while (_early.Remove(upTo + 1) || (isMultiple && upTo < number))
        {
            upTo++;
        }

        Volatile.Write(ref _confirmedUpTo, upTo);
        return Task.CompletedTask;
    }
}
