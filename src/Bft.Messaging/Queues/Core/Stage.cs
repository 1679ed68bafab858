namespace Bft.Messaging;

/// <summary>Where an open job stands, in the view of one member.</summary>
internal enum Stage : byte
{
    /// <summary>It waits for an earlier job with its key, or for an earlier copy of itself.</summary>
    Blocked,

    /// <summary>It waits for its time.</summary>
    Delayed,

    /// <summary>It could run, and nobody has claimed it.</summary>
    Ready,

    /// <summary>This member has claimed it, to run it right after the earlier jobs with its key.</summary>
    ClaimedAhead,

    /// <summary>This member has claimed it, and it waits for a handler.</summary>
    Claimed,

    /// <summary>Another member has claimed it.</summary>
    Elsewhere,

    Running,

    /// <summary>Its dead letter is being published.</summary>
    Dying,

    /// <summary>It is finished, or the progress was reset.</summary>
    Gone,
}
