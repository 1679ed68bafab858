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
    /// <summary>Adds one <see cref="BftClient"/> and one <see cref="MessageBus"/>. The client's notices go to the log.</summary>
    public static IServiceCollection AddBft(this IServiceCollection services, Action<BftOptions>? configure = null)
    {
        services.AddOptions<BftOptions>().Configure(configure ?? (_ => { })).ValidateOnStart();
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IValidateOptions<BftOptions>, BftOptionsValidator>());
        services.TryAddSingleton(provider =>
        {
            ILogger logger = provider.GetService<ILogger<BftClient>>() ?? NullLogger<BftClient>.Instance;
            return BftClient.Connect(OptionsIn(provider).ToClientOptions() with { OnNotice = logger.Notice });
        });
        services.TryAddSingleton<IBftClient>(provider => provider.GetRequiredService<BftClient>());
        services.TryAddSingleton(provider => provider.GetRequiredService<BftClient>().CreateBus(OptionsIn(provider).Bus));
        return services;
    }

    /// <summary>Runs a consumer for as long as the host runs. If the consumer cannot continue, the host stops.</summary>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    public static IServiceCollection AddBftConsumer<THandler>(this IServiceCollection services, string topic, ConsumeOptions? options = null)
        where THandler : class, IJobHandler
    {
        ArgumentException.ThrowIfNullOrEmpty(topic);
        options ??= new ConsumeOptions();
        if (options.WhyIllegal() is { } reason)
        {
            throw new ArgumentException(reason, nameof(options));
        }

        services.TryAddScoped<THandler>();

        // AddHostedService would drop a second consumer with the same handler.
        return services.AddSingleton<IHostedService>(provider => new HostedConsumer<THandler>(provider, topic, options));
    }

    /// <summary>Adds a check that is healthy if all witnesses serve, degraded if a quorum does, and unhealthy otherwise.</summary>
    public static IHealthChecksBuilder AddBft(this IHealthChecksBuilder checks, string name = "bft") => checks.AddCheck<QuorumHealthCheck>(name);

    private static BftOptions OptionsIn(IServiceProvider provider) => provider.GetRequiredService<IOptions<BftOptions>>().Value;
}
