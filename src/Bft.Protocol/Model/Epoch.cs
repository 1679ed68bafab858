namespace Bft.Protocol.Model;

/// <summary>A period with a fixed set of witnesses. The set cannot change, so only epoch 0 is accepted.</summary>
public readonly record struct Epoch(uint Value)
{
    public static Epoch Zero => default;
}
