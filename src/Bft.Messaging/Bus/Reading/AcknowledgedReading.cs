using System.Runtime.CompilerServices;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Turns a subscription into messages that are copies and are acknowledged one by one.</summary>
internal static class AcknowledgedReading
{
    public static async IAsyncEnumerable<ReceivedMessage> ReadAsync(
        MessageBus bus, Topic topic, ReadOptions options, Predicate<ReceivedMessage>? isWanted,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        MessageReader reader = await MessageReader.OpenAsync(
            bus,
            topic,
            new SubscriptionOptions
            {
                From = options.From,
                Tail = options.Tail,
                Since = options.Since,
                UntilEnd = options.UntilEnd,
                Ordered = options.Ordered,
                IgnoreOrder = options.IgnoreOrder,
                StartAtPosition = options.StartAtPosition,
                CursorName = options.CursorName,
                Subjects = options.Subjects,
                AllowGaps = options.AllowGaps,
                OnSkipped = OnSkipped,
            },
            options.DuplicateWindow,
            cancellationToken).ConfigureAwait(false);
        await using ConfiguredAsyncDisposable ending = reader.ConfigureAwait(false);
        AckedPrefixes acks = new();
#pragma warning disable CA2000 // It holds nothing, and acks may release it after the loop has ended.
        SemaphoreSlim room = new(options.MaxAckPending);
#pragma warning restore CA2000
        Predicate<ReceivedMessage> isDelivered = message =>
            message.Envelope.Round is null && (options.IncludeExpired || KeepsItsPlace(message) || !bus.SkipsAsExpired(message))
            && isWanted?.Invoke(message) != false;

        // A responder takes only requests, and answers one that does not open with a failure.
        string? owner = bus.Client.Cluster.NameOf(bus.Client.Identity);
        bool readsMail = isWanted is null && options.CursorName is not null && topic.Name == $"inbox/{owner}";
#pragma warning disable CA2007 // It may be null, and nothing that follows its end needs the caller's context.
        await using MailReports? reports = readsMail && MailReports.AreDue(bus, reader.Subscription, options)
            ? new MailReports(bus, owner!, reader.Subscription.Start)
            : null;
#pragma warning restore CA2007
        IAsyncEnumerable<Delivery> deliveries = readsMail && !options.IncludeUndecryptable
            ? UndecryptableMail.HoldBackAsync(bus, reader.Subscription, options, () => room.CurrentCount < options.MaxAckPending, cancellationToken)
            : reader.Subscription;
        await foreach (Delivery delivery in deliveries.WithCancellation(cancellationToken).ConfigureAwait(false))
        {
            LinkedListNode<CommitPoint> pending = acks.Add(delivery.CommitPoint);
            await room.WaitAsync(cancellationToken).ConfigureAwait(false);
            if (isWanted is not null)
            {
                await bus.Client.LearnSenderAsync(delivery.Publisher, cancellationToken).ConfigureAwait(false);
            }

            await reader.FetchMissingPartsAsync(delivery, cancellationToken).ConfigureAwait(false);
            ReceivedMessage? message = reader.Next(delivery, isDelivered, out ReceivedMessage? duplicate);
            if (duplicate is not null && reader.TryHold(duplicate, pending))
            {
                room.Release();
                continue;
            }

            if (message is null)
            {
                // Skipped messages are committed once for each batch, so that a long backlog does not cost a flush each.
                bool endsBatch = delivery.Position == delivery.Batch.LastPosition;
                await AckAsync(pending, null, commits: endsBatch).ConfigureAwait(false);
                if (endsBatch && options.OnBatchPassed is { } onPassed)
                {
                    await onPassed(delivery.Batch).ConfigureAwait(false);
                }

                continue;
            }

            if (message.Error is { } error && isWanted is null && !options.IncludeUndecryptable)
            {
                await reader.RequireKeyAsync(delivery, error, cancellationToken).ConfigureAwait(false);
            }

            if (!options.IncludeExpired && KeepsItsPlace(message) && message.Envelope.Expires <= bus.Now)
            {
                message.Error ??= new MessageError(MessageErrorKind.Expired, "The message has expired by this machine's clock.");
            }

            message.Ack = () => AckAsync(pending, message, commits: true);
            yield return message;
            if (options.CursorName is null)
            {
                await message.Ack().ConfigureAwait(false);
            }
        }

        // All readers of an order must get the same list, whatever their clocks say.
        bool KeepsItsPlace(ReceivedMessage message) => message.OrderPosition is not null && isWanted is null;

        void OnSkipped(SlotsSkipped gap)
        {
            if (!gap.IsWithheld)
            {
                bus.Report(BusNoticeKind.Deleted, topic, null,
                    $"Retention deleted the batches {gap.First} to {gap.Floor.Preceding} of stream {gap.Stream} before they were read.");
            }

            options.OnSkipped?.Invoke(gap);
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

                IReadOnlyList<LinkedListNode<CommitPoint>> duplicates = message is null ? [] : reader.OnDone(message);
                room.Release();
                Task committed = commits && commit is { } point ? CommitAsync(point) : Task.CompletedTask;
                foreach (LinkedListNode<CommitPoint> held in duplicates)
                {
                    if (acks.TryAck(held, out CommitPoint? after) && after is { } passed)
                    {
                        committed = Task.WhenAll(committed, CommitAsync(passed));
                    }
                }

                return committed;
            }
        }

        async Task CommitAsync(CommitPoint point)
        {
            await reader.CommitAsync(point).ConfigureAwait(false);
            reports?.OnCommitted(point);
        }
    }
}
