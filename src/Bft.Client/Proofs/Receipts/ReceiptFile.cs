using Bft.Protocol.Receipts;
using Bft.Storage;

namespace Bft.Client;

/// <summary>Reads and writes files of receipts, which <see cref="ReceiptVerifier"/> checks offline.</summary>
public static class ReceiptFile
{
    /// <summary>Appends receipts to a file and flushes it to disk. If that fails, the file is left as it was.</summary>
    /// <remarks>
    /// Callers that append to the same file take turns, also across processes. If a crash left half a receipt at the
    /// end of the file, that half is removed first.
    /// </remarks>
    /// <exception cref="InvalidDataException">The file is damaged or holds something else. It was not changed.</exception>
    public static async Task AppendAsync(string path, IEnumerable<Receipt> receipts, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(receipts);
        FileStream file = await FileTurn.OpenAsync(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, cancellationToken).ConfigureAwait(false); // a receipt is one write
        await using (file.ConfigureAwait(false))
        {
            bool isKnown = ReceiptFileEnd.IsRemembered(file);
            long end = isKnown ? file.Length : ReceiptFileEnd.Find(file);
            if (end < file.Length)
            {
                file.SetLength(end);
            }

            file.Position = end;
            try
            {
                foreach (Receipt receipt in receipts)
                {
                    await file.WriteAsync(receipt.Encode(), cancellationToken).ConfigureAwait(false);
                }

                FileDisk.Flush(file);
                if (!isKnown)
                {
                    FileDisk.FlushName(file.Name);
                }

                ReceiptFileEnd.Remember(file);
            }
            catch
            {
                // Half a receipt would hide all that is written behind it.
                file.SetLength(end);
                throw;
            }
        }
    }

    /// <summary>Reads all receipts of a file without verifying them. It waits for anybody who is appending.</summary>
    /// <exception cref="InvalidDataException">
    /// The file is truncated or holds something else. The message says where the whole receipts end.
    /// </exception>
    public static async Task<IReadOnlyList<Receipt>> LoadAsync(string path, CancellationToken cancellationToken = default)
    {
        ReadOnlyMemory<byte> bytes = await ReadAsync(path, cancellationToken).ConfigureAwait(false);
        List<Receipt> receipts = [];
        int offset = 0;
        while (offset < bytes.Length)
        {
            if (!Receipt.TryParse(bytes[offset..], out Receipt? receipt, out int length))
            {
                throw new InvalidDataException($"{path}: receipt {receipts.Count + 1}, at byte {offset}, is not one, or is cut short. Those before it are whole: a copy that ends there can be read.");
            }

            receipts.Add(receipt);
            offset += length;
        }

        return receipts;
    }

    private static async Task<byte[]> ReadAsync(string path, CancellationToken cancellationToken)
    {
        FileStream file = await FileTurn.OpenAsync(path, FileMode.Open, FileAccess.Read, cancellationToken).ConfigureAwait(false);
        await using (file.ConfigureAwait(false))
        {
            byte[] bytes = new byte[file.Length];
            await file.ReadExactlyAsync(bytes, cancellationToken).ConfigureAwait(false);
            return bytes;
        }
    }
}
