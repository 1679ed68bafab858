using System.Diagnostics;
using Bft.Cli.Clusters;
using Bft.Cli.Messaging;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Cli.Publishing;

/// <summary>Turns payloads into messages and sends them: directly, or encrypted, or through a bounded channel.</summary>
internal sealed class PublishRoute(Publisher publisher, Message template, SendOptions options) : IAsyncDisposable
{
    /// <summary>A recipient may rotate its key during a long run.</summary>
    private static readonly TimeSpan EncoderLife = TimeSpan.FromMinutes(1);

    private MessageBus? _bus;
    private BoundedChannel? _channel;
    private Func<Message, Message>? _encode;
    private long _encoderMadeAt;

    /// <summary>Checks the group and finds the recipients' keys, before any input is read.</summary>
    public async Task OpenAsync(Session session, Connection connection)
    {
        if (session.Get(PatternOptions.Group) is { } group)
        {
            _ = connection.Topic($"group/{group}");
            _channel = new BoundedChannel(
                publisher, new GroupTopic(connection.Client, publisher.Topic, group, isMember: false), session.Get(PatternOptions.Capacity) ?? 1);
        }

        if (options.EncryptTo is not null)
        {
            _bus = connection.Client.CreateBus();
            await BusConnection.CertifyAsync(session, connection, session.Get(PublishOptions.Timeout), EncoderAsync);
        }
    }

    public ValueTask<PublishTicket> SendAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken) => _bus is null
        ? WriteAsync(template with { Payload = payload }, cancellationToken)
        : SendEncryptedAsync(template with { Payload = payload }, cancellationToken);

    public async ValueTask DisposeAsync()
    {
        await (_channel?.DisposeAsync() ?? default);
        await (_bus?.DisposeAsync() ?? default);
    }

    private ValueTask<PublishTicket> WriteAsync(in Message message, CancellationToken cancellationToken) =>
        _channel?.WriteAsync(message, cancellationToken) ?? publisher.SendAsync(message, cancellationToken);

    private async ValueTask<PublishTicket> SendEncryptedAsync(Message message, CancellationToken cancellationToken)
    {
        Func<Message, Message> encode = Stopwatch.GetElapsedTime(_encoderMadeAt) < EncoderLife ? _encode! : await EncoderAsync(cancellationToken);
        return await WriteAsync(encode(message), cancellationToken);
    }

    private async Task<Func<Message, Message>> EncoderAsync(CancellationToken cancellationToken)
    {
        _encode = await _bus!.CreateEncoderAsync(publisher.Topic.Name, options, cancellationToken);
        _encoderMadeAt = Stopwatch.GetTimestamp();
        return _encode;
    }
}
