using Bft.Protocol;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>What a publisher does with a new message when it has no room.</summary>
public enum WhenFull
{
    /// <summary>Wait until there is room.</summary>
    Wait,

    /// <summary>Throw <see cref="PublisherFullException"/> at once.</summary>
    Fail,
}

/// <summary>How a publisher compresses its batches, on the wire and on disk.</summary>
public enum BatchCompression
{
    /// <summary>No compression. Every reader can read such batches.</summary>
    None = (int)BodyEncoding.Identity,

    /// <summary>LZ4 in chunks of 16 KiB. A batch that does not shrink by an eighth stays uncompressed.</summary>
    Lz4 = (int)BodyEncoding.Lz4,
}

/// <summary>How a publisher fills and sends its batches.</summary>
/// <remarks>There is no linger time. A batch is sent at once if none is in flight, and fills while one is.</remarks>
public sealed record PublisherOptions
{
    /// <summary>The default options.</summary>
    public static PublisherOptions Default { get; } = new();

    /// <summary>How many batches that are not full may be in flight.</summary>
    /// <remarks>
    /// It matters only when a certificate takes more than 20 ms. Such batches are then spread over that time,
    /// from 20 to 60 ms apart.
    /// </remarks>
    /// <value>From 1 to 256. The default is 4.</value>
    public int PipelineDepth { get; init; } = 4;

    /// <summary>The size at which a batch is full, in bytes. Larger batches cost less for each byte.</summary>
    /// <value>At least 4 KiB. The default is 2 MiB. The cluster's largest batch size caps it.</value>
    public int BatchBytesTarget { get; init; } = 2 * 1024 * 1024;

    /// <summary>Compresses batches on the wire and on disk.</summary>
    /// <value>The default is none, because readers in other languages must implement LZ4.</value>
    public BatchCompression Compression { get; init; } = BatchCompression.None;

    /// <summary>How many full batches may wait to be sent before <see cref="WhenFull"/> applies.</summary>
    /// <value>From 1 to 64. The default is 4.</value>
    public int WaitingBatchesMax { get; init; } = 4;

    /// <summary>What to do with a new message when there is no room.</summary>
    /// <value>The default is to wait.</value>
    public WhenFull WhenFull { get; init; } = WhenFull.Wait;

    /// <summary>
    /// Gives each message a chunk of its own, and keeps a batch's bytes while one of its tickets is referenced, so that
    /// <see cref="PublishTicket.GetReceiptAsync"/> works.
    /// </summary>
    /// <value>The default is false. <see cref="Publisher.PublishAsync"/> can always make a receipt.</value>
    public bool KeepReceipts { get; init; }

    /// <summary>Keeps a batch's bytes for a receipt of all its messages. They share chunks, which is faster and smaller.</summary>
    /// <value>The default is false. <see cref="KeepReceipts"/> takes precedence.</value>
    public bool KeepBatchReceipts { get; init; }

    /// <summary>Gives a message that would get a chunk of its own for its receipt a whole batch of its own.</summary>
    /// <remarks>A receipt names the subjects of all messages in its batch, so set it if you publish for several parties.</remarks>
    /// <value>The default is false, because a batch for each message is much slower.</value>
    public bool OwnBatchPerReceipt { get; init; }

    /// <summary>
    /// The bytes that may wait for one slow witness. Beyond it, certified batches are dropped from its queue, and it
    /// fetches them from its peers.
    /// </summary>
    /// <value>At least 0. The default is 32 MiB.</value>
    public long SendQueueBytesMax { get; init; } = 32L * 1024 * 1024;

    /// <summary>Keeps a journal in the data directory. Without one, a crash loses the messages in flight.</summary>
    /// <value>The default is true.</value>
    public bool KeepJournal { get; init; } = true;

    /// <summary>
    /// Lets a publisher without a journal continue the stream of an earlier one that was disposed. Otherwise each start
    /// begins a new stream, of which a key may have only 65,536.
    /// </summary>
    /// <value>The default is true.</value>
    public bool ReuseStreams { get; init; } = true;

    /// <summary>How long <see cref="Publisher.DisposeAsync"/> waits for messages to be certified.</summary>
    /// <value>From 0 to 1 hour. The default is 5 s.</value>
    public TimeSpan DisposeTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Lets <see cref="Publisher.DisposeAsync"/> drop the messages that are not certified by then, without an exception.
    /// Set it only if the application follows every ticket.
    /// </summary>
    /// <value>The default is false.</value>
    public bool AllowLossOnDispose { get; init; }

    /// <summary>Adds the current activity's W3C trace context to each message, as the headers traceparent and tracestate.</summary>
    /// <value>The default is false, because witnesses and readers can see the headers.</value>
    public bool PropagateTraceContext { get; init; }

    /// <summary>See <see cref="PipelineDepth"/>.</summary>
    internal static TimeSpan BatchSpacing { get; } = TimeSpan.FromMilliseconds(20);

    /// <summary>Returns a sentence that says which option is invalid, or null if all are valid.</summary>
    public string? WhyIllegal() =>
        PipelineDepth is < 1 or > 256 ? "PipelineDepth must be from 1 to 256."
        : BatchBytesTarget < 4 * 1024 ? "BatchBytesTarget must be at least 4 KiB."
        : Compression is not (BatchCompression.None or BatchCompression.Lz4) ? "Compression must be None or Lz4."
        : WaitingBatchesMax is < 1 or > 64 ? "WaitingBatchesMax must be from 1 to 64."
        : SendQueueBytesMax < 0 ? "SendQueueBytesMax must be at least 0."
        : DisposeTimeout < TimeSpan.Zero || DisposeTimeout > TimeSpan.FromHours(1) ? "DisposeTimeout must be from 0 to 1 hour."
        : null;

    internal int BatchBytesOf(ClusterLimits limits) => Math.Min(BatchBytesTarget, limits.BatchBytesMax);
}
