namespace Bft.Messaging;

/// <summary>Quick hashes that need not withstand an attacker. Stored progress depends on them, so they can never change.</summary>
internal static class Hashes
{
    /// <summary>The 64-bit FNV-1a hash.</summary>
    public static ulong Of(ReadOnlySpan<byte> bytes)
    {
        ulong hash = 0xcbf29ce484222325;
        foreach (byte next in bytes)
        {
            hash = unchecked((hash ^ next) * 0x100000001b3);
        }

        return hash;
    }

    /// <summary>The finalizer of SplitMix64.</summary>
    public static ulong Mix(ulong value)
    {
        value = unchecked((value ^ (value >> 30)) * 0xbf58476d1ce4e5b9);
        value = unchecked((value ^ (value >> 27)) * 0x94d049bb133111eb);
        return value ^ (value >> 31);
    }
}
