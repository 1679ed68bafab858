using Bft.Crypto;

namespace Bft.Protocol.Model;

/// <summary>
/// Identifies a stream: the ordered batches of one publisher in one topic, much like a Kafka partition.
/// </summary>
/// <remarks>
/// The id is a hash of the cluster id, the publisher's key, the topic and the publisher's <see cref="Incarnation"/>.
/// <see cref="StreamHeader"/> holds those values.
/// </remarks>
public readonly record struct StreamId(Digest Digest) : IComparable<StreamId>
{
    public static bool operator <(StreamId left, StreamId right) => left.CompareTo(right) < 0;

    public static bool operator >(StreamId left, StreamId right) => left.CompareTo(right) > 0;

    public static bool operator <=(StreamId left, StreamId right) => left.CompareTo(right) <= 0;

    public static bool operator >=(StreamId left, StreamId right) => left.CompareTo(right) >= 0;

    public int CompareTo(StreamId other) => Digest.CompareTo(other.Digest);

    public override int GetHashCode() => Digest.GetHashCode();

    public override string ToString() => Digest.ToString();
}
