using System.Runtime.CompilerServices;
using Bft.Protocol.Model;
using Cursor = Bft.Protocol.Receiving.Cursor;

namespace Bft.Client;

/// <summary>Reads a topic for an application that keeps positions or values of its own.</summary>
public static class TopicFollower
{
    /// <summary>Yields a topic's batches, gaps and purges in one order, so that the reader needs no callback and no lock.</summary>
    /// <remarks>The loop ends at the end that the options name. Without one, only an exception ends it.</remarks>
    /// <exception cref="SubscriptionException">The topic cannot be read any further.</exception>
    /// <exception cref="ObjectDisposedException">The client was disposed.</exception>
    public static async IAsyncEnumerable<TopicEvent> FollowAsync(
        this BftClient client, Topic topic, SubscriptionOptions options,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(options);
        Action<ClientNotice> notify = client.NotifierFor(topic);
        await foreach (TopicEvent next in client.ReadAsync(topic, options, cancellationToken).ConfigureAwait(false))
        {
            next.Report(notify, options);
            yield return next;
        }
    }

    /// <summary>Yields all that a <see cref="TopicReader"/> yields. The caller sees each gap, so none stops the reader.</summary>
    /// <inheritdoc cref="FollowAsync" path="/exception"/>
    internal static async IAsyncEnumerable<TopicEvent> ReadAsync(
        this BftClient client, Topic topic, SubscriptionOptions options, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        TopicReader reader = await TopicReader.OpenAsync(client, topic, options with { AllowGaps = true }, cancellationToken).ConfigureAwait(false);
        await using (reader.ConfigureAwait(false))
        {
            await foreach (TopicEvent next in reader.ReadAllAsync(cancellationToken).ConfigureAwait(false))
            {
                yield return next;
            }
        }
    }

    /// <summary>Yields only the batches, for a caller to whom gaps and purges mean nothing.</summary>
    internal static IAsyncEnumerable<DeliveredBatch> Batches(this IAsyncEnumerable<TopicEvent> events) =>
        events.Where(next => next.Batch is not null).Select(next => next.Batch!);

    /// <summary>Reads from a position to the topic's end. That finds the gaps which no listing shows: lost and withheld batches.</summary>
    internal static async Task<List<SlotsSkipped>> FindGapsAsync(this BftClient client, Cursor from, CancellationToken cancellationToken) =>
        await client.ReadAsync(from.Topic, new SubscriptionOptions { StartAt = from, UntilEnd = true, IgnoreOrder = true }, cancellationToken)
            .SelectMany(next => next.Gaps).ToListAsync(cancellationToken).ConfigureAwait(false);
}
