using System.Buffers;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>What a witness does. Numbers are the wire's.</summary>
public enum WitnessState
{
    Unspecified = 0,

    /// <summary>Replays, or waits for its peers' answers (W9); does not ack.</summary>
    Recovering = 1,

    Serving = 2,

    /// <summary>Lost its memory (W9): serves, and acks nothing for two days.</summary>
    NotAcking = 3,

    /// <summary>It answers, but has made no progress for several seconds. Usually its disk does not complete a write.</summary>
    Stalled = 4,

    /// <summary>It copies the cluster's data, and is not a member yet (E4).</summary>
    Following = 5,

    /// <summary>It is a member, and is fetching what the previous committee may have certified (E6).</summary>
    TakingOver = 6,

    /// <summary>It is no longer a member.</summary>
    Left = 7,
}

/// <summary>Another witness, as this one sees it.</summary>
/// <param name="Witness">Which one.</param>
/// <param name="IsConnected">A call to it is open.</param>
/// <param name="LastHeardMs">Since anything came from it; 0 when nothing ever did. Unit: milliseconds.</param>
internal readonly record struct PeerStatus(WitnessIndex Witness, bool IsConnected, ulong LastHeardMs);

/// <summary>A stream that a witness stores.</summary>
/// <param name="Stream">Its id.</param>
/// <param name="Topic">Where it belongs.</param>
/// <param name="Publisher">Whose it is.</param>
/// <param name="Incarnation">Of which run.</param>
/// <param name="Tip">The stored tip; null when nothing is.</param>
/// <param name="Floor">The lowest slot whose body is kept.</param>
public sealed record StreamStatus(StreamId Stream, Topic Topic, PublicKey Publisher, Incarnation Incarnation, Sequence? Tip, Sequence Floor);

/// <summary>What a witness's process has done since it began.</summary>
/// <param name="Signatures">Made.</param>
/// <param name="Verifications">Of signatures, good ones and bad ones.</param>
/// <param name="Flushes">Of files (fdatasync).</param>
/// <param name="PauseMicroseconds">For which garbage collection held all threads.</param>
/// <param name="AllocatedBytes">On the garbage collector's heap, about.</param>
internal readonly record struct WorkCounts(long Signatures, long Verifications, long Flushes, long PauseMicroseconds, long AllocatedBytes);

/// <summary>How busy a witness is. The totals run from the start of its process.</summary>
/// <param name="RecordedMessages">The messages written to the journal.</param>
/// <param name="TimedBatches">The batches whose certification was timed.</param>
/// <param name="CertificationMicroseconds">Their total time from the journal record to the stored certificate.</param>
/// <param name="QueueLength">The frames and inputs that wait in all stages.</param>
/// <param name="BehindBatches">The batches that it knows to be certified and has not stored.</param>
internal readonly record struct LoadCounts(
    long RecordedMessages, long TimedBatches, long CertificationMicroseconds, long QueueLength, long BehindBatches);

/// <summary>About how many bytes a topic takes in a witness's journal.</summary>
internal readonly record struct TopicSize(Topic Topic, long Bytes);

/// <summary>A client's key, and how many connections it has to a witness.</summary>
internal readonly record struct ConnectedClient(PublicKey Key, int Connections);

/// <summary>A witness's health, for operators.</summary>
/// <param name="Witness">Its index.</param>
/// <param name="State">What it does.</param>
/// <param name="Text">For people; cut at <see cref="FrameLimits.TextBytesMax"/> when it is sent.</param>
public sealed record StatusFrame(WitnessIndex Witness, WitnessState State, string Text = "") : IStatusReply
{
    internal const int LargestTopicsMax = 8;
    internal const int SharesMax = 64;
    internal const int StalledOrdersMax = 64;
    internal const int ClientsMax = 1024;

    private const int ReleaseBytesMax = 64;

