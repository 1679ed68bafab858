using Bft.Configuration;

namespace Bft.Node;

/// <summary>Limits on the connections, calls and memory that clients and peers can use on a witness.</summary>
/// <remarks>
/// A session is a call on which the caller has proven its key. An identity is such a key. A stranger, in the names
/// below, is a connection without a session.
/// </remarks>
internal sealed record EdgeLimits
{
    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;

    /// <summary>The default limits.</summary>
    public static EdgeLimits Default { get; } = new();

    /// <summary>
    /// Returns these limits with the <c>edge</c> section of cluster.yaml applied. If that section changes
    /// <see cref="ConnectionsMax"/>, the overall and per-address limits on connections and calls scale with it.
    /// </summary>
    public EdgeLimits With(EdgePolicy policy)
    {
        ArgumentNullException.ThrowIfNull(policy);
        EdgeLimits scaled = policy.ConnectionsMax is not { } connections ? this : this with
        {
            ConnectionsMax = connections,
            ConnectionsPerAddressMax = ShareOf(ConnectionsPerAddressMax),
            StrangersMax = ShareOf(StrangersMax),
            CallsMax = ShareOf(CallsMax),
            PendingCallsMax = ShareOf(PendingCallsMax),
            PendingCallsPerAddressMax = ShareOf(PendingCallsPerAddressMax),
        };
        return scaled with
        {
            ConnectionsPerAddressMax = policy.ConnectionsPerAddressMax ?? scaled.ConnectionsPerAddressMax,
            StrangersMax = policy.StrangersMax ?? scaled.StrangersMax,
            ConnectionsPerIdentityMax = policy.PerKeyMax ?? scaled.ConnectionsPerIdentityMax,
            SessionsPerIdentityMax = policy.PerKeyMax ?? scaled.SessionsPerIdentityMax,
            SessionsAssured = policy.PerKeyMax ?? scaled.SessionsAssured,
            UnreadBytesMax = policy.UnreadBytesMax ?? scaled.UnreadBytesMax,
        };

        int ShareOf(int usual) => (int)((long)usual * connections / ConnectionsMax);
    }

    /// <summary>How long empty frames may come at the highest rate before it counts. Unit: seconds.</summary>
    internal const int FrameBurstSeconds = 5;

    /// <summary>The maximum number of authenticated connections.</summary>
    /// <value>The default is 512.</value>
    public int ConnectionsMax { get; init; } = EdgePolicy.ConnectionsByDefault;

    /// <summary>
    /// The maximum number of connections from one IPv4 address or one IPv6 /64 network. A client that both publishes
    /// and subscribes uses two.
    /// </summary>
    /// <value>The default is 480.</value>
    public int ConnectionsPerAddressMax { get; init; } = 480;

    /// <summary>The maximum number of connections that one key may have.</summary>
    /// <value>The default is 448, so that three witnesses have room for over a thousand workers.</value>
    public int ConnectionsPerIdentityMax { get; init; } = 448;

    /// <summary>
    /// The maximum number of connections without a session, in addition to <see cref="ConnectionsMax"/>. At the limit,
    /// a new connection replaces the oldest one from the address that has the most.
    /// </summary>
    /// <value>The default is 128.</value>
    public int StrangersMax { get; init; } = 128;

    /// <summary>
    /// How long a connection that is opening its first session is not replaced by a newer one from its own address. It
    /// is set only where the host allows so few strangers that many clients would keep interrupting each other's handshakes.
    /// </summary>
    internal TimeSpan OpeningGrace { get; init; }

    /// <summary>The most accepted sockets. The extra eighth covers connections that are closing.</summary>
    internal int SocketsMax => ConnectionsMax + StrangersMax + Math.Max(1, ConnectionsMax / 8);

    /// <summary>The most bytes of all frames that wait for admission. A witness derives it from its heap's limit.</summary>
    internal long WaitingBytesMax { get; init; } = long.MaxValue;

    /// <summary>D8: what several organisations share. A witness derives it from its heap's limit.</summary>
    internal SharedMemory Shared { get; init; } = new(long.MaxValue);

    internal int SharedCallsMax => Math.Min(CallsMax, Shared.Calls);

