using System.Runtime.CompilerServices;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Turns a subscription into messages that are copies and are acknowledged one by one.</summary>
internal static class TopicReader
{
    public static async IAsyncEnumerable<ReceivedMessage> ReadAsync(
        MessageBus bus, Topic topic, ReadOptions options, Predicate<ReceivedMessage>? isWanted,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Subscription subscription = await bus.Client.SubscribeAsync(
            topic,
            new SubscriptionOptions
            {
                From = options.From,
                Tail = options.Tail,
                Since = options.Since,
                UntilEnd = options.UntilEnd,
                CursorName = options.CursorName,
                Subjects = options.Subjects,
                OnSkipped = options.OnSkipped,
            },
            cancellationToken).ConfigureAwait(false);
        await using ConfiguredAsyncDisposable ending = ((IAsyncDisposable)subscription).ConfigureAwait(false);
        using ReaderState state = new(bus, topic, options.CursorName, options.Subjects, options.DuplicateWindow);
        AckedPrefixes acks = new();
#pragma warning disable CA2000 // It holds nothing, and acks may release it after the loop has ended.
        SemaphoreSlim room = new(options.MaxAckPending);
#pragma warning restore CA2000
        Predicate<ReceivedMessage> isDelivered = message =>
            (options.IncludeExpired || !(message.Envelope.Expires <= bus.Now)) && message.Envelope.Round is null && isWanted?.Invoke(message) != false;
        await foreach (Delivery delivery in subscription.WithCancellation(cancellationToken).ConfigureAwait(false))
        {
            LinkedListNode<CommitPoint> pending = acks.Add(delivery.CommitPoint);
            await room.WaitAsync(cancellationToken).ConfigureAwait(false);
            ReceivedMessage? message = state.Next(delivery, isDelivered);
            if (message is null)
            {
                // Skipped messages are committed once for each batch, so that a long backlog does not cost a flush each.
                await AckAsync(pending, null, commits: delivery.Position == delivery.Batch.LastPosition).ConfigureAwait(false);
                continue;
            }

            message.Ack = () => AckAsync(pending, message, commits: true);
            yield return message;
            if (options.CursorName is null)
            {
                await message.Ack().ConfigureAwait(false);
            }
        }

        Task AckAsync(LinkedListNode<CommitPoint> pending, ReceivedMessage? message, bool commits)
        {
            // The id must be noted before another ack can move the cursor past the message.
            lock (acks.Gate)
            {
                if (!acks.TryAck(pending, out CommitPoint? commit))
                {
                    return Task.CompletedTask;
                }

                if (message is not null)
                {
                    state.OnDone(message);
                }

                room.Release();
                return commits && commit is { } point ? state.CommitAsync(subscription, point) : Task.CompletedTask;
            }
        }
    }
}
