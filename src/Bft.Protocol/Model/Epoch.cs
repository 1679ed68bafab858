namespace Bft.Protocol.Model;

/// <summary>A period with one committee of witnesses. A cluster begins in epoch 0, and each change of committee adds 1.</summary>
public readonly record struct Epoch(uint Value)
{
    public static Epoch Zero => default;
}
