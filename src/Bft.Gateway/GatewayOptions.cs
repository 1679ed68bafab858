using System.Net;
using System.Security.Cryptography.X509Certificates;
using Bft.Client;
using Bft.Node;
using Bft.Protocol.Model;
using Bft.Storage;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>An AMQP virtual host, and the topic that holds its messages.</summary>
/// <param name="Name">The name that clients ask for.</param>
/// <param name="Topic">The topic.</param>
/// <param name="IsShared">Whether other gateways have queues in it, so that no message is returned as unroutable.</param>
internal sealed record VirtualHostOptions(string Name, Topic Topic, bool IsShared = false);

/// <summary>The settings of a gateway.</summary>
internal sealed record GatewayOptions
{
    /// <summary>A journal would publish a crashed run's last messages whenever its disk is used again, perhaps days later.</summary>
    public static PublisherOptions Publishing { get; } =
        new() { DisposeTimeout = TimeSpan.FromSeconds(2), KeepJournal = false, AllowLossOnDispose = true };

    public IPEndPoint? Mqtt { get; init; }

    public IPEndPoint? Http { get; init; }

    public IPEndPoint? Amqp { get; init; }

    /// <summary>Protocols beside those that <see cref="Protocols"/> lists.</summary>
    public IReadOnlyList<ProtocolEntry> OtherProtocols { get; init; } = [];

    /// <summary>Their topics must be among <see cref="NamedTopics"/>.</summary>
    public IReadOnlyList<VirtualHostOptions> VirtualHosts { get; init; } = [];

    /// <summary>Whether the process waits while another with its key is active.</summary>
    public bool IsStandby { get; init; }

    /// <summary>Whether a state file that is not moved yet replaces the sessions that the gateway's topic holds.</summary>
    public bool ReplacesState { get; init; }

    /// <summary>The topics whose names are the first levels of MQTT names. One that ends in * is a pattern.</summary>
    public required IReadOnlyList<Topic> Topics { get; init; }

    /// <summary>The topic that takes all other MQTT names as subjects.</summary>
    public Topic? Root { get; init; }

    /// <summary>The topics whose proofs anybody may read.</summary>
    public IReadOnlyList<Topic> PublicTopics { get; init; } = [];

    /// <summary>Such a gateway signs nothing for its clients, so it needs neither users nor TLS.</summary>
    public bool IsOnlyPublic => PublicTopics.Count > 0 && !AllTopics.Any() && Mqtt is null;

    /// <summary>Null lets the programs of root and of the gateway's own user do all that its key may do.</summary>
    public UserFile? Users { get; init; }

    /// <summary>Whether a gateway without <see cref="Users"/> serves every user of this machine.</summary>
    public bool AllowsAnyLocalUser { get; init; }

    /// <summary>Whether queues may use a topic whose retention deletes messages that still wait.</summary>
    public bool AllowsRetentionLoss { get; init; }

    /// <summary>Whether a message that cannot be passed on counts as done, including those that earlier runs have kept.</summary>
    public bool DiscardsUndelivered { get; init; }

    /// <summary>Whether the start gives up what MQTT sessions hold of topics that are not served, and is not refused.</summary>
    public bool DiscardsUnserved { get; init; }

    /// <summary>The longest time for which an MQTT session outlives its connection. The largest value means for ever.</summary>
    public uint SessionExpirySeconds { get; init; } = uint.MaxValue;

    /// <summary>The TLS certificate of all listeners with its key, followed by its chain. Null means no TLS.</summary>
    public X509Certificate2Collection? Certificates { get; init; }

    /// <summary>Where a reload finds the users.</summary>
    public string? UsersPath { get; init; }

    /// <summary>Where a reload finds the certificate and its key.</summary>
    public (string Certificate, string Key)? CertificatePaths { get; init; }

    /// <summary>Watches those files. It must have been made before they were read.</summary>
    public FileWatch? Secrets { get; init; }

