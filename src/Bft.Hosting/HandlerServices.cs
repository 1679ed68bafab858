using System.Collections.Concurrent;
using Bft.Messaging;
using Microsoft.Extensions.DependencyInjection;

namespace Bft.Hosting;

/// <summary>The services of one delivery. A required service that cannot be constructed stops the worker, and fails no job.</summary>
/// <remarks>
/// A keyed service is an exception, because its key may come from the job. So is a type that the consumer has constructed
/// before: its deployment is right, and something else, such as a database, has failed for the moment.
/// </remarks>
internal sealed class HandlerServices(IServiceProvider scope, string topic, ConcurrentDictionary<Type, bool> constructed)
    : IKeyedServiceProvider, ISupportRequiredService
{
    /// <summary>The exception that the container threw, which has the stack trace for the log.</summary>
    public Exception? Failure { get; private set; }

    public object? GetService(Type serviceType) => scope.GetService(serviceType);

    public object GetRequiredService(Type serviceType)
    {
        try
        {
            object service = scope.GetRequiredService(serviceType);
            constructed.TryAdd(serviceType, true);
            return service;
        }
        catch (Exception error) when (error is not (WorkerSetupException or OperationCanceledException) && !constructed.ContainsKey(serviceType))
        {
            Failure = error;
            throw new WorkerSetupException($"The consumer of '{topic}' cannot construct {serviceType}: {error.Message}");
        }
    }

    public object? GetKeyedService(Type serviceType, object? serviceKey) => scope.GetKeyedService(serviceType, serviceKey);

    public object GetRequiredKeyedService(Type serviceType, object? serviceKey) => scope.GetRequiredKeyedService(serviceType, serviceKey);
}
