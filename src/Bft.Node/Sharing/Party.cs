namespace Bft.Node;

/// <summary>D8: keys that count as one at a witness's limits.</summary>
/// <param name="Kind">What the keys are.</param>
/// <param name="Name">Their organisation, a witness's key, or nothing for the clients of cluster.yaml.</param>
internal readonly record struct Party(PartyKind Kind, string Name)
{
    public string? Organisation => Kind is PartyKind.Clients or PartyKind.Admins ? Name : null;

    public override string ToString() => Kind switch
    {
        PartyKind.Clients => $"the clients of {Name}",
        PartyKind.Admins => $"the admins of {Name}",
        PartyKind.Witness => $"the witness {Name}",
        PartyKind.Listed or _ => "the clients of cluster.yaml",
    };
}

internal enum PartyKind
{
    Listed,
    Clients,

    /// <summary>Admins count apart from their clients, so that they can remove one that has used everything up.</summary>
    Admins,
    Witness,
}
