namespace Bft.Client;

/// <summary>Whether a publisher without a journal continues the stream of an earlier run.</summary>
internal enum StreamReuse
{
    None,

    /// <summary>It does, and the witnesses say whether another run is open.</summary>
    Allowed,

    /// <summary>It does, and another run is open, because that one holds the journal.</summary>
    Overlapping,
}
