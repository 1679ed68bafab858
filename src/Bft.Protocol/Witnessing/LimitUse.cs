using Bft.Crypto;

namespace Bft.Protocol.Witnessing;

/// <summary>A limit whose use does not go down again.</summary>
internal enum GrowingLimit
{
    /// <summary>C3: the streams of the key that has the most.</summary>
    KeyStreams,

    /// <summary>C3: the streams of all keys.</summary>
    Streams,

    /// <summary>An index that has left the committee never returns.</summary>
    WitnessIndexes,

    /// <summary>D7: the bytes that the admin key with the most has published to the directory.</summary>
    DirectoryBytes,

    /// <summary>D7: the memory that the records of the fullest organisation take.</summary>
    DirectoryMemory,

    /// <summary>D7: the streams in the directory of the admin key that has the most.</summary>
    DirectoryStreams,

    /// <summary>D8: the KiB of the journal's index, if organisations share it.</summary>
    Index,
}

/// <summary>How much of a limit is used, and by which key if the limit is one for each key.</summary>
internal sealed record LimitUse(GrowingLimit Limit, int Used, int Max, PublicKey? Key = null)
{
    public bool IsHalfUsed => 2L * Used >= Max;
}
