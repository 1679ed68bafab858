namespace Bft.Messaging;

/// <summary>Where an open job stands at its leader.</summary>
internal enum Stage : byte
{
    /// <summary>It waits for an earlier job with its key, or for an earlier copy of itself.</summary>
    Blocked,

    /// <summary>It waits for its time.</summary>
    Delayed,

    /// <summary>Its time has come, and it waits for its place in its key's order. See <see cref="DueJobs"/>.</summary>
    Due,

    /// <summary>It could run, and no worker holds it.</summary>
    Ready,

    /// <summary>A worker holds it, and the leader needs its content, to hand it out or for its dead letter.</summary>
    Needed,

    /// <summary>A worker holds it.</summary>
    Held,

    /// <summary>It is finished, or the progress was reset.</summary>
    Gone,
}
