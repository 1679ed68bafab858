namespace Bft.Bench.Planning;

/// <summary>The amounts that an object store bills in one month.</summary>
/// <param name="StoredBytes">The bytes that lie in the store.</param>
/// <param name="Puts">The number of PUT requests.</param>
/// <param name="Lists">The number of LIST requests.</param>
/// <param name="Gets">The number of GET requests.</param>
/// <param name="Heads">The number of HEAD requests.</param>
/// <param name="Deletes">The number of DELETE requests.</param>
/// <param name="ReadBytes">The bytes that leave the store.</param>
public sealed record StorageUse(
    double StoredBytes, double Puts, double Lists, double Gets, double Heads, double Deletes, double ReadBytes)
{
    public StorageUse Times(int count) => new(
        StoredBytes * count,
        Puts * count,
        Lists * count,
        Gets * count,
        Heads * count,
        Deletes * count,
        ReadBytes * count);
}
