using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>What the MQTT and HTTP sides of a gateway share.</summary>
internal sealed class Hub
{
    public Hub(BftClient client, MessageBus bus, GatewayOptions options, Monitoring monitoring, string folder, CancellationToken stopping)
    {
        (Client, Bus, Options, Monitoring, Stopping) = (client, bus, options, monitoring, stopping);
        State = new StateFolder(folder, Gate, monitoring.Log);
        Names = new NameMap(options.Topics, options.Root);
        Feeds = options.AllTopics.Where(topic => client.Cluster.MayRead(topic, client.Identity)).ToDictionary(topic => topic, topic => new TopicFeed(this, topic));
        Writers = options.AllTopics.Where(topic => client.Cluster.MayPublish(topic, client.Identity)).ToDictionary(topic => topic, topic => new TopicWriter(this, topic));
    }

    /// <summary>Guards all feeds, readers and sessions. Nothing waits for the disk or the network while it holds this lock.</summary>
    public Lock Gate { get; } = new();

    public BftClient Client { get; }

    public MessageBus Bus { get; }

    public GatewayOptions Options { get; }

    public Monitoring Monitoring { get; }

    public StateFolder State { get; }

    public NameMap Names { get; }

    /// <summary>The topics that the gateway's key may read.</summary>
    public IReadOnlyDictionary<Topic, TopicFeed> Feeds { get; }

    /// <summary>The topics in which the gateway's key may publish.</summary>
    public IReadOnlyDictionary<Topic, TopicWriter> Writers { get; }

    public SemaphoreSlim CatchUps { get; } = new(Limits.CatchUps);

    public CancellationToken Stopping { get; }

    /// <summary>Returns null if the name or the password is wrong.</summary>
    public async Task<User?> AuthenticateAsync(string? name, byte[]? password, CancellationToken cancellationToken) =>
        Options.Users is { } users ? await users.AuthenticateAsync(name, password, cancellationToken) : User.Anonymous;
}
