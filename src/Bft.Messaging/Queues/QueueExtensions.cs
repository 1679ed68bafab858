using System.Runtime.CompilerServices;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Work queues and bounded channels.</summary>
public static class QueueExtensions
{
    /// <summary>Opens a consumer, from which jobs can be fetched in batches.</summary>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    /// <exception cref="PolicyException">
    /// The client may not use the topic of the group or of the dead letters, or the jobs' topic could delete jobs that have not run.
    /// </exception>
    /// <exception cref="CursorInUseException">Another consumer without a group has the same name.</exception>
    public static Task<Consumer> OpenConsumerAsync(this MessageBus bus, string topic, ConsumeOptions? options = null) =>
        OpenAsync(bus, topic, options ?? new ConsumeOptions(), awaitsHandlers: false, CancellationToken.None);

    /// <summary>
    /// Opens a consumer. The token ends the wait for the witnesses, from which the directory may have to be read.
    /// </summary>
    public static Task<Consumer> OpenConsumerAsync(
        this MessageBus bus, string topic, ConsumeOptions? options, CancellationToken cancellationToken) =>
        OpenAsync(bus, topic, options ?? new ConsumeOptions(), awaitsHandlers: false, cancellationToken);

    /// <summary>Yields jobs one by one, until the loop ends or the token is cancelled.</summary>
    /// <inheritdoc cref="OpenConsumerAsync(MessageBus, string, ConsumeOptions?)"/>
    public static async IAsyncEnumerable<Job> ConsumeAsync(
        this MessageBus bus, string topic, ConsumeOptions? options = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        Consumer consumer = await bus.OpenConsumerAsync(topic, options, cancellationToken).ConfigureAwait(false);
        await using (consumer.ConfigureAwait(false))
        {
            for (long taken = 0; !(taken >= options?.StopAfter); taken++)
            {
                yield return (await consumer.FetchAsync(1, cancellationToken).ConfigureAwait(false))[0];
            }
        }
    }

    /// <summary>Runs <see cref="ConsumeOptions.Concurrency"/> handlers until the token is cancelled.</summary>
    /// <remarks>
    /// A handler that returns acknowledges its job, unless it has called nak or term. One that throws gives the job back.
    /// A job with an <see cref="ReceivedMessage.Error"/> becomes a dead letter without reaching a handler. A handler's
    /// token is its job's <see cref="Job.CancellationToken"/>. The job comes again only when the handler has ended.
    /// </remarks>
    /// <exception cref="WorkerSetupException">A handler has thrown it.</exception>
    /// <inheritdoc cref="OpenConsumerAsync(MessageBus, string, ConsumeOptions?)"/>
    public static async Task ConsumeAsync(
        this MessageBus bus, string topic, Func<Job, CancellationToken, Task> handler, ConsumeOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(handler);
        options ??= new ConsumeOptions();
        Consumer consumer = await OpenAsync(bus, topic, options, awaitsHandlers: true, cancellationToken).ConfigureAwait(false);
        await using (consumer.ConfigureAwait(false))
        {
            await new HandlerLoop(consumer, options, handler).RunAsync(cancellationToken).ConfigureAwait(false);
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
        group = await bus.Client.FindGroupAsync(group, cancellationToken).ConfigureAwait(false);
        GroupTopic progress = new(bus.Client, new Topic(topic), group, isMember: false);
        Publisher publisher = await bus.Client.OpenPublisherAsync(topic, bus.Options.Publishing, cancellationToken)
            .ConfigureAwait(false);
        return new BoundedChannel(bus.Client, publisher, _ => Task.FromResult(progress), capacity);
    }

    /// <summary>Makes such a writer of a publisher that is open already. Disposing the writer disposes the publisher.</summary>
    /// <exception cref="PolicyException">This client may not read the group's topic.</exception>
    public static BoundedChannel CreateChannel(this MessageBus bus, Publisher publisher, string group, int capacity)
    {
        ArgumentNullException.ThrowIfNull(bus);
        ArgumentNullException.ThrowIfNull(publisher);
        ArgumentOutOfRangeException.ThrowIfLessThan(capacity, 1);
        GroupTopic? known = bus.Client.HasDirectory() ? null : Open(group);
        return new BoundedChannel(
            bus.Client, publisher, async token =>
                known ?? Open(await bus.Client.FindGroupAsync(group, token).ConfigureAwait(false)), capacity);

        GroupTopic Open(string name) => new(bus.Client, publisher.Topic, name, isMember: false);
    }

    /// <summary>Refuses a group whose topic could delete jobs that have not run. The directory must be up to date.</summary>
    private static void RequireKeptJobs(BftClient client, Topic jobs, GroupTopic records, ConsumeOptions options)
    {
        if (records.HasOtherSubjects)
        {
            throw records.OtherSubjects();
        }

        if (!options.AllowGaps && client.WhyAtRisk(jobs, records.Topic.Name, options.Subjects) is { } risk)
        {
            throw new PolicyException($"{risk} If waiting jobs may be lost, pass --allow-gaps (AllowGaps in C#).");
        }
    }

    private static async Task<Consumer> OpenAsync(
        MessageBus bus, string topic, ConsumeOptions options, bool awaitsHandlers, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(bus);
        using NoRoomNotices opening = new(bus, new Topic(topic));
        if (options.Group is { Length: > 0 } name)
        {
            options = options with { Group = await bus.Client.FindGroupAsync(name, cancellationToken).ConfigureAwait(false) };
        }

        await bus.Client.LearnUnlessAsync(
            cluster => cluster.MayPublish(options.DeadLetterTopicFor(bus.Client), bus.Client.Identity), cancellationToken)
                .ConfigureAwait(false);
        await bus.Encryption.RenewAfterRotationAsync(cancellationToken).ConfigureAwait(false);
        (Topic jobs, Topic dead) = (new Topic(topic), options.DeadLetterTopicFor(bus.Client));
        if ((options.WhyIllegal() ?? (dead == jobs ? "Dead letters need another topic than the jobs." : null)) is { } reason)
        {
            throw new ArgumentException(reason, nameof(options));
        }

        DeadLetters.ThrowIfExposed(bus.Client.Cluster, jobs, dead);
        IProgressStore store = options.Group is { } group
            ? new GroupTopic(bus.Client, jobs, group, isMember: true)
            {
                Subjects = options.Subjects,
                IsForLeader = true,
                DeadLetterTopic = dead.Name == $"dead/{group}" ? null : dead,
            }
            : new ProgressFile(bus.FolderFor("consumers", jobs, options.Name), options.Name, jobs);
        try
        {
            if (store is GroupTopic records)
            {
                RequireKeptJobs(bus.Client, jobs, records, options);
            }

            return bus.Client.Cluster.MayPublish(dead, bus.Client.Identity)
                ? new Consumer(bus, jobs, options with { DeadLetterTopic = dead.Name }, store, awaitsHandlers)
                : throw PolicyLines.ForDeadLetters(bus.Client, dead);
        }
        catch
        {
            await store.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }
}
