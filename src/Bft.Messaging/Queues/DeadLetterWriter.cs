using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Publishes a member's dead letters. A job is finished only when its dead letter is certified.</summary>
internal sealed class DeadLetterWriter(MessageBus bus, ConsumeOptions options, SharedMember shared, GroupHold? hold)
{
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        Topic topic = new(options.DeadLetterTopic!);
        while (true)
        {
            // The jobs stay in the member's list until they are certified, so that a stop can wait for them.
            Letter[] letters = await shared.WhenAsync(Peek, isChore: true, cancellationToken).ConfigureAwait(false);
            Letter[] needed = Array.FindAll(letters, letter => letter.IsNeeded);
            await (hold?.KeepForRetryAsync([.. needed.Select(letter => letter.Job.Position)], cancellationToken) ?? Task.CompletedTask)
                .ConfigureAwait(false);
            await PublishAsync(topic, needed, cancellationToken).ConfigureAwait(false);
            foreach (Letter letter in letters)
            {
                shared.Change(member => member.Dispatcher.Ack(member.Dispatcher.DeadLetters.Dequeue().Delivery));
                if (letter.IsNeeded)
                {
                    options.OnDeadLetter?.Invoke(letter.Job.Position, letter.Reason);
                }
            }
        }
    }

    private async Task PublishAsync(Topic topic, Letter[] letters, CancellationToken cancellationToken)
    {
        SemaphoreSlim turn = bus.LetterLocks.GetOrAdd(topic, static _ => new SemaphoreSlim(1));
        await turn.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await Task.WhenAll(letters.Select(letter => PublishAsync(topic, letter, cancellationToken))).ConfigureAwait(false);
        }
        finally
        {
            turn.Release();
        }
    }

    private Task PublishAsync(Topic topic, Letter letter, CancellationToken cancellationToken)
    {
        // M3: a job that is a dead letter itself holds the content of further topics.
        IEnumerable<LetterSource> earlier = LetterSources.AppliesTo(letter.Job.Topic) ? LetterSources.Of(letter.Job.Content) : [];
        foreach (Topic source in earlier.Select(job => job.Topic).Prepend(letter.Job.Topic))
        {
            DeadLetters.ThrowIfExposed(bus.Client.Cluster, source, topic);
        }

        Message message = DeadLetters.Of(letter.Job, letter.Deliveries, letter.Reason, options.Group, bus.Client.Cluster.Limits);
        return LocalDisk.RetryAsync(bus, topic, () => bus.Publishers.SendAsync(topic, message, cancellationToken), cancellationToken);
    }

    private static Letter[]? Peek(QueueMember member) => member.Dispatcher.DeadLetters.Count == 0 ? null :
    [
        .. member.Dispatcher.DeadLetters.Select(dead => new Letter(
            (ReceivedMessage)dead.Delivery.Content, member.Dispatcher.DeliveriesOf(dead.Delivery), dead.Reason, !dead.Delivery.Job.IsFinished)),
    ];

    /// <summary>A letter is not needed if a late acknowledgement has finished its job.</summary>
    private sealed record Letter(ReceivedMessage Job, int Deliveries, string Reason, bool IsNeeded);
}
