using System.Runtime.CompilerServices;

namespace Bft.Messaging;

/// <summary>Work queues whose jobs are values. A job that is no such value becomes a dead letter at once, with the reason.</summary>
public static class TypedQueueExtensions
{
    /// <summary>Yields jobs with their values one by one, until the loop ends or the token is cancelled.</summary>
    /// <exception cref="WorkerSetupException">The serializer cannot construct the type from any payload.</exception>
    /// <inheritdoc cref="QueueExtensions.OpenConsumerAsync(MessageBus, string, ConsumeOptions?)"/>
    public static async IAsyncEnumerable<Job<T>> ConsumeAsync<T>(
        this MessageBus bus, string topic, ConsumeOptions? options = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        bus.CheckJobType<T>();
        await foreach (Job job in bus.ConsumeAsync(topic, options, cancellationToken).ConfigureAwait(false))
        {
            if (await job.DecodeOrTermAsync<T>().ConfigureAwait(false) is { } typed)
            {
                yield return typed;
            }
        }
    }

    /// <summary>Runs <see cref="ConsumeOptions.Concurrency"/> handlers for jobs with values, until the token is cancelled.</summary>
    /// <remarks>A handler that returns acknowledges its job, unless it has called nak or term. One that throws gives the job back.</remarks>
    /// <exception cref="WorkerSetupException">The serializer cannot construct the type from any payload.</exception>
    /// <inheritdoc cref="QueueExtensions.OpenConsumerAsync(MessageBus, string, ConsumeOptions?)"/>
    public static async Task ConsumeAsync<T>(
        this MessageBus bus, string topic, Func<Job<T>, CancellationToken, Task> handler, ConsumeOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(handler);
        bus.CheckJobType<T>();
        await bus.ConsumeAsync(topic, HandleAsync, options, cancellationToken).ConfigureAwait(false);

        async Task HandleAsync(Job job, CancellationToken stop)
        {
            if (await job.DecodeOrTermAsync<T>().ConfigureAwait(false) is { } typed)
            {
                await handler(typed, stop).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Checks that jobs can be read as this type at all. Typed consumers do so at their start.</summary>
    /// <exception cref="WorkerSetupException">The JSON serializer cannot construct the type, so every job would become a dead letter.</exception>
    public static void CheckJobType<T>(this MessageBus bus)
    {
        ArgumentNullException.ThrowIfNull(bus);
        if ((bus.Options.SerializerFor<T>() as JsonMessageSerializer)?.WhyUnreadable<T>() is { } reason)
        {
            throw new WorkerSetupException($"No job can be read as a {typeof(T).Name}: {reason}");
        }
    }

    /// <summary>Returns the job with its value. If it has none, it becomes a dead letter, and the result is null.</summary>
    /// <remarks>Use it for the jobs of <see cref="Consumer.FetchAsync"/>, or for a topic with jobs of several types.</remarks>
    public static async ValueTask<Job<T>?> DecodeOrTermAsync<T>(this Job job)
    {
        if (job.TryGetValue<T>(out T? value, out MessageError? error))
        {
            return new Job<T>(job, value);
        }

        await job.TermAsync(error.Description).ConfigureAwait(false);
        return null;
    }
}