    /// <summary>
    /// How long a connection may stay open without a session. A caller that only watches the health service must
    /// reconnect after this time.
    /// </summary>
    /// <value>The default is 2 minutes.</value>
    public TimeSpan UnauthenticatedTimeout { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>The maximum number of request bytes that a connection may send before it authenticates.</summary>
    /// <value>The default is 64 KiB.</value>
    public int UnauthenticatedBytesMax { get; init; } = 64 * KiB;

    /// <summary>The maximum number of open calls on all connections together.</summary>
    /// <value>The default is 4,096.</value>
    public int CallsMax { get; init; } = 4096;

    /// <summary>The maximum number of open calls on one connection.</summary>
    /// <value>The default is 64.</value>
    public int CallsPerConnectionMax { get; init; } = 64;

    /// <summary>The maximum number of unauthenticated calls on all connections together.</summary>
    /// <value>The default is 512.</value>
    public int PendingCallsMax { get; init; } = 512;

    /// <summary>The maximum number of unauthenticated calls from one address.</summary>
    /// <value>The default is 256.</value>
    public int PendingCallsPerAddressMax { get; init; } = 256;

    /// <summary>The maximum number of unauthenticated calls on one connection.</summary>
    /// <value>The default is 32.</value>
    public int PendingCallsPerConnectionMax { get; init; } = 32;

    /// <summary>
    /// The maximum number of sessions that one key may have open. Each publisher and each subscription needs its own.
    /// Beyond 128, a key gets another only while at most half of <see cref="CallsMax"/> are open.
    /// </summary>
    /// <value>The default is 2,048.</value>
    public int SessionsPerIdentityMax { get; init; } = 2048;

    /// <summary>The sessions that a key gets however many others are open. A few keys must not take all calls.</summary>
    internal int SessionsAssured { get; init; } = 128;

    /// <summary>
    /// The maximum rate of HTTP/2 control frames and nearly empty DATA frames on an authenticated connection. A burst
    /// may use five seconds' worth at once. Up to four such frames for each DATA frame that the witness sends are free.
    /// </summary>
    /// <value>The default is 5,000 per second.</value>
    public int FramesPerSecond { get; init; } = 5000;

    /// <summary>The equivalent of <see cref="FramesPerSecond"/> for a connection that has not authenticated.</summary>
    /// <value>The default is 200 per second.</value>
    public int UnauthenticatedFramesPerSecond { get; init; } = 200;

    /// <summary>
    /// The maximum number of request bytes, on all connections together, that have arrived but have not been read yet.
    /// Above it, the witness closes one connection of the key that has the most.
    /// </summary>
    /// <value>The default is 192 MiB.</value>
    public long UnreadBytesMax { get; init; } = 192 * MiB;

    /// <summary>
    /// The timeout for receiving one message. It grows by one second for every 16 KiB received. After authentication,
    /// it also does not expire while each such period brings another 16 KiB of the message.
    /// </summary>
    /// <value>The default is 30 seconds.</value>
    public TimeSpan MessageTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The offence score at which a key or address is banned. Each protocol violation adds between 0.25 and 10,
    /// depending on how serious it is.
    /// </summary>
    /// <value>The default is 100.</value>
    public double OffencesMax { get; init; } = 100;

    /// <summary>The time in which an offence score falls by half.</summary>
    /// <value>The default is 1 minute.</value>
    public TimeSpan OffenceHalfLife { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>The length of the first ban. Each further ban is twice as long as the previous one.</summary>
    /// <value>The default is 1 second.</value>
    public TimeSpan BanMin { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The maximum length of a ban.</summary>
    /// <value>The default is 10 minutes.</value>
    public TimeSpan BanMax { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>Each time this period passes without a ban, the length of the next ban is halved.</summary>
    /// <value>The default is 5 minutes.</value>
    public TimeSpan BanForgivenAfter { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// The maximum number of addresses, and separately of keys, whose offence scores are kept. Each takes about 200
    /// bytes.
    /// </summary>
    /// <value>The default is 4,096.</value>
    public int BanEntriesMax { get; init; } = 4096;

    /// <summary>
    /// The number of new connections per second that a banned address may still open, because a correct client may
    /// share that address.
    /// </summary>
    /// <value>The default is 10.</value>
    public int BannedEntriesPerSecond { get; init; } = 10;

    /// <summary>The HTTP/2 flow-control window that a call starts with, in bytes. It widens for a distant, fast caller.</summary>
    /// <value>The default is 1 MiB.</value>
    public int StreamWindowBytes { get; init; } = 1 * MiB;

    /// <summary>The widest window of a call. Six such calls together stay within <see cref="UnreadBytesMax"/>.</summary>
    internal int StreamWindowBytesMax => (int)Math.Max(StreamWindowBytes, Math.Min(32 * MiB, UnreadBytesMax / 6));

    /// <summary>The same for a connection: as much as its calls may have together, so that those that are full, of other publishers perhaps, stop no other. <see cref="UnreadBytesMax"/> is what bounds memory. Unit: bytes.</summary>
    internal int ConnectionWindowBytes => checked((CallsPerConnectionMax * StreamWindowBytes) + (4 * StreamWindowBytesMax));

    /// <summary>The number of bytes that the witness reads ahead from a socket, before TLS decryption.</summary>
    /// <value>The default is 256 KiB.</value>
    public int TransportBufferBytes { get; init; } = 256 * KiB;

    /// <summary>The number of response bytes that the witness buffers for one call.</summary>
    /// <value>The default is 512 KiB.</value>
    public int ResponseBufferBytes { get; init; } = 512 * KiB;

    /// <summary>
    /// The time within which a caller must authenticate. On a connection that has authenticated before, it lasts up to
    /// six times as long while other calls are moving data.
    /// </summary>
    /// <value>The default is 10 seconds.</value>
    public TimeSpan HelloTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The number of published bytes that may be in progress, from verification until the flush, while several
    /// publishers are active. Further batches wait in the fair queue. Each batch counts an extra 4 KiB. The value is for
    /// two cores and grows with more, and one batch for each core is always admitted.
    /// A larger value makes publisher weights less effective. A smaller one makes commits smaller, and each commit
    /// costs a signature and acknowledgements to all peers.
    /// </summary>
    /// <value>The default is 512 KiB.</value>
    public int AdmittedBytesShared { get; init; } = 512 * KiB;

    /// <summary>The batches that are admitted however large they are. A witness derives it from its cores and its heap.</summary>
    internal int AdmittedBatches { get; init; } = AdmissionBound.BatchesMin;

    /// <summary>The equivalent of <see cref="AdmittedBytesShared"/> while only one publisher is active.</summary>
    /// <value>The default is 8 MiB.</value>
    public int AdmittedBytesAlone { get; init; } = 8 * MiB;

    /// <summary>The maximum number of verified bytes from all peers that wait to be processed or flushed.</summary>
    /// <value>The default is 48 MiB.</value>
    public int InputBytesMax { get; init; } = 48 * MiB;

    /// <summary>
    /// The part of <see cref="InputBytesMax"/> that one call may use, so that one peer cannot take it all.
    /// </summary>
    /// <value>The default is 16 MiB.</value>
    public int InputBytesPerCallMax { get; init; } = 16 * MiB;

    /// <summary>
    /// The maximum number of bytes that wait to be sent on one call to a peer or publisher. Above it, the call ends,
    /// and whatever is still needed is sent again on the next call.
    /// </summary>
    /// <value>The default is 8 MiB.</value>
    public int OutboxBytesMax { get; init; } = 8 * MiB;

    /// <summary>The equivalent of <see cref="OutboxBytesMax"/> for all publish calls of one key together.</summary>
    /// <value>The default is 16 MiB.</value>
    public int OutboxBytesPerIdentityMax { get; init; } = 16 * MiB;

    /// <summary>
    /// The maximum number of response bytes that wait for one key to read them. Each waiting call also counts a full
    /// response buffer. Above the limit, the witness ends the call that has waited longest.
    /// </summary>
    /// <value>
    /// The default is 128 MiB, enough for about fifty subscriptions that read batches of the maximum size.
    /// </value>
    public long UnsentBytesPerIdentityMax { get; init; } = 128 * MiB;

    /// <summary>
    /// The equivalent of <see cref="UnsentBytesPerIdentityMax"/> for all keys together. Only calls that have waited for
    /// at least a second count.
    /// </summary>
    /// <value>The default is 192 MiB.</value>
    public long UnsentBytesMax { get; init; } = 192 * MiB;

    /// <summary>
    /// How long a subscriber may read nothing before the witness ends its call. The subscriber then resumes from its
    /// cursor.
    /// </summary>
    /// <value>The default is 60 seconds.</value>
    public TimeSpan SlowConsumerTimeout { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>The interval between heartbeats on an idle call.</summary>
    /// <value>The default is 1 second.</value>
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The same on a publisher's call: nobody there draws a conclusion from silence, and a beat a second for each of a thousand publishers is work for nothing. <value>Ten times <see cref="HeartbeatInterval"/>.</value></summary>
    internal TimeSpan PublisherHeartbeatInterval => 10 * HeartbeatInterval;

    /// <summary>The maximum duration of a graceful stop.</summary>
    /// <value>The default is 5 seconds.</value>
    public TimeSpan StopTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The size of one journal segment file, in bytes.</summary>
    /// <value>The default is 64 MiB.</value>
    public long JournalSegmentBytes { get; init; } = 64 * MiB;
}
