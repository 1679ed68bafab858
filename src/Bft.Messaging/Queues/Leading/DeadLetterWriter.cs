using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Publishes a leader's dead letters. A job is finished only when its dead letter is certified.</summary>
internal sealed class DeadLetterWriter(MessageBus bus, ConsumeOptions options, SharedLeader shared, GroupHold? hold)
{
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        Topic topic = new(options.DeadLetterTopic!);
        while (true)
        {
            // The jobs stay in the leader's list until they are certified, so that a stop can wait for them.
            Letter[] letters = await shared.WhenAsync(Peek, cancellationToken).ConfigureAwait(false);
            Letter[] needed = Array.FindAll(letters, letter => letter.IsNeeded);
            await (hold?.KeepForRetryAsync([.. needed.Select(letter => letter.Job.Position)], cancellationToken) ?? Task.CompletedTask)
                .ConfigureAwait(false);
            await PublishAsync(topic, needed, cancellationToken).ConfigureAwait(false);
            shared.Change(leader =>
            {
                foreach (Letter letter in letters)
                {
                    leader.OnDeadLetter(letter.Dying, isWritten: letter.IsNeeded);
                }
            });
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

        Message message = DeadLetters.Of(letter.Job, letter.Dying.Deliveries, letter.Dying.Reason, options.Group, bus.Client.Cluster.Limits);
        return LocalDisk.RetryAsync(bus, topic, () => bus.Publishers.SendAsync(topic, message, cancellationToken), cancellationToken);
    }

    private static Letter[]? Peek(Leader leader) =>
        leader.DeadLetters.Count == 0 ? null : [.. leader.DeadLetters.Select(dead => new Letter(dead, leader.NeedsLetter(dead)))];

    private sealed record Letter(DyingJob Dying, bool IsNeeded)
    {
        public ReceivedMessage Job => ((JobContent)Dying.Content).Message;
    }
}
