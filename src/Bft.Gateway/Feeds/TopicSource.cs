using System.Collections.Concurrent;
using System.Threading.RateLimiting;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Wire.Dialing;

namespace Bft.Gateway;

/// <summary>Reads topics from the witnesses, and shares the few calls that they allow a key. Thread-safe.</summary>
internal sealed class TopicSource : IDisposable
{
    private const int CallsByDefault = 128;

    private readonly BftClient _client;
    private readonly Monitoring _monitoring;
    private readonly TimeProvider _time;
    private readonly ConcurrencyLimiter _searches;
    private readonly ConcurrentDictionary<Topic, bool> _needQuorum = []; // bound: the topics of the options

    public TopicSource(BftClient client, Monitoring monitoring, TimeProvider time)
    {
        _client = client;
        _monitoring = monitoring;
        _time = time;
        CallsForTopics = Math.Max(1, (client.Cluster.Edge.PerKeyMax ?? CallsByDefault) / 4);
        FeedSlots = new CallSlots(CallsForTopics, time);
        CatchUpSlots = new CallSlots(Math.Max(1, CallsForTopics / 2), time);
        monitoring.Gauge("bft_gateway_stalled_orders", () => client.Orders.Stalled.Count, "Ordered topics whose messages wait for their positions.");
        _searches = new(new() { PermitLimit = Math.Max(1, CallsForTopics / 4), QueueLimit = int.MaxValue }); // bound: feeds and users
    }

    /// <summary>The publishers get a quarter of the key's calls at a witness, and so do the feeds.</summary>
    public int CallsForTopics { get; }

    public CallSlots FeedSlots { get; }

    /// <summary>The calls for messages that a feed has passed already.</summary>
    public CallSlots CatchUpSlots { get; }

    /// <summary>G2: reads only such messages of a topic as the next run is sure to find. Call it while loading.</summary>
    public void RequireQuorum(Topic topic) => _needQuorum[topic] = true;

    /// <summary>The caller must have a slot.</summary>
    public IAsyncEnumerable<TopicEvent> FollowAsync(Topic topic, SubscriptionOptions options, CancellationToken cancellationToken) =>
        _client.FollowAsync(topic, options with { RequireQuorum = _needQuorum.ContainsKey(topic) }, cancellationToken);

    /// <summary>Waits for the permit to ask the witnesses where a topic begins or ends.</summary>
    public ValueTask<RateLimitLease> PermitSearchAsync(CancellationToken cancellationToken) => _searches.AcquireAsync(1, cancellationToken);

    /// <summary>Returns what repeats a reading of a topic, and logs its failures. Those include calls that the client gives up.</summary>
    public Retry RetryFor(Topic topic) => new(Backoff.Background, _time)
    {
        When = error => error.IsTransient() || error is OperationCanceledException,
        OnFailed = error => _monitoring.OnReadFailed(topic, error.Message),
    };

    public void Dispose()
    {
        FeedSlots.Dispose();
        CatchUpSlots.Dispose();
        _searches.Dispose();
    }
}
