using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>Reads messages again by their positions, for an application that keeps those in place of the messages.</summary>
public static class FetchExtensions
{
    /// <summary>Passes on the verified messages at some positions, in the order of each stream.</summary>
    /// <param name="client">The client.</param>
    /// <param name="read">How far the application has read the topic. The positions must lie before that.</param>
    /// <param name="positions">The messages to read.</param>
    /// <param name="onFound">Gets each message once.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The positions that retention or a purge has deleted.</returns>
    /// <exception cref="SubscriptionException">The client may not read the topic.</exception>
    public static Task<IReadOnlyList<MessagePosition>> FetchAsync(
        this BftClient client, Cursor read, IEnumerable<MessagePosition> positions, Action<Delivery> onFound,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(read);
        ArgumentNullException.ThrowIfNull(positions);
        ArgumentNullException.ThrowIfNull(onFound);
        TopicStreams streams = new(client, read.Topic);
        foreach ((StreamId stream, CursorPosition position) in read.Positions)
        {
            streams.Note(stream, position.Next);
        }

        return new MessageFetcher(streams).FetchAsync(positions, onFound, cancellationToken);
    }
}
