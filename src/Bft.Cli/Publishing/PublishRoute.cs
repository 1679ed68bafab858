using Bft.Cli.Clusters;
using Bft.Cli.Messaging;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Cli.Publishing;

/// <summary>Turns payloads into messages and sends them: directly, or encrypted, or through a bounded channel.</summary>
internal sealed class PublishRoute(Publisher publisher, Message template, SendOptions options, TimeProvider clock) : IAsyncDisposable
{
    private MessageBus? _bus;
    private BoundedChannel? _channel;
    private Func<Message, Message>? _encode;
    private (long TimeMs, Message Message) _stamped;

    private bool NeedsTime => options.DeliverAfter is not null || options.TimeToLive is not null;

    /// <summary>Checks the group and finds the recipients' keys, before any input is read.</summary>
    public async Task OpenAsync(Session session, Connection connection)
    {
        _bus = connection.CreateBus();
        if (session.Get(PatternOptions.Group) is { } group)
        {
            group = connection.Group(group);
            _channel = _bus.CreateChannel(publisher, group, session.Get(PatternOptions.Capacity) ?? 1);
        }

        if (options.EncryptTo is not null)
        {
            await BusConnection.CertifyAsync(session, connection, session.Get(PublishOptions.Timeout), async token =>
                _encode = await _bus.CreateEncoderAsync(publisher.Topic.Name, options, token));
        }
    }

    public ValueTask<PublishTicket> SendAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken) => WriteAsync(
        _encode is not null ? _encode(template with { Payload = payload })
        : template.Key.IsEmpty && !NeedsTime ? template with { Payload = payload }
        : Stamped(payload),
        cancellationToken);

    public async ValueTask DisposeAsync()
    {
        await (_channel?.DisposeAsync() ?? default);
        await (_bus?.DisposeAsync() ?? default);
    }

    private ValueTask<PublishTicket> WriteAsync(in Message message, CancellationToken cancellationToken) =>
        _channel?.WriteAsync(message, cancellationToken) ?? publisher.SendAsync(message, cancellationToken);

    /// <summary>A message with a key gets the time, by which a table orders the values of streams that run side by side.</summary>
    /// <remarks>One with a delay or an expiry gets it too, with those times.</remarks>
    private Message Stamped(ReadOnlyMemory<byte> payload)
    {
        DateTimeOffset now = clock.GetUtcNow();
        if (_stamped.TimeMs != now.ToUnixTimeMilliseconds())
        {
            Envelope times = new() { Time = now, Due = now + options.DeliverAfter, Expires = now + options.TimeToLive };
            IReadOnlyList<MessageHeader> time = times.Wrap(default).Headers!;
            _stamped = (now.ToUnixTimeMilliseconds(), template with { Headers = [.. time, .. template.Headers ?? []] });
        }

        return _stamped.Message with { Payload = payload };
    }
}
