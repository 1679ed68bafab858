namespace Bft.Wire.Frames;

/// <summary>D10: what an admin's command asks of a witness. The numbers are those of the wire.</summary>
internal enum LeaseStep
{
    None = 0,

    /// <summary>The command wants the lease, and gives way to a lower ticket.</summary>
    Request = 1,

    /// <summary>The command has the grants of a quorum, and no longer gives way.</summary>
    Renew = 2,

    Release = 3,
}
