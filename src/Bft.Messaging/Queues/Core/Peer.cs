namespace Bft.Messaging;

/// <summary>Another member, as far as its records tell.</summary>
internal sealed class Peer(ulong run)
{
    public ulong Run => run;

    /// <summary>Its last record, or null if it is known only as the holder of a job.</summary>
    public MemberState? State { get; set; }

    public StreamKey? Stream { get; set; }

    public long HeardAtMs { get; set; }

    /// <summary>Whether it has written since this member started.</summary>
    public bool IsLive { get; set; }

    /// <summary>Since when a job has been waiting for it.</summary>
    public long? NeededSinceMs { get; set; }

    /// <summary>When this member heard its own roll call, which the peer has not answered yet.</summary>
    public long? AskedAtMs { get; set; }

    /// <summary>It is dropped if this catch-up brings no record from it either.</summary>
    public long? LastChance { get; set; }

    /// <summary>How often a slow catch-up has given it more time since its last record.</summary>
    public int Excuses { get; set; }

    /// <summary>The open jobs that it holds.</summary>
    public int Claims { get; set; }
}