    /// <summary>Tags, lengths and values of a stream's id, the shortest topic, the key and the incarnation.</summary>
    private const int StreamBytesMin = 2 + Digest.Length + 3 + 2 + PublicKey.Length + 2 + Incarnation.Length;

    internal Run Run { get; init; }

    /// <summary>The last durable group commit.</summary>
    internal Mark Mark { get; init; }

    /// <summary>When the process started. Unit: milliseconds since 1970.</summary>
    public long StartedUnixMs { get; init; }

    public long JournalBytes { get; init; }

    public long EvidenceCount { get; init; }

    /// <summary>Stored records that were found damaged and are not repaired yet.</summary>
    public long DamagedCount { get; init; }

    /// <summary>Stored records that were damaged and came again from a peer, since the start.</summary>
    public long RepairedCount { get; init; }

    /// <summary>What the process has done since it began, for those who measure.</summary>
    internal WorkCounts Work { get; init; }

    /// <summary>Streams stored, listed or not.</summary>
    public long StreamCount { get; init; }

    /// <summary>At most <see cref="FrameLimits.StatusPeersMax"/>.</summary>
    internal IReadOnlyList<PeerStatus> Peers { get; init; } = [];

    /// <summary>Those that the asking key may read or has published. At most <see cref="FrameLimits.StatusStreamsMax"/>.</summary>
    public IReadOnlyList<StreamStatus> Streams { get; init; } = [];

    /// <summary>The key may see more streams than are listed.</summary>
    public bool IsStreamsTruncated { get; init; }

    /// <summary>The last reload of cluster.yaml failed, so the witness still applies the previous one.</summary>
    public bool HasReloadFailed { get; init; }

    /// <summary>How busy the witness is.</summary>
    internal LoadCounts Load { get; init; }

    /// <summary>The newest epoch that the witness knows.</summary>
    public Epoch Epoch { get; init; }

    /// <summary>Whether the witness takes no new messages because its disk is full. It still serves readers.</summary>
    public bool IsDiskFull { get; init; }

    /// <summary>What publishers can still fill of the disk.</summary>
    internal long RoomBytes { get; init; }

    internal IReadOnlyList<TopicSize> LargestTopics { get; init; } = [];

    /// <summary>The fullest of the shares that the asking key may know of.</summary>
    internal IReadOnlyList<ShareUse> Shares { get; init; } = [];

    /// <summary>The longest stalls in the topics that the asking key may list or use.</summary>
    internal IReadOnlyList<StalledOrder> StalledOrders { get; init; } = [];

    /// <summary>The release that the witness says it runs. It is empty for 0.4.0.</summary>
    internal string Release { get; init; } = "";

    /// <summary>The witness's clock when it answered, or 0 for 0.4.0. Unit: milliseconds since 1970.</summary>
    internal long TimeUnixMs { get; init; }

    /// <summary>The connected clients that the asking key may know of. A brief status has none.</summary>
    internal IReadOnlyList<ConnectedClient> Clients { get; init; } = [];

    FrameKind IFrame.Kind => FrameKind.Status;

