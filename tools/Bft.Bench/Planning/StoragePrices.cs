namespace Bft.Bench.Planning;

/// <summary>The user's prices, in any one currency. A price that the user did not give is null.</summary>
public sealed record StoragePrices
{
    /// <summary>The price of storing one byte for a month.</summary>
    public double? Storage { get; init; }

    /// <summary>The price of one PUT or LIST request, which providers usually bill alike.</summary>
    public double? Put { get; init; }

    /// <summary>The price of one GET or HEAD request, which providers usually bill alike.</summary>
    public double? Get { get; init; }

    /// <summary>The price of one DELETE request.</summary>
    public double? Delete { get; init; }

    /// <summary>The price of one byte that leaves the store.</summary>
    public double? Egress { get; init; }

    public StorageBill BillFor(StorageUse use)
    {
        ArgumentNullException.ThrowIfNull(use);
        return new StorageBill(
            Storage * use.StoredBytes,
            Put * (use.Puts + use.Lists),
            Get * (use.Gets + use.Heads),
            Delete * use.Deletes,
            Egress * use.ReadBytes);
    }
}

/// <summary>The cost of one month, with a part for each of the <see cref="StoragePrices"/>.</summary>
public sealed record StorageBill(double? Storage, double? Put, double? Get, double? Delete, double? Egress)
{
    /// <summary>The sum of the parts that have a price, or null if none has one.</summary>
    public double? Total => (Storage ?? Put ?? Get ?? Delete ?? Egress) is null
        ? null
        : new[] { Storage, Put, Get, Delete, Egress }.Sum();
}