    /// <summary>Watches the gateway's own key from before it was read. If null, the watch begins after the start.</summary>
    public FileWatch? KeyWatch { get; init; }

    public ReloadRequest Reload { get; init; } = new();

    public Limits Limits { get; init; } = new();

    /// <summary>Publishers, subscriptions and queues that are unused for this long give up their calls at the witnesses.</summary>
    public TimeSpan IdleTime { get; init; } = TimeSpan.FromMinutes(1);

    public TimeProvider Time { get; init; } = TimeProvider.System;

    public IReadOnlyList<string> AllowedOrigins { get; init; } = [];

    /// <summary>Whether MQTT 5 clients get the verified publisher as a user property.</summary>
    public bool HasPublisherProperty { get; init; } = true;

    /// <summary>Whether AMQP clients get the verified publisher and the position in an order as headers.</summary>
    public bool HasPublisherHeader { get; init; } = true;

    /// <summary>Whether the operator has allowed addresses other than loopback without TLS.</summary>
    public bool AllowsPlaintext { get; init; }

    public IPEndPoint? Metrics { get; init; }

    public Uri? Collector { get; init; }

    public required TextWriter Log { get; init; }

    /// <summary>Is given the log as soon as it is open.</summary>
    public Action<ILogger>? OnLogOpened { get; init; }

    public LogFormat LogFormat { get; init; }

    public LogLevel LogLevel { get; init; } = LogLevel.Information;

    public IEnumerable<Topic> AllTopics => Root is { } root ? [.. Topics, root] : Topics;

    public IEnumerable<Topic> Patterns => Topics.Where(NameMap.IsPattern);

    public IEnumerable<Topic> NamedTopics => AllTopics.Except(Patterns);

    /// <summary>Returns a sentence that says why a gateway must not start with these settings, or null.</summary>
    public string? WhyIllegal() =>
        Amqp is not null && VirtualHosts.Count == 0 ? "AMQP needs a topic for its virtual host. Add one, as in --vhost /=jobs."
        : VirtualHosts.DistinctBy(host => host.Name, StringComparer.Ordinal).Count() != VirtualHosts.Count
            ? "a name appears twice in --vhost."
        : VirtualHosts.DistinctBy(host => host.Topic).Count() != VirtualHosts.Count ? "each --vhost needs a topic of its own."
        : PublicTopics.Count > 0 && Http is null ? "--public needs --http."
        : PublicTopics.Any(NameMap.IsPattern) ? "--public takes the name of one topic, and no pattern."
        : IsOnlyPublic && IsStandby ? "a gateway with only --public topics has no state. Run several without --standby."
        : IsOnlyPublic ? null
        : !AllTopics.Any() ? "the gateway needs a topic. Add --topic NAME or --root NAME."
        : AllTopics.Count() > Limits.Topics ? $"that is more than {Limits.Topics} topics. Raise --limit topics."
        : AllTopics.Distinct().Count() != AllTopics.Count() ? "a topic is named twice in --topic and --root."
        : Mqtt is not null && AllTopics.Any(topic => !NameMap.IsName(topic.Name)) ? "MQTT cannot name a topic that contains + or #."
        : AllowsAnyLocalUser && Users is not null ? "use only one of --allow-any-local-user and --users."
        : AllowsPlaintext && Certificates is not null ? "use only one of --no-tls and --tls-cert."
        : (Users is null || (Certificates is null && !AllowsPlaintext))
            && Protocols.Of(this).Select(protocol => protocol.Address)
                .FirstOrDefault(at => at is not null && !IPAddress.IsLoopback(at.Address)) is { } open
            ? $"{open} is not a loopback address, and every client would act with the gateway's key. "
                + (AllowsPlaintext ? "Add --users."
                    : "Add --tls-cert, --tls-key and --users. In a private network, --no-tls can replace the first two.")
        : null;
}
