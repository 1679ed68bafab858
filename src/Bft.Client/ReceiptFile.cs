using Bft.Protocol.Receipts;
using Bft.Storage;

namespace Bft.Client;

/// <summary>Receipts in files: one after the other, each proven offline by <see cref="ReceiptVerifier"/>.</summary>
public static class ReceiptFile
{
    /// <summary>Writes receipts behind those that the file holds already, durably. When that fails, the file is as it was. Others that append to it, in this process or another, wait for their turn.</summary>
    public static async Task AppendAsync(string path, IEnumerable<Receipt> receipts, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(receipts);
        FileStream file = await FileTurn.OpenAsync(path, FileMode.OpenOrCreate, FileAccess.Write, cancellationToken).ConfigureAwait(false); // a receipt is one write
        await using (file.ConfigureAwait(false))
        {
            long end = file.Seek(0, SeekOrigin.End);
            try
            {
                foreach (Receipt receipt in receipts)
                {
                    await file.WriteAsync(receipt.Encode(), cancellationToken).ConfigureAwait(false);
                }

                FileDisk.Flush(file);
            }
            catch
            {
                // Half a receipt would hide all that is written behind it.
                file.SetLength(end);
                throw;
            }
        }
    }

    /// <summary>Reads all receipts of a file, once nobody is appending to it; verifies nothing.</summary>
    /// <exception cref="InvalidDataException">The file holds something else, or was cut short; the message says up to which byte it holds receipts.</exception>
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
