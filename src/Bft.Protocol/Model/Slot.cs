namespace Bft.Protocol.Model;

/// <summary>A position in a stream. At most one batch is ever certified for a slot.</summary>
public readonly record struct Slot(StreamId Stream, Sequence Sequence)
{
    public override int GetHashCode() => unchecked((Stream.GetHashCode() * 397) ^ Sequence.GetHashCode());

    public override string ToString() => $"{Stream.ToString()[..8]}/{Sequence}";
}
