namespace Bft.Client;

/// <summary>What a message needs so that a receipt can be made of it.</summary>
internal enum ReceiptNeed
{
    None,

    /// <summary>The batch's bytes are kept, for a receipt of all its messages.</summary>
    KeptBatch,

    /// <summary>No other message is in its chunk.</summary>
    OwnChunk,

    /// <summary>No other message is in its batch, whose table would name that one's subject.</summary>
    OwnBatch,
}

/// <summary>How a message is handed to a publisher.</summary>
/// <param name="Receipt">What its receipt needs.</param>
/// <param name="IsAwaited">Whether the call waits for the certificate, and so tells its caller of a failure.</param>
internal readonly record struct Sending(ReceiptNeed Receipt, bool IsAwaited = false);
