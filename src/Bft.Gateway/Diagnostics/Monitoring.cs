using System.Diagnostics.Metrics;
using System.Threading.RateLimiting;
using Bft.Protocol.Model;
using Bft.ServiceDefaults;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Counts what a gateway does, and logs what clients cause at a limited rate. Thread-safe.</summary>
internal sealed class Monitoring : IDisposable
{
    private readonly FixedWindowRateLimiter _lines = new(new() { PermitLimit = 60, Window = TimeSpan.FromMinutes(1) });
    private long _published;
    private long _delivered;
    private long _refused;
    private long _dropped;
    private int _connections;

    public Monitoring(ILogger log)
    {
        Log = log;
        ProcessMetrics.Register(Meter);
        Meter.CreateObservableCounter("bft_gateway_published_total", () => _published, description: "Messages of clients that were certified.");
        Meter.CreateObservableCounter("bft_gateway_delivered_total", () => _delivered, description: "Messages sent to clients.");
        Meter.CreateObservableCounter("bft_gateway_refused_total", () => _refused, description: "Connections, packets and requests that were refused.");
        Meter.CreateObservableCounter("bft_gateway_dropped_total", () => _dropped, description: "Messages that MQTT could not carry or retain.");
        Meter.CreateObservableGauge("bft_gateway_connections", () => _connections, description: "Open MQTT connections and event streams.");
    }

    public ILogger Log { get; }

    public Meter Meter { get; } = new("Bft.Gateway");

    public void OnPublished() => Interlocked.Increment(ref _published);

    public void OnDelivered() => Interlocked.Increment(ref _delivered);

    public void CountConnection(int change) => Interlocked.Add(ref _connections, change);

    public void OnRefused(string client, string reason)
    {
        Interlocked.Increment(ref _refused);
        if (_lines.AttemptAcquire().IsAcquired)
        {
            Log.Refused(client, reason);
        }
    }

    public void OnDropped(Topic topic, string reason)
    {
        Interlocked.Increment(ref _dropped);
        if (_lines.AttemptAcquire().IsAcquired)
        {
            Log.Dropped(topic.Name, reason);
        }
    }

    public void Dispose()
    {
        _lines.Dispose();
        Meter.Dispose();
    }
}
