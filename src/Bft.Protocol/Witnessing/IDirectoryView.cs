using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>What a witness's rules need to know of the directory.</summary>
internal interface IDirectoryView
{
    /// <summary>E13: the last batch that the witness has read in each stream of an admin.</summary>
    IEnumerable<Slot> Tips { get; }

    /// <summary>The number of organisations.</summary>
    int Organisations { get; }

    /// <summary>Names a topic's owner. It is null without several organisations, and is replaced when they change.</summary>
    Func<Topic, string?>? OwnerOf => null;

    /// <summary>E13: tells whether a batch is stored, and whether its records, if they count here, are in force.</summary>
    bool HasApplied(Slot slot);

    /// <summary>D6, X1: tells whether a publisher has lost its right, or its stream was closed, since its batch was taken.</summary>
    bool Refuses(StreamHeader header);

    /// <summary>Returns the organisation to whose share a key counts, or null if it has none.</summary>
    string? OrganisationOf(PublicKey key);

    /// <summary>D8: what a key has left counts for ever against each organisation that has given it a name.</summary>
    bool HasNamed(string organisation, PublicKey key);
}
