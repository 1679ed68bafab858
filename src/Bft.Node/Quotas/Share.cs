using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>What a share counts.</summary>
internal enum ShareKind
{
    // D8: the stored bodies.

    /// <summary>All topics of an owner, with its own part of the append-only ones and without the records of orders.</summary>
    Messages,

    /// <summary>The records of an owner's orders (O1).</summary>
    Orders,

    /// <summary>The built-in topic of encryption keys.</summary>
    Keys,

    // U3, M2: the bodies that a consumer still needs.

    /// <summary>One topic.</summary>
    NeededInTopic,

    /// <summary>One sender's messages in one topic or mailbox.</summary>
    NeededOfSender,

    /// <summary>One sender's messages in an owner's ordinary topics.</summary>
    NeededMessages,

    /// <summary>The same for the state of groups and gateways.</summary>
    NeededState,

    /// <summary>The same for the copies of U4.</summary>
    NeededCopies,

    /// <summary>The same for unread mail.</summary>
    NeededMail,

    /// <summary>The same for dead letters.</summary>
    NeededDeadLetters,

    /// <summary>O16: all senders' records in an owner's orders. Each key has a <see cref="NeededOfSender"/> in each order.</summary>
    NeededOrders,

    // A4: the journal's records of append-only topics.

    /// <summary>One sender's messages in an owner's topics.</summary>
    AppendOnly,

    /// <summary>One sender's records in all orders of an owner.</summary>
    AppendOnlyOrders,

    /// <summary>One key's part of those.</summary>
    Orderer,

    /// <summary>That key's part in one order.</summary>
    OrdererInOrder,
}

/// <summary>Names a share.</summary>
/// <param name="Kind">What it counts.</param>
/// <param name="Owner">The organisation whose <c>retainBytes</c> it comes from, if it does.</param>
/// <param name="Sender">The organisation that has published the bytes, if the kind tells senders apart.</param>
/// <param name="Topic">The topic, if the share is within one.</param>
/// <param name="Orderer">The key, if the share is an orderer's.</param>
internal readonly record struct ShareId(
    ShareKind Kind, string? Owner = null, string? Sender = null, Topic? Topic = null, PublicKey Orderer = default);

/// <summary>A row of the <see cref="DiskLedger"/>. The core's thread writes it, and any thread may read its figures.</summary>
internal sealed class Share(ShareId id, long? limitBytes)
{
    private const long NoLimit = long.MinValue;

    private long _limitBytes = limitBytes ?? NoLimit;

    public ShareId Id => id;

    /// <summary>Its size. It is null if there is no limit.</summary>
    public long? LimitBytes
    {
        get => Volatile.Read(ref _limitBytes) is var bytes and not NoLimit ? bytes : null;
        set => Volatile.Write(ref _limitBytes, value ?? NoLimit);
    }

    public long UsedBytes
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The share that this one is a part of. A part may pass its size while the whole has room.</summary>
    public Share? Whole { get; init; }

    /// <summary>A4: what the orderers have used beyond <see cref="ShareSizes.OrderStretch"/> times their parts.</summary>
    public long ExcessBytes { get; set; }

    /// <summary>D8: the streams that may lose ranges for it. Only the core's thread may enumerate them.</summary>
    public IEnumerable<StreamLog> Deletable { get; init; } = [];

    /// <summary>U3: the stream with the most needed bytes.</summary>
    public StreamLog? Largest { get; init; }
}