    void IFrame.Write(ref FieldWriter writer) => writer.Fields(new V1.Status
    {
        State = (V1.WitnessState)State,
        Text = Text.ToField(),
        Witness = (uint)Witness.Value,
        Run = Run.Value,
        Mark = Mark.Value,
        StartedUnixMs = StartedUnixMs,
        JournalBytes = (ulong)JournalBytes,
        EvidenceCount = (ulong)EvidenceCount,
        StreamCount = (ulong)StreamCount,
        Peers = { Peers.Select(ToMessage) },
        Streams = { Streams.Select(ToMessage) },
        StreamsTruncated = IsStreamsTruncated,
        DamagedCount = (ulong)DamagedCount,
        RepairedCount = (ulong)RepairedCount,
        Signatures = (ulong)Work.Signatures,
        Verifications = (ulong)Work.Verifications,
        Flushes = (ulong)Work.Flushes,
        PauseMicroseconds = (ulong)Work.PauseMicroseconds,
        AllocatedBytes = (ulong)Work.AllocatedBytes,
        ReloadFailed = HasReloadFailed,
        RecordedMessages = (ulong)Load.RecordedMessages,
        TimedBatches = (ulong)Load.TimedBatches,
        CertificationMicroseconds = (ulong)Load.CertificationMicroseconds,
        QueueLength = (ulong)Load.QueueLength,
        BehindBatches = (ulong)Load.BehindBatches,
        Epoch = Epoch.Value,
        DiskFull = IsDiskFull,
        RoomBytes = (ulong)RoomBytes,
        LargestTopics = { LargestTopics.Select(size => new V1.TopicSize { Topic = size.Topic.Name, Bytes = (ulong)size.Bytes }) },
        Shares = { Shares.Select(use => use.ToMessage()) },
        StalledOrders = { StalledOrders.Select(order => order.ToMessage()) },
        Release = Release,
        TimeUnixMs = TimeUnixMs,
        Clients = { Clients.Select(client => new V1.ConnectedClient { Key = client.Key.ToField(), Connections = (uint)client.Connections }) },
    });

