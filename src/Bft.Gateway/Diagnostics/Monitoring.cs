using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Threading.RateLimiting;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.ServiceDefaults;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Counts what a gateway does, and logs what clients cause at a limited rate. Thread-safe.</summary>
internal sealed class Monitoring : IDisposable
{
    private readonly Lines _refusals = new("refused clients");
    private readonly Lines _losses = new("messages");
    private readonly Lines _expiries = new("expired messages and sessions");
    private readonly Lines _gaps = new("deleted messages");
    private readonly Lines _failures = new("reading from the witnesses");
    private readonly Lines _waitingDeadLetters = new("waiting dead letters");
    private readonly ConcurrentDictionary<string, Func<double>> _gauges = new(StringComparer.Ordinal); // bound: the metrics
    private readonly ConcurrentDictionary<string, bool> _ignoredArguments = new(StringComparer.Ordinal); // bound: the known ones
    private long _skipped;
    private long _published;
    private long _delivered;
    private long _refused;
    private long _dropped;
    private long _lost;
    private int _wasUsed;
    private int _connections;

    public Monitoring(ILogger log)
    {
        Log = log;
        ProcessMetrics.Register(Meter);
        Meter.CreateObservableCounter("bft_gateway_published_total", () => _published, description: "Messages of clients that were certified.");
        Meter.CreateObservableCounter("bft_gateway_delivered_total", () => _delivered, description: "Messages sent to clients.");
        Meter.CreateObservableCounter("bft_gateway_refused_total", () => _refused, description: "Connections, packets and requests that were refused.");
        Meter.CreateObservableCounter(
            "bft_gateway_dropped_total", () => _dropped,
            description: "Messages that expired, did not fit a queue, or could not be carried or retained.");
        Meter.CreateObservableCounter(
            "bft_gateway_skipped_total", () => _skipped, description: "Batches that were deleted before it read them.");
        Meter.CreateObservableCounter(
            "bft_gateway_lost_total", () => _lost, description: "Messages that were deleted while an AMQP queue held them.");
        Meter.CreateObservableGauge(
            "bft_gateway_connections", () => _connections, description: "Open MQTT and AMQP connections, and event streams.");
    }

    public ILogger Log { get; }

    public Meter Meter { get; } = new("Bft.Gateway");

    /// <summary>Shows a figure of the present run. It is 0 after <see cref="OnRunEnded"/>, until the next run shows its own.</summary>
    public void Gauge(string name, Func<double> read, string description)
    {
        if (_gauges.TryAdd(name, read))
        {
            Meter.CreateObservableGauge(name, () => _gauges[name](), description: description);
        }

        _gauges[name] = read;
    }

    public void OnRunEnded()
    {
        foreach (string name in _gauges.Keys)
        {
            _gauges[name] = static () => 0;
        }
    }

    public void OnPublished() => Interlocked.Increment(ref _published);

    public void OnDelivered() => Interlocked.Increment(ref _delivered);

    /// <summary>Tells whether a client is connected, or whether one has connected or made a request since the last call.</summary>
    public bool TakeUse() => Interlocked.Exchange(ref _wasUsed, 0) == 1 || Volatile.Read(ref _connections) > 0;

    public void OnUsed() => Volatile.Write(ref _wasUsed, 1);

    public void CountConnection(int change)
    {
        OnUsed();
        Interlocked.Add(ref _connections, change);
    }

    public void OnRefused(string client, string reason)
    {
        Interlocked.Increment(ref _refused);
        Within(_refusals)?.Refused(client, reason);
    }

    public void OnDropped(Topic topic, string reason)
    {
        Interlocked.Increment(ref _dropped);
        Within(_losses)?.Dropped(topic.Name, reason);
    }

    public void OnExpired(string name, string queue)
    {
        Interlocked.Increment(ref _dropped);
        Within(_expiries)?.Expired(name, queue);
    }

    public void OnSkipped(Topic topic, long batches)
    {
        Interlocked.Add(ref _skipped, batches);
        Within(_gaps)?.Skipped(batches, topic.Name);
    }

    public void OnNotRouted(Topic topic, long batches)
    {
        Interlocked.Add(ref _skipped, batches);
        Within(_gaps)?.NotRouted(batches, topic.Name);
    }

