using System.Threading.RateLimiting;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>What all protocols of a gateway share: the feeds and writers of its topics, the saved state and the users.</summary>
/// <remarks>
/// The gateway's threading rule: a type that several tasks use is marked as thread-safe, and keeps its lock private. Any other
/// object has one owner, which is a single task or such a type. Locks are taken from the outside in: a protocol's, then a
/// feed's, then the state folder's. Code under a lock never waits for the disk or the network, and only signals outwards.
/// </remarks>
internal sealed class Hub
{
    private readonly Dictionary<Topic, TopicFeed> _feeds;
    private readonly Dictionary<Topic, TopicWriter> _writers;
    private long _publishBytes;

    public Hub(MessageBus bus, PublisherPool publishers, GatewayOptions options, Monitoring monitoring, string folder, CancellationToken stopping)
    {
        (Bus, Options, Monitoring, Stopping) = (bus, options, monitoring, stopping);
        State = new StateFolder(folder, monitoring.Log);
        Names = new NameMap(options.Topics, options.Root);
        _feeds = options.AllTopics.Where(topic => Client.Cluster.MayRead(topic, Client.Identity))
            .ToDictionary(topic => topic, topic => new TopicFeed(this, topic));
        _writers = options.AllTopics.Where(topic => Client.Cluster.MayPublish(topic, Client.Identity))
            .ToDictionary(topic => topic, topic => new TopicWriter(this, publishers, topic));
        TopicFeed.Load(this);
    }

    public BftClient Client => Bus.Client;

    public MessageBus Bus { get; }

    public GatewayOptions Options { get; }

    public Monitoring Monitoring { get; }

    public StateFolder State { get; }

    public NameMap Names { get; }

    public IReadOnlyCollection<TopicFeed> Feeds => _feeds.Values;

    public IEnumerable<Topic> WrittenTopics => _writers.Keys;

    /// <summary>Is shown each new message of each feed once. Set it before the feeds run.</summary>
    public Action<Entry> OnRead { get; set; } = _ => { };

    public ConcurrencyLimiter CatchUps { get; } = new(new() { PermitLimit = Limits.CatchUps, QueueLimit = int.MaxValue }); // bound: the readers

    public CancellationToken Stopping { get; }

    /// <summary>Returns null if the gateway does not serve the topic, or its key may not read it.</summary>
    public TopicFeed? FeedOf(Topic topic) => _feeds.GetValueOrDefault(topic);

    /// <summary>Returns null if the gateway does not serve the topic, or its key may not publish in it.</summary>
    public TopicWriter? WriterOf(Topic topic) => _writers.GetValueOrDefault(topic);

    /// <summary>Counts the bytes of all clients that wait for a certificate, and returns their sum.</summary>
    public long CountPublishBytes(long change) => Interlocked.Add(ref _publishBytes, change);

    /// <summary>Returns null if the name or the password is wrong.</summary>
    public async Task<User?> AuthenticateAsync(string? name, byte[]? password, CancellationToken cancellationToken) =>
        Options.Users is { } users ? await users.AuthenticateAsync(name, password, cancellationToken) : User.Anonymous;
}
