using System.Buffers.Binary;
using System.Collections.Concurrent;
using Bft.Protocol.Receipts;

namespace Bft.Client;

/// <summary>Finds where the whole receipts of a file end. Receipts that are appended after half of one cannot be read.</summary>
internal static class ReceiptFileEnd
{
    private const int FilesMax = 256;

    // Without this, every append would read the length of every receipt in the file.
    private static readonly ConcurrentDictionary<string, (long, DateTime)> Appended = new(StringComparer.Ordinal); // bound: FilesMax

    /// <summary>Tells whether the file is as this process left it after its last successful append.</summary>
    public static bool IsRemembered(FileStream file) =>
        Appended.TryGetValue(file.Name, out (long, DateTime) state) && state == StateOf(file);

    public static void Remember(FileStream file)
    {
        if (Appended.Count >= FilesMax)
        {
            Appended.Clear();
        }

        Appended[file.Name] = StateOf(file);
    }

    /// <summary>Returns the end of the last whole receipt. Anything after it is the remains of one unfinished write.</summary>
    /// <exception cref="InvalidDataException">What follows may be worth keeping.</exception>
    public static long Find(FileStream file)
    {
        long length = file.Length;
        long end = 0;
        Span<byte> prefix = stackalloc byte[Receipt.PrefixLength];
        while (length - end >= prefix.Length)
        {
            file.Position = end;
            file.ReadExactly(prefix);
            if (LengthAt(prefix) is not { } next || end + next > length)
            {
                break;
            }

            end += next;
        }

        return end == length || IsUnfinishedWrite(file, end)
            ? end
            : throw new InvalidDataException(
                $"{file.Name} is not a receipt file, or it is damaged at byte {end}. Nothing was appended. Use another file.");
    }

    private static (long, DateTime) StateOf(FileStream file) => (file.Length, File.GetLastWriteTimeUtc(file.SafeFileHandle));

    /// <summary>The length of the receipt that starts with these bytes, or null if no receipt can start so.</summary>
    private static int? LengthAt(ReadOnlySpan<byte> bytes) =>
        BinaryPrimitives.TryReadInt32LittleEndian(bytes, out int rest) && rest is > 0 and <= Receipt.LengthMax - Receipt.PrefixLength
            ? Receipt.PrefixLength + rest
            : null;

    private static bool IsUnfinishedWrite(FileStream file, long start)
    {
        if (file.Length - start >= Receipt.LengthMax)
        {
            return false;
        }

        byte[] tail = new byte[file.Length - start];
        file.Position = start;
        file.ReadExactly(tail);

        // A damaged length in the middle of the file also leads here, but whole receipts follow it.
        for (int offset = 1; offset < tail.Length; offset++)
        {
            if (LengthAt(tail.AsSpan(offset)) <= tail.Length - offset && Receipt.TryParse(tail.AsMemory(offset), out _, out _))
            {
                return false;
            }
        }

        return start > 0 ? StartsWithReceipt(file) : tail.Length < Receipt.PrefixLength || LengthAt(tail) is not null;
    }

    private static bool StartsWithReceipt(FileStream file)
    {
        byte[] first = new byte[Receipt.PrefixLength];
        file.Position = 0;
        file.ReadExactly(first);
        Array.Resize(ref first, LengthAt(first)!.Value);
        file.ReadExactly(first.AsSpan(Receipt.PrefixLength));
        return Receipt.TryParse(first, out _, out _);
    }
}
