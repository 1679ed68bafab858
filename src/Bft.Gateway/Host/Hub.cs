using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>What all protocols of a gateway share: its topics, the retained messages, the saved state and the users.</summary>
/// <remarks>Each run has its own. A standby makes a new one whenever it takes over.</remarks>
internal sealed class Hub : IDisposable
{
    public const string NoRoomForState = "The gateway's own topic has no room for more state.";

    private const int CallsByDefault = 128;
    private const int UnusedAfterMs = 10_000;
    private const int UnusedPauses = 6;

    private readonly TaskCompletionSource _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _publishBytes;
    private long _lastNumber;
    private long _usedAtMs;

    public Hub(GatewayProcess process, StateLock stateLock, StateStore state, StateTopic? ownTopic)
    {
        Bus = process.Bus;
        Options = process.Options;
        Monitoring = process.Monitoring;
        Monitoring.OnUsed(); // A new run polls at the full rate at first.
        Access = process.Access;
        StateLock = stateLock;
        State = state;
        OwnTopic = ownTopic;
        Directory = new DirectoryWatch(this);
        Names = new NameMap(Options.Topics, Options.Root);
        CallsForTopics = Math.Max(1, (Client.Cluster.Edge.PerKeyMax ?? CallsByDefault) / 4);
        CatchUps = new CallSlots(Math.Max(1, CallsForTopics / 2));
        Publishers = new PublisherPool(Client, ReceiptRule.ForUsers(process.PublisherOptions), CallsForTopics);
        (Topics, Retained, Writer) = (new TopicSet(this), new RetainedStore(this), new TopicWriter(this, Publishers));
        Readiness = new Readiness(this);
        Holds = new TopicHolds(this);
        Undelivered = new UndeliveredMessages(this);
    }

    public BftClient Client => Bus.Client;

    public MessageBus Bus { get; }

    public GatewayOptions Options { get; }

    public Limits Limits => Options.Limits;

    public TimeProvider Time => Options.Time;

    public Monitoring Monitoring { get; }

    public Readiness Readiness { get; }

    public Access Access { get; }

    public StateLock StateLock { get; }

    /// <summary>Where MQTT and HTTP clients have their state.</summary>
    public StateStore State { get; }

    /// <summary>Null for a gateway that has only public topics, and so no state.</summary>
    public StateTopic? OwnTopic { get; }

    public DirectoryWatch Directory { get; }

    public NameMap Names { get; }

    public TopicSet Topics { get; }

    public RetainedStore Retained { get; }

    public PublisherPool Publishers { get; }

    public TopicWriter Writer { get; }

    public TopicHolds Holds { get; }

    public UndeliveredMessages Undelivered { get; }

    public RecentMessages.Budget RecentBudget { get; } = new();

    /// <summary>The publishers get a quarter of the key's calls at a witness, and so do the feeds.</summary>
    public int CallsForTopics { get; }

    public CallSlots CatchUps { get; }

    public UploadBudget Uploads { get; } = new();

    /// <summary>A connection's share shrinks with the free memory, so that some is always left for the others.</summary>
    public long PublishShare =>
        Math.Clamp((Limits.PublishBytes - Volatile.Read(ref _publishBytes)) / 4, Limits.GuaranteedBytes, Limits.InFlightBytes);

    /// <summary>A large message exceeds any share, so it must wait until the memory of all connections has room.</summary>
    public bool HasRoomForLarge => Volatile.Read(ref _publishBytes) < Limits.PublishBytes;

    /// <summary>Is shown each new message once, under the lock, before its feed moves past it.</summary>
    public Action<TopicFeed, Entry> OnRead { get; set; } = (_, _) => { };

    /// <summary>Is called under the lock when retention has deleted messages that a feed had not read.</summary>
    public Action<Topic> OnGap { get; set; } = _ => { };

    /// <summary>
    /// Is called under the lock with the streams that a purge has left of a topic, and its counter if that is new.
    /// </summary>
    public Action<Cursor, ulong?> OnPurged { get; set; } = (_, _) => { };

    /// <summary>
    /// Is called under the lock when cluster.yaml or the directory may have changed which topics the key can read.
    /// </summary>
    public Action OnTopicsChanged { get; set; } = () => { };

    /// <summary>Is cancelled when clients must leave.</summary>
    public required CancellationToken Stopping { get; init; }

    /// <summary>Is cancelled when their last messages have had their time.</summary>
    public required CancellationToken Stopped { get; init; }

    /// <summary>Fails when a task of <see cref="Run"/> does, which stops the gateway.</summary>
    public Task Failed => _failed.Task;

    public Task Run(Func<Task> work) => Task.Run(
        async () =>
        {
            try
            {
                await work();
            }
            catch (Exception error)
            {
                _failed.TrySetException(error);
            }
        },
        CancellationToken.None);

    /// <summary>Tells whether a key is the gateway's, or was before a rotation.</summary>
    public bool IsOwn(PublicKey key) => Client.IsOwn(key);

    /// <summary>G4: tells whether no newer run has begun to serve, and may wait to find out. Only a standby asks.</summary>
    public ValueTask<bool> IsStillActiveAsync(CancellationToken cancellationToken) =>
        Options.IsStandby ? OwnTopic!.IsStillActiveAsync(cancellationToken) : ValueTask.FromResult(true);

    /// <summary>Tells whether a topic holds this gateway's state or status. No client may use those with its key.</summary>
    public bool IsOwn(Topic topic) => BuiltInTopics.Split(topic.Name) switch
    {
        (BuiltInTopics.Gateway or BuiltInTopics.GatewayStatus, var name) => name == Client.Cluster.NameOf(Client.Identity),
        (BuiltInTopics.Parked, _) => true,
        _ => false,
    };

    /// <summary>Waits between two questions to the witnesses, and several times as long while no client uses the gateway.</summary>
    public async Task PauseBetweenPollsAsync(TimeSpan interval)
    {
        int pauses = 0;
        do
        {
            await Time.PauseAboutAsync(interval, Stopping);
        }
        while (++pauses < UnusedPauses && StateLock.Locked(IsUnused));
    }

    /// <summary>Counts the bytes of all clients that wait for a certificate.</summary>
    public void CountPublishBytes(long change) => Interlocked.Add(ref _publishBytes, change);

    /// <summary>Returns a number that is higher than all before, and than all that were restored.</summary>
    public long NextNumber() => Interlocked.Increment(ref _lastNumber);

    /// <summary>Makes the entry of a saved message.</summary>
    public Entry RestoreEntry(Topic topic, PublicKey publisher, Message message)
    {
        Entry entry = Entry.Restore(topic, publisher, message, Names, Bus);
        if (entry.IsUndecryptable)
        {
            Monitoring.OnUndecryptable(topic);
        }

        return entry;
    }

    /// <summary>Reads a number from a key of the saved state.</summary>
    public long RestoreNumber(string key)
    {
        long number = long.Parse(key, System.Globalization.CultureInfo.InvariantCulture);
        _lastNumber = Math.Max(_lastNumber, number);
        return number;
    }

    public void Dispose()
    {
        Topics.Dispose();
        CatchUps.Dispose();
        Uploads.Dispose();
    }

    private bool IsUnused()
    {
        if (Monitoring.TakeUse())
        {
            _usedAtMs = Time.MonotonicMs;
        }

        return Time.MonotonicMs - _usedAtMs >= UnusedAfterMs;
    }
}
