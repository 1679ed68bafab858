using System.Diagnostics;
using System.Runtime.CompilerServices;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Work queues and bounded channels.</summary>
public static class QueueExtensions
{
    /// <summary>Opens a consumer, from which jobs can be fetched in batches.</summary>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    /// <exception cref="PolicyException">cluster.yaml lacks the topic of the group or of the dead letters.</exception>
    /// <exception cref="CursorInUseException">Another consumer without a group has the same name.</exception>
    public static async Task<Consumer> OpenConsumerAsync(this MessageBus bus, string topic, ConsumeOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(bus);
        options ??= new ConsumeOptions();
        (Topic jobs, Topic dead) = (new Topic(topic), new Topic(options.DeadLetterTopic ?? $"dead/{options.Group ?? options.Name}"));
        if ((options.WhyIllegal() ?? (dead == jobs ? "Dead letters need another topic than the jobs." : null)) is { } reason)
        {
            throw new ArgumentException(reason, nameof(options));
        }

        IProgressStore store = options.Group is { } group
            ? new GroupTopic(bus.Client, jobs, group, isMember: true)
            : new ProgressFile(bus.FolderFor("consumers", jobs, options.Name), options.Name);
        try
        {
            return bus.Client.Cluster.MayPublish(dead, bus.Client.Identity)
                ? new Consumer(bus, jobs, options, dead, store, new MessageDecoder(bus, folder: null))
                : throw PolicyLines.ForDeadLetters(bus.Client, dead);
        }
        catch
        {
            await store.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Yields jobs one by one, until the loop ends or the token is cancelled.</summary>
    /// <inheritdoc cref="OpenConsumerAsync"/>
    public static async IAsyncEnumerable<Job> ConsumeAsync(
        this MessageBus bus, string topic, ConsumeOptions? options = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        Consumer consumer = await bus.OpenConsumerAsync(topic, options).ConfigureAwait(false);
        await using (consumer.ConfigureAwait(false))
        {
            while (true)
            {
                yield return (await consumer.FetchAsync(1, cancellationToken).ConfigureAwait(false))[0];
            }
        }
    }

    /// <summary>Runs <see cref="ConsumeOptions.Concurrency"/> handlers until the token is cancelled.</summary>
    /// <remarks>
    /// A handler that returns acknowledges its job, unless it has called nak or term. One that throws gives the job back.
    /// A job with an <see cref="ReceivedMessage.Error"/> becomes a dead letter without reaching a handler. A handler's
    /// token is cancelled when the consumer stops.
    /// </remarks>
    /// <inheritdoc cref="OpenConsumerAsync"/>
    public static async Task ConsumeAsync(
        this MessageBus bus, string topic, Func<Job, CancellationToken, Task> handler, ConsumeOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(handler);
        options ??= new ConsumeOptions();
        Consumer consumer = await bus.OpenConsumerAsync(topic, options).ConfigureAwait(false);
        await using (consumer.ConfigureAwait(false))
        {
            await Task.WhenAll(Enumerable.Range(0, options.Concurrency).Select(_ => Task.Run(WorkAsync, cancellationToken))).ConfigureAwait(false);
        }

        async Task WorkAsync()
        {
            while (true)
            {
                Job job = (await consumer.FetchAsync(1, cancellationToken).ConfigureAwait(false))[0];
                using Activity? span = job.StartProcessing();
                try
                {
                    await (job.Error is { } error ? job.TermAsync(error.Description) : handler(job, cancellationToken)).ConfigureAwait(false);
                    await job.AckAsync(CancellationToken.None).ConfigureAwait(false);
                }
                catch (Exception error) when (!cancellationToken.IsCancellationRequested)
                {
                    await job.NakAsync(options.RetryDelay, $"{error.GetType().Name}: {error.Message}").ConfigureAwait(false);
                }
            }
        }
    }

    /// <summary>Opens a writer that waits while <paramref name="capacity"/> of its jobs are not acknowledged by the group.</summary>
    /// <exception cref="PolicyException">This client may not read the group's topic.</exception>
    /// <exception cref="PublishRefusedException">It may not publish jobs.</exception>
    public static async Task<BoundedChannel> OpenChannelAsync(
        this MessageBus bus, string topic, string group, int capacity, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(bus);
        ArgumentOutOfRangeException.ThrowIfLessThan(capacity, 1);
        GroupTopic progress = new(bus.Client, new Topic(topic), group, isMember: false);
        return new BoundedChannel(await bus.Client.OpenPublisherAsync(topic, bus.Options.Publishing, cancellationToken).ConfigureAwait(false), progress, capacity);
    }
}
