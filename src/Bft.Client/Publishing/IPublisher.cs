using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>Publishes messages in one topic. It is thread-safe.</summary>
public interface IPublisher : IAsyncDisposable
{
    /// <summary>The topic that the messages go to.</summary>
    Topic Topic { get; }

    /// <summary>The stream that messages go to now. It is null until n − f witnesses have answered.</summary>
    StreamHeader? Stream { get; }

    /// <summary>Queues a message without waiting for its certificate.</summary>
    /// <remarks>
    /// The bytes are copied, so the caller may reuse its buffers once the task has completed. While there is no room,
    /// the call waits or fails, as <see cref="PublisherOptions.WhenFull"/> says.
    /// </remarks>
    /// <returns>A ticket that completes when the message is certified.</returns>
    /// <exception cref="ArgumentException">The message is too large or invalid.</exception>
    /// <exception cref="PublishException">The publisher has ended, or is full.</exception>
    ValueTask<PublishTicket> SendAsync(Message message, CancellationToken cancellationToken = default);

    /// <summary>Queues several messages, in order.</summary>
    /// <returns>The ticket of the last message. When it is certified, so are all before it.</returns>
    /// <exception cref="ArgumentException">
    /// There is no message, or one is too large or invalid. The messages before that one are sent.
    /// </exception>
    /// <exception cref="PublishException">The publisher has ended, or is full.</exception>
    ValueTask<PublishTicket> SendManyAsync(ReadOnlyMemory<Message> messages, CancellationToken cancellationToken = default);

    /// <summary>Publishes a message and waits until a quorum of witnesses has certified it.</summary>
    /// <remarks>
    /// Without a quorum the call waits until the token is cancelled, and <see cref="BftClientOptions.OnNotice"/> is told
    /// which witnesses are missing. A message may still be certified after a cancellation.
    /// </remarks>
    /// <returns>The certified message, from which a receipt can be made.</returns>
    /// <exception cref="ArgumentException">The message is too large or invalid.</exception>
    /// <exception cref="PublishException">The publisher has ended, or is full.</exception>
    ValueTask<PublishedMessage> PublishAsync(Message message, CancellationToken cancellationToken = default);

    /// <summary>Waits until every message sent so far is certified.</summary>
    /// <exception cref="PublishException">The publisher has ended.</exception>
    Task FlushAsync(CancellationToken cancellationToken = default);
}