    public void OnQueueLost(Topic topic, string queue, long count)
    {
        Interlocked.Add(ref _lost, count);
        Within(_gaps)?.QueueLost(queue, count, topic.Name);
    }

    public void OnQueueDropped(Topic topic, string queue, long count, string reason)
    {
        Interlocked.Add(ref _dropped, count);
        Within(_losses)?.QueueDropped(queue, topic.Name, count, reason);
    }

    public void OnDeadLettersWaiting(Topic topic, string queue, string target) =>
        Within(_waitingDeadLetters)?.LettersHeld(queue, topic.Name, target);

    /// <summary>Logs each argument only for its first queue, because programs give it to all of theirs.</summary>
    public void OnIgnoredArguments(string queue, IEnumerable<string> arguments)
    {
        foreach (string argument in arguments.Where(argument => _ignoredArguments.TryAdd(argument, true)))
        {
            Log.ArgumentIgnored(argument, queue);
        }
    }

    public void OnBlocked(string client, string reason) => Within(_refusals)?.Blocked(client, reason);

    public void OnStateTopicFailed(Topic topic, string reason) => Within(_failures)?.StateTopicFailed(topic.Name, reason);

    public void OnLeftOut(string protocol, Topic topic, MessagePosition position, string part) =>
        Within(_losses)?.LeftOut(protocol, $"{position}", topic.Name, part);

    public void OnIgnored(string name) => Within(_losses)?.Ignored(name);

    public void OnNotice(BusNotice notice) => Within(_losses)?.Notice(notice.Description);

    public void OnUndecryptable(Topic topic) => Within(_losses)?.SavedUndecryptable(topic.Name);

    public void OnUndelivered(Topic topic, MessagePosition position, string recipient, string reason) =>
        Within(_losses)?.Undelivered($"{position}", topic.Name, recipient, reason);

    public void OnOversized(string name, string client) => Within(_losses)?.Oversized(name, client);

    public void OnSessionLost(string client) => Within(_gaps)?.SessionLost(client);

    public void OnSessionAbandoned(string client, string reason) => Within(_expiries)?.SessionAbandoned(client, reason);

    public void OnSessionRevoked(string client) => Within(_gaps)?.SessionRevoked(client);

    public void OnBridgeRefused(string client, string reason)
    {
        Interlocked.Increment(ref _refused);
        Within(_losses)?.BridgeRefused(client, reason);
    }

    public void OnReadFailed(Topic topic, string reason) => Within(_failures)?.ReadFailed(topic.Name, reason);

    public void OnDoneNotReported(string reason) => Within(_failures)?.NotReleased(reason);

    public void OnListFailed(string reason) => Within(_failures)?.ListFailed(reason);

    /// <summary>Logs how many lines were over the rate since the last call.</summary>
    public void ReportOmitted()
    {
        foreach (Lines lines in (Lines[])[_refusals, _losses, _expiries, _gaps, _failures, _waitingDeadLetters])
        {
            if (lines.TakeOmitted() is > 0 and var count)
            {
                Log.Omitted(count, lines.Subject);
            }
        }
    }

    public void Dispose()
    {
        _refusals.Dispose();
        _losses.Dispose();
        _expiries.Dispose();
        _gaps.Dispose();
        _failures.Dispose();
        _waitingDeadLetters.Dispose();
        Meter.Dispose();
    }

    private ILogger? Within(Lines lines) => lines.TryAdd() ? Log : null;

    /// <summary>Each kind of line has a rate of its own, so that one client's errors do not hide a loss.</summary>
    private sealed class Lines(string subject) : IDisposable
    {
        private readonly FixedWindowRateLimiter _rate =
            new(new() { PermitLimit = 60, Window = TimeSpan.FromMinutes(1), AutoReplenishment = false });

        private long _omitted;

        public string Subject => subject;

        public bool TryAdd()
        {
            _rate.TryReplenish();
            bool isWithin = _rate.AttemptAcquire().IsAcquired;
            Interlocked.Add(ref _omitted, isWithin ? 0 : 1);
            return isWithin;
        }

        public long TakeOmitted() => Interlocked.Exchange(ref _omitted, 0);

        public void Dispose() => _rate.Dispose();
    }
}
