using System.Diagnostics.CodeAnalysis;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>Reads a consumer's topic from where its <see cref="WorkQueue"/> says, and feeds the queue.</summary>
/// <remarks>The lock and the pulse are the consumer's.</remarks>
internal sealed class JobReader(
    MessageBus bus, Topic topic, ConsumeOptions options, MessageDecoder decoder, WorkQueue queue, Lock gate, Pulse changed) : IDisposable
{
    // The first part of each large message holds the progress, so that whoever takes over reads the parts again.
    private readonly Dictionary<SpooledMessage, QueuedJob> _holds = []; // bound: the spool's messages
    private readonly List<SpooledMessage> _finished = []; // bound: the same

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        for (int reading = 0; ;)
        {
            await WaitUntilAsync(() => queue.Reading != reading, cancellationToken).ConfigureAwait(false);
            Cursor start = new(topic);
            lock (gate)
            {
                reading = queue.Reading;
                foreach ((StreamId stream, Offset offset) in queue.Start)
                {
                    start.Set(stream, new CursorPosition(new Sequence(offset.Sequence), MessagesTaken: offset.Index));
                }
            }

            using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            int present = reading;
            Task[] both = [ReadAsync(start, present, over.Token), WaitUntilAsync(() => queue.Reading != present, over.Token)];
            Task first = await Task.WhenAny(both).ConfigureAwait(false);
            await over.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll(both).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await first.ConfigureAwait(false);
        }
    }

    /// <summary>A job was acknowledged or became a dead letter. Call it under the lock.</summary>
    public void OnEnded(QueuedJob job)
    {
        if (job is { State: JobState.Gone, Content: ReceivedMessage { Large: { } large } })
        {
            _finished.Add(large);
            if (_holds.Remove(large, out QueuedJob? hold))
            {
                queue.Jobs.Finish(hold);
            }
        }
    }

    /// <summary>Returns what deletes the parts of finished messages. Call it under the lock, and the result outside.</summary>
    public Action? TakeCleanUp()
    {
        SpooledMessage[] finished = [.. _finished];
        _finished.Clear();
        return finished.Length == 0 ? null : () => Array.ForEach(finished, large => large.Delete());
    }

    public void Dispose() => decoder.Dispose();

    private async Task ReadAsync(Cursor start, int reading, CancellationToken cancellationToken)
    {
        Subscription subscription = await bus.Client.SubscribeAsync(
            topic, new SubscriptionOptions { StartAt = start, OnSkipped = options.OnSkipped }, cancellationToken).ConfigureAwait(false);
        await using (((IAsyncDisposable)subscription).ConfigureAwait(false))
        {
            await foreach (Delivery delivery in subscription.WithCancellation(cancellationToken).ConfigureAwait(false))
            {
                while (!TryFeed(delivery, reading, out Task? room))
                {
                    await room.WaitAsync(cancellationToken).ConfigureAwait(false);
                }
            }
        }

        throw new ObjectDisposedException(nameof(BftClient));
    }

    private bool TryFeed(in Delivery delivery, int reading, [NotNullWhen(false)] out Task? room)
    {
        MessagePosition position = delivery.MessagePosition;
        int partition = PartitionOf(delivery);
        Offset after = delivery.Position == delivery.Batch.Count - 1 ? new(position.Sequence.Value + 1, 0) : new(position.Sequence.Value, position.Index + 1);
        room = null;
        lock (gate)
        {
            if (queue.Reading == reading && !queue.Wants(position, partition))
            {
                queue.OnRead(position.Stream, after);
                return true;
            }

            if (queue.Reading != reading || !queue.Jobs.HasRoom)
            {
                room = changed.Next;
                return false;
            }
        }

        // Decrypting and spooling take long, so the lock is not held, and the queue is asked again afterwards.
        ReceivedMessage? message = decoder.Decode(delivery, out SpooledMessage? large);
        lock (gate)
        {
            if (queue.Reading == reading)
            {
                QueuedJob? job = queue.Wants(position, partition) ? JobOf(message, large, position, after, partition) : null;
                queue.OnRead(position.Stream, after, job);
                changed.Fire();
            }
        }

        return true;
    }

    /// <summary>Only what is not encrypted counts, because all members must agree, whether or not they can open the message.</summary>
    public static int PartitionOf(in Delivery delivery) => Partitions.Of(
        delivery.Message.Key.IsEmpty ? Envelope.TransferIn(delivery.Message) : delivery.Message.Key.Span, delivery.MessagePosition);

    private QueuedJob? JobOf(ReceivedMessage? message, SpooledMessage? large, MessagePosition position, Offset after, int partition)
    {
        ReleaseHolds(message is null || !IsExpired(message) ? null : large);
        if (message is not null)
        {
            return IsExpired(message) ? null : new QueuedJob(position, after, partition)
            {
                Key = message.Key.IsEmpty ? null : Partitions.HashOf(message.Key.Span),
                Bytes = message.Payload.Length + message.Key.Length + message.Headers.Sum(header => header.Name.Length + header.Value.Length),
                Content = message,
            };
        }

        return large is null || _holds.ContainsKey(large) ? null : _holds[large] = new QueuedJob(position, after, partition) { State = JobState.Holding };
    }

    private bool IsExpired(ReceivedMessage message) => message.Envelope.Expires <= bus.Now;

    private void ReleaseHolds(SpooledMessage? expired)
    {
        expired?.Delete();
        if (_holds.Count == 0)
        {
            return;
        }

        foreach ((SpooledMessage large, QueuedJob hold) in _holds.Where(held => held.Key.IsDeleted || held.Value.State == JobState.Gone).ToArray())
        {
            _holds.Remove(large);
            queue.Jobs.Finish(hold);
        }
    }

    private async Task WaitUntilAsync(Func<bool> isMet, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task next;
            lock (gate)
            {
                if (isMet())
                {
                    return;
                }

                next = changed.Next;
            }

            await next.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }
}
