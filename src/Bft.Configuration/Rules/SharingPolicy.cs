namespace Bft.Configuration;

/// <summary>The unit in which a witness measures each publisher's share.</summary>
public enum ShareBy
{
    /// <summary>Bytes, plus 4 KiB per batch for the fixed cost of a batch.</summary>
    Bytes,

    /// <summary>Messages, regardless of their size.</summary>
    Messages,
}

/// <summary>
/// How a witness divides its capacity between publishers: the <c>sharing</c> section of cluster.yaml.
/// </summary>
/// <remarks>These settings are not part of the cluster id.</remarks>
public sealed record SharingPolicy
{
    /// <summary>The unit in which shares are measured. The default is bytes.</summary>
    public ShareBy By { get; init; }

    /// <summary>
    /// The most messages per second that the witness accepts from all publishers together. Excess messages wait.
    /// </summary>
    /// <value>At least 1. The default, null, means no limit.</value>
    public long? MessagesPerSecond { get; init; }

    /// <summary>
    /// The most bytes per second that the witness accepts from all publishers together. Each batch counts 4 KiB extra.
    /// </summary>
    /// <value>At least 1. The default, null, means no limit.</value>
    public long? BytesPerSecond { get; init; }
}
