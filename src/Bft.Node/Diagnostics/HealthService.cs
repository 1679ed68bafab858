using System.Collections.Concurrent;
using Grpc.Core;
using Grpc.Health.V1;
using static Grpc.Health.V1.HealthCheckResponse.Types;

namespace Bft.Node;

/// <summary>Answers grpc.health.v1 with the statuses that the host sets.</summary>
/// <remarks>
/// Thread-safe. The server as a whole is the service with the empty name. A watcher that reads slowly misses the changes in between, never
/// the last one. Nothing is kept for a name that only a client asked for. gRPC's own
/// HealthServiceImpl is not used, because its watches cannot be ended and would delay a stop.
/// </remarks>
internal sealed class HealthService : Grpc.Health.V1.Health.HealthBase
{
    private readonly ConcurrentDictionary<string, ServingStatus> _statuses = new(StringComparer.Ordinal);
    private readonly Signal _changed = new();
    private volatile bool _isStopping;

    /// <summary>Sets the status of a service, and wakes its watchers when it is another one.</summary>
    /// <param name="service">Full name; empty for the server as a whole.</param>
    /// <param name="status">What Check and Watch answer from now on.</param>
    public void SetStatus(string service, ServingStatus status)
    {
        if (!_statuses.TryGetValue(service, out ServingStatus before) || before != status)
        {
            _statuses[service] = status;
            _changed.Set();
        }
    }

    /// <summary>Reports everything as not serving and ends all watches: a stopping host waits for its streams.</summary>
    public void OnStopping()
    {
        _isStopping = true;
        _changed.Set();
    }

    public override Task<HealthCheckResponse> Check(HealthCheckRequest request, ServerCallContext context) =>
        StatusOf(request.Service) is { } status
            ? Task.FromResult(new HealthCheckResponse { Status = status })
            : throw new RpcException(new Status(StatusCode.NotFound, "The server does not report on this service."));

    public override async Task Watch(HealthCheckRequest request, IServerStreamWriter<HealthCheckResponse> responseStream, ServerCallContext context)
    {
        ServingStatus? reported = null;
        while (true)
        {
            // Taken before the status is read, so that no change falls between.
            Task changed = _changed.Next;
            bool isLast = _isStopping;
            ServingStatus status = StatusOf(request.Service) ?? ServingStatus.ServiceUnknown;
            if (status != reported)
            {
                await responseStream.WriteAsync(new HealthCheckResponse { Status = status });
                reported = status;
            }

            if (isLast)
            {
                throw new RpcException(new Status(StatusCode.Unavailable, "The server is stopping."));
            }

            await changed.WaitAsync(context.CancellationToken);
        }
    }

    private ServingStatus? StatusOf(string service)
    {
        if (!_statuses.TryGetValue(service, out ServingStatus status))
        {
            return null;
        }

        return _isStopping ? ServingStatus.NotServing : status;
    }
}
