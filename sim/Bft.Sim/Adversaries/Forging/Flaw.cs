namespace Bft.Sim;

/// <summary>The kind of thing that a signed field holds.</summary>
internal enum Credential
{
    Original,
    Body,
    Acks,
    Certificate,
    Evidence,
    Hello,
}

/// <summary>The one thing that is wrong with a forgery.</summary>
internal enum Flaw
{
    /// <summary>A bit of the signature is flipped, or it is all zeros.</summary>
    BadSignature,

    /// <summary>Another party of the cluster signed in place of the one that is named.</summary>
    OtherPartysSignature,

    /// <summary>A key that the cluster does not know signed in place of the party that is named.</summary>
    OutsidersSignature,

    /// <summary>The signer claims to be another party of the cluster.</summary>
    OtherPartysName,

    /// <summary>A key that the cluster does not know signed correctly, under its own name.</summary>
    OutsidersName,

    /// <summary>The signature is genuine, but one signed value has been changed.</summary>
    OtherContent,

    /// <summary>The named party signed, but for another cluster.</summary>
    OtherCluster,

    /// <summary>The named witness signed, but for another epoch.</summary>
    OtherEpoch,

    /// <summary>The named witness signed a base that C1 forbids.</summary>
    IllegalBase,

    /// <summary>One signer's part stands in place of another's.</summary>
    SameSignerTwice,

    /// <summary>A certificate is one ack short of a quorum.</summary>
    MissingSigner,
}
