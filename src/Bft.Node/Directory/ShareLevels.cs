namespace Bft.Node;

/// <summary>D8: the two ways in which bytes are divided between parts that want more than there is.</summary>
internal static class ShareLevels
{
    /// <summary>Without a reserve, a full share would delete a lower rank's messages before anybody could read them.</summary>
    private const int ReserveDivisor = 10;

    /// <summary>Returns the highest limit for each size at which all of them fit into so many bytes.</summary>
    public static long LevelOf(IEnumerable<long> sizes, long bytes)
    {
        long[] rising = [.. sizes.Order()];
        for (int i = 0; i < rising.Length; bytes -= rising[i++])
        {
            if (bytes / (rising.Length - i) is var level && rising[i] > level)
            {
                return level;
            }
        }

        return long.MaxValue;
    }

    /// <summary>Gives each size up to a tenth of the bytes, and the rest to the first ones that need it.</summary>
    public static long[] ByRank(long[] sizes, long bytes)
    {
        long[] parts = [.. sizes.Select(size => Math.Min(size, bytes / ReserveDivisor))];
        for (int rank = 0; rank < parts.Length; rank++)
        {
            parts[rank] += Math.Min(sizes[rank] - parts[rank], bytes - parts.Sum());
        }

        return parts;
    }
}