    internal static StatusFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        ReadOnlySequence<byte> text = default, release = default;
        int state = 0, witness = 0, epoch = 0;
        ulong run = 0, mark = 0, started = 0, journal = 0, evidence = 0, streamCount = 0, damaged = 0, repaired = 0, signatures = 0, verifications = 0, flushes = 0, pause = 0, allocated = 0;
        bool truncated = false, reloadFailed = false, diskFull = false;
        long recorded = 0, timed = 0, certifying = 0, queued = 0, behind = 0, room = 0, time = 0;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Number(1, ref state) || reader.Bytes(2, ref text) || reader.Number(3, ref witness) || reader.Number(4, ref run)
                || reader.Number(5, ref mark) || reader.Number(6, ref started) || reader.Number(7, ref journal) || reader.Number(8, ref evidence)
                || reader.Number(9, ref streamCount) || reader.Flag(12, ref truncated)
                || reader.Number(20, ref damaged) || reader.Number(21, ref repaired)
                || reader.Number(22, ref signatures) || reader.Number(23, ref verifications) || reader.Number(24, ref flushes) || reader.Number(25, ref pause)
                || reader.Number(26, ref allocated) || reader.Flag(27, ref reloadFailed)
                || reader.Number(28, ref recorded) || reader.Number(29, ref timed) || reader.Number(30, ref certifying)
                || reader.Number(31, ref queued) || reader.Number(32, ref behind) || reader.Number(33, ref epoch)
                || reader.Flag(34, ref diskFull) || reader.Number(35, ref room) || reader.Bytes(39, ref release)
                || reader.Number(40, ref time);
        }

        return reader.IsWhole
            && text.TryText(out string words)
            && release.Length <= ReleaseBytesMax && release.TryText(out string releaseName)
            && FieldValues.TryWitness(witness, out WitnessIndex index)
            && Math.Max(Math.Max(started, journal), Math.Max(Math.Max(evidence, streamCount), Math.Max(damaged, repaired))) <= long.MaxValue
            && Math.Max(Math.Max(signatures, verifications), Math.Max(flushes, Math.Max(pause, allocated))) <= long.MaxValue
            && bytes.TryList(10, FrameLimits.StatusPeersMax, 0, TryPeer, out PeerStatus[] peers)
            && bytes.TryList(11, FrameLimits.StatusStreamsMax, StreamBytesMin, TryStream, out StreamStatus[] streams)
            && bytes.TryList(36, LargestTopicsMax, 0, TrySize, out TopicSize[] largest)
            && bytes.TryList(37, SharesMax, 0, ShareUse.TryRead, out ShareUse[] shares)
            && bytes.TryList(38, StalledOrdersMax, 0, StalledOrder.TryRead, out StalledOrder[] stalled)
            && bytes.TryList(41, ClientsMax, 2 + PublicKey.Length, TryClient, out ConnectedClient[] clients)
            ? new StatusFrame(index, (WitnessState)state, words)
            {
                Run = new Run(run),
                Mark = new Mark(mark),
                StartedUnixMs = (long)started,
                JournalBytes = (long)journal,
                EvidenceCount = (long)evidence,
                StreamCount = (long)streamCount,
                DamagedCount = (long)damaged,
                RepairedCount = (long)repaired,
                Work = new WorkCounts((long)signatures, (long)verifications, (long)flushes, (long)pause, (long)allocated),
                Peers = peers,
                Streams = streams,
                IsStreamsTruncated = truncated,
                HasReloadFailed = reloadFailed,
                Load = new LoadCounts(recorded, timed, certifying, queued, behind),
                Epoch = new Epoch((uint)epoch),
                IsDiskFull = diskFull,
                RoomBytes = room,
                LargestTopics = largest,
                Shares = shares,
                StalledOrders = stalled,
                Release = releaseName,
                TimeUnixMs = time,
                Clients = clients,
            }
            : null;
    }

    private static V1.PeerStatus ToMessage(PeerStatus peer) =>
        new() { Witness = (uint)peer.Witness.Value, Connected = peer.IsConnected, LastHeardMs = peer.LastHeardMs };

    private static V1.StreamStatus ToMessage(StreamStatus stream)
    {
        V1.StreamStatus message = new()
        {
            Stream = stream.Stream.Digest.ToField(),
            Topic = stream.Topic.Name,
            Publisher = stream.Publisher.ToField(),
            Incarnation = stream.Incarnation.ToField(),
            Floor = stream.Floor.Value,
        };
        if (stream.Tip is { } tip)
        {
            message.Tip = tip.Value;
        }

        return message;
    }

    private static bool TrySize(in ReadOnlySequence<byte> bytes, out TopicSize size)
    {
        bool read = TopicFigure.TryRead(bytes, out Topic name, out long length);
        size = new TopicSize(name, length);
        return read;
    }

    private static bool TryClient(in ReadOnlySequence<byte> bytes, out ConnectedClient client)
    {
        ReadOnlySequence<byte> key = default;
        int connections = 0;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref key) || reader.Number(2, ref connections);
        }

        bool read = reader.IsWhole & key.TryKey(out PublicKey owner);
        client = new ConnectedClient(owner, connections);
        return read;
    }

    private static bool TryPeer(in ReadOnlySequence<byte> bytes, out PeerStatus peer)
    {
        int witness = 0;
        bool connected = false;
        ulong lastHeard = 0;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Number(1, ref witness) || reader.Flag(2, ref connected) || reader.Number(3, ref lastHeard);
        }

        bool read = reader.IsWhole & FieldValues.TryWitness(witness, out WitnessIndex index);
        peer = new PeerStatus(index, connected, lastHeard);
        return read;
    }

    private static bool TryStream(in ReadOnlySequence<byte> bytes, out StreamStatus stream)
    {
        ReadOnlySequence<byte> id = default, topic = default, publisher = default, incarnation = default;
        ulong? tip = null;
        ulong floor = 0;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref id) || reader.Bytes(2, ref topic) || reader.Bytes(3, ref publisher) || reader.Bytes(4, ref incarnation)
                || reader.Number(5, ref tip) || reader.Number(6, ref floor);
        }

        bool read = reader.IsWhole & id.TryStream(out StreamId streamId) & topic.TryTopic(out Topic name) & publisher.TryKey(out PublicKey key)
            & incarnation.TryIncarnation(out Incarnation number) & FieldValues.TrySequence(tip, out Sequence? tipAt) & Sequence.TryCreate(floor, out Sequence floorAt);
        stream = read ? new StreamStatus(streamId, name, key, number, tipAt, floorAt) : null!;
        return read;
    }
}
