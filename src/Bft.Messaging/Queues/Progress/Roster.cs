using Bft.Crypto;

namespace Bft.Messaging;

/// <summary>The workers that a leader has. It is a message of its own in the group's topic, which only status reports read.</summary>
internal sealed record Roster(IReadOnlyList<(ulong Run, PublicKey Key)> Workers)
{
    private const byte Kind = 3;
    private const int KeyBytes = PublicKey.Length + sizeof(ushort);

    /// <summary>Returns null unless the payload is a roster.</summary>
    public static Roster? TryParse(ReadOnlySpan<byte> payload)
    {
        if (payload is not [Kind, .. var rest])
        {
            return null;
        }

        List<(ulong, PublicKey)> workers = [];
        while (rest.Length >= KeyBytes && KeyBytes + (BitConverter.ToUInt16(rest[PublicKey.Length..]) * sizeof(ulong)) is var end && end <= rest.Length)
        {
            for (int at = KeyBytes; at < end; at += sizeof(ulong))
            {
                workers.Add((BitConverter.ToUInt64(rest[at..]), new PublicKey(rest[..PublicKey.Length])));
            }

            rest = rest[end..];
        }

        return rest.IsEmpty ? new Roster(workers) : null;
    }

    /// <summary>Leaves out the workers that do not fit.</summary>
    public byte[] Encode(int bytesMax)
    {
        List<byte> bytes = [Kind];
        Span<byte> key = stackalloc byte[PublicKey.Length];
        foreach (IGrouping<PublicKey, ulong> runs in Workers.GroupBy(worker => worker.Key, worker => worker.Run))
        {
            ulong[] listed = [.. runs.Take(Math.Min(ushort.MaxValue, (bytesMax - bytes.Count - KeyBytes) / sizeof(ulong)))];
            if (listed is not [])
            {
                runs.Key.CopyTo(key);
                bytes.AddRange([.. key, .. BitConverter.GetBytes((ushort)listed.Length), .. listed.SelectMany(BitConverter.GetBytes)]);
            }
        }

        return [.. bytes];
    }
}
