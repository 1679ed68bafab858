using System.Diagnostics.CodeAnalysis;
using Bft.Client;
using Bft.Messaging;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace Bft.Hosting;

/// <summary>Adds Bft to an application's host.</summary>
public static class HostingExtensions
{
    private const DynamicallyAccessedMemberTypes Constructors = DynamicallyAccessedMemberTypes.PublicConstructors;

    /// <summary>Adds one <see cref="BftClient"/> and one <see cref="MessageBus"/>. Their notices go to the log.</summary>
    public static IServiceCollection AddBft(this IServiceCollection services, Action<BftOptions>? configure = null)
    {
        services.AddOptions<BftOptions>().Configure(configure ?? (_ => { })).ValidateOnStart();
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IValidateOptions<BftOptions>, BftOptionsValidator>());
        services.TryAddSingleton(provider =>
        {
            ProcessExit.Watch();
            ILogger logger = provider.GetService<ILogger<BftClient>>() ?? NullLogger<BftClient>.Instance;
            return BftClient.Connect(OptionsIn(provider).ToClientOptions() with { OnNotice = logger.Notice });
        });
        services.TryAddSingleton<IBftClient>(provider => provider.GetRequiredService<BftClient>());
        services.TryAddSingleton(provider =>
        {
            ILogger logger = provider.GetService<ILogger<MessageBus>>() ?? NullLogger<MessageBus>.Instance;
            return new BusNoticeLimiter(logger.Notice, OptionsIn(provider).Bus.Time);
        });
        services.TryAddSingleton(provider =>
        {
            BusOptions options = OptionsIn(provider).Bus;
            Action<BusNotice> log = provider.GetRequiredService<BusNoticeLimiter>().OnNotice;
            return provider.GetRequiredService<BftClient>().CreateBus(options with { OnNotice = log + options.OnNotice });
        });
        return services;
    }

    /// <summary>Runs a consumer for as long as the host runs. If the consumer cannot continue, the host stops.</summary>
    /// <remarks>
    /// The host does not start if the handler cannot be constructed or cluster.yaml lacks a policy. After that or a later
    /// failure of the consumer, the host throws, and the process exits with 1, whether or not the program catches that.
    /// <see cref="ConsumeOptions.StopAfter"/> ends only the consumer, because the host may run other services.
    /// </remarks>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    public static IServiceCollection AddBftConsumer<[DynamicallyAccessedMembers(Constructors)] THandler>(
        this IServiceCollection services, string topic, ConsumeOptions? options = null)
        where THandler : class, IJobHandler
    {
        AddConsumer(services, topic, (scope, job, token) => scope.GetRequiredService<THandler>().HandleAsync(job, token), options, typeof(THandler));
        services.TryAddScoped<THandler>();
        return services;
    }

    /// <summary>Runs a consumer of values. A job that is no <typeparamref name="TJob"/> becomes a dead letter at once.</summary>
    /// <inheritdoc cref="AddBftConsumer{THandler}(IServiceCollection, string, ConsumeOptions?)"/>
    public static IServiceCollection AddBftConsumer<TJob, [DynamicallyAccessedMembers(Constructors)] THandler>(
        this IServiceCollection services, string topic, ConsumeOptions? options = null)
        where THandler : class, IJobHandler<TJob>
    {
        AddConsumer(
            services, topic, Typed<TJob>((scope, job, token) => scope.GetRequiredService<THandler>().HandleAsync(job, token)), options, typeof(THandler),
            TypedQueueExtensions.CheckJobType<TJob>);
        services.TryAddScoped<THandler>();
        return services;
    }

    /// <summary>Runs a consumer of values whose handler is a function.</summary>
    /// <inheritdoc cref="AddBftConsumer(IServiceCollection, string, Func{IServiceProvider, Job, CancellationToken, Task}, ConsumeOptions?)"/>
    public static IServiceCollection AddBftConsumer<TJob>(
        this IServiceCollection services, string topic, Func<IServiceProvider, Job<TJob>, CancellationToken, Task> handler,
        ConsumeOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(handler);
        return AddConsumer(services, topic, Typed(handler), options, handlerType: null, TypedQueueExtensions.CheckJobType<TJob>);
    }

    /// <summary>Runs a consumer whose handler is a function. It gets the services of a new scope for each delivery.</summary>
    /// <remarks>If <c>GetRequiredService</c> fails in the function, the host stops, and the job does not count as failed.</remarks>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    public static IServiceCollection AddBftConsumer(
        this IServiceCollection services, string topic, Func<IServiceProvider, Job, CancellationToken, Task> handler, ConsumeOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(handler);
        return AddConsumer(services, topic, handler, options, handlerType: null);
    }

    /// <summary>Passes each message of an ordered topic to a projection exactly once, in the topic's order.</summary>
    /// <remarks>
    /// It waits out lost witnesses and a stalled order. If messages are gone that the projection has not applied, or its position
    /// is of another order, the host stops and the process exits with 1.
    /// </remarks>
    /// <exception cref="ArgumentException">The topic's name is invalid.</exception>
    public static IServiceCollection AddBftProjection<[DynamicallyAccessedMembers(Constructors)] TProjection>(
        this IServiceCollection services, string topic, ProjectionOptions? options = null)
        where TProjection : class, IProjection
    {
        Protocol.Model.Topic name = new(topic);
        options ??= new ProjectionOptions();
        services.TryAddScoped<TProjection>();
        return services.AddSingleton<IHostedService>(provider => new HostedProjection(provider, name, options, typeof(TProjection)));
    }

    /// <summary>Adds a check that is healthy if all witnesses serve, degraded if a quorum does, and unhealthy otherwise.</summary>
    /// <remarks>It is also unhealthy while the application waits for a stalled order, or one of its projections fails.</remarks>
    public static IHealthChecksBuilder AddBft(this IHealthChecksBuilder checks, string name = "bft") => checks.AddCheck<QuorumHealthCheck>(name);

    private static IServiceCollection AddConsumer(
        IServiceCollection services, string topic, Func<IServiceProvider, Job, CancellationToken, Task> handler, ConsumeOptions? options,
        Type? handlerType, Action<MessageBus>? checkJobType = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(topic);
        options ??= new ConsumeOptions();
        if ((Protocol.Model.Topic.WhyIllegal(topic) ?? options.WhyIllegal()) is { } reason)
        {
            throw new ArgumentException(reason, nameof(options));
        }

        // AddHostedService would drop a second consumer with the same handler.
        return services.AddSingleton<IHostedService>(
            provider => new HostedConsumer(provider, topic, options, handler, handlerType) { CheckJobType = checkJobType });
    }

    private static Func<IServiceProvider, Job, CancellationToken, Task> Typed<T>(Func<IServiceProvider, Job<T>, CancellationToken, Task> handler) =>
        async (scope, job, token) =>
        {
            if (await job.DecodeOrTermAsync<T>().ConfigureAwait(false) is { } typed)
            {
                await handler(scope, typed, token).ConfigureAwait(false);
            }
        };

    private static BftOptions OptionsIn(IServiceProvider provider) => provider.GetRequiredService<IOptions<BftOptions>>().Value;
}
