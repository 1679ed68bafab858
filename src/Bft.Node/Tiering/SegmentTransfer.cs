using System.Buffers;
using System.Security.Cryptography;
using Bft.Storage;

namespace Bft.Node;

/// <summary>Copies one segment to the store or back.</summary>
internal static class SegmentTransfer
{
    private const int PieceBytes = 4 << 20;

    /// <summary>Uploads a segment, and verifies that the store holds the same bytes.</summary>
    /// <exception cref="ObjectStoreException">The store failed, or holds other bytes.</exception>
    /// <exception cref="DiskException">The segment cannot be read.</exception>
    public static async Task<UploadedSegment> UploadAsync(SegmentTier tier, long segment)
    {
        IObjectStore store = tier.Options.Store;
        string key = tier.Manifest.KeyOf(segment);
        using IDiskFile file = tier.Disk.Open(SegmentName.Of(segment));
        FileReader content = new(file);
        await using (content.ConfigureAwait(false))
        {
            byte[] md5 = await HashAsync((offset, piece) => Task.FromResult<int?>(file.Read(offset, piece.Span)), content.Length)
                .ConfigureAwait(false);
            StoreRefusedException? refusal = null;
            try
            {
                await store.PutAsync(key, content, md5).ConfigureAwait(false);
            }
            catch (StoreRefusedException error)
            {
                // A locked bucket refuses to replace the object of an earlier upload whose answer was lost.
                refusal = error;
            }

            StoredObject? stored = await store.FindAsync(key).ConfigureAwait(false);
#if PLANTED
            if (Crypto.Planted.Is("tiering-trusts-upload") && stored is not null)
            {
                return UploadedSegment.Of(stored);
            }
#endif

            // The ETag of an encrypted object is no MD5 hash, so such an object is read back.
            bool isSame = stored?.Length == content.Length
                && (stored.ETag.Equals(Convert.ToHexString(md5), StringComparison.OrdinalIgnoreCase)
                    || (await HashAsync((offset, piece) => store.ReadAsync(key, offset, piece), content.Length).ConfigureAwait(false))
                        .SequenceEqual(md5));
            return isSame
                ? UploadedSegment.Of(stored!)
                : throw refusal
                    ?? new ObjectStoreException($"{store.Location} accepted the object {key}, but does not return the same bytes.");
        }
    }

    /// <summary>Makes an evicted segment local again. Returns false if its object is missing.</summary>
    /// <param name="tier">What is where.</param>
    /// <param name="segment">Which.</param>
    /// <param name="orEmpty">A missing object becomes an empty file, which the scrub reports as damaged.</param>
    public static bool TryDownload(SegmentTier tier, long segment, bool orEmpty = false)
    {
        TierManifest manifest = tier.Manifest;
        long length = manifest.Segments.GetValueOrDefault(segment).Length;
        byte[] piece = ArrayPool<byte>.Shared.Rent((int)Math.Clamp(length, 1, PieceBytes));
        int? count = 1;
        DurableFile.WriteTemporary(tier.Disk, TierFiles.Temporary, file =>
        {
            for (long offset = 0; offset < length && count > 0; offset += count ?? 0)
            {
                Memory<byte> part = piece.AsMemory(0, (int)Math.Min(piece.Length, length - offset));
                count = StoreWaiting.For(tier.Options.Store.ReadAsync(manifest.KeyOf(segment), offset, part));
                if (count > 0)
                {
                    file.Write(offset, [part[..count.Value]]);
                }
            }
        });
        ArrayPool<byte>.Shared.Return(piece);
        if (count is not null || orEmpty)
        {
            tier.Restore(segment);
            tier.Disk.FlushDirectory();
            tier.Disk.DeleteIfPresent(PinnedRecords.NameOf(segment));
        }

        tier.Disk.DeleteIfPresent(TierFiles.Temporary);
        return count is not null;
    }

    private static async Task<byte[]> HashAsync(Func<long, Memory<byte>, Task<int?>> read, long length)
    {
        // S3 defines MD5 for finding transfer errors. Nothing here relies on it against an attacker.
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.MD5);
        byte[] piece = ArrayPool<byte>.Shared.Rent((int)Math.Clamp(length, 1, PieceBytes));
        int count = 1;
        for (long offset = 0; offset < length && count > 0; offset += count)
        {
            count = await read(offset, piece.AsMemory(0, (int)Math.Min(piece.Length, length - offset))).ConfigureAwait(false) ?? 0;
            hash.AppendData(piece, 0, count);
        }

        ArrayPool<byte>.Shared.Return(piece);
        return hash.GetHashAndReset();
    }

    /// <summary>It can seek, so that a request can be repeated.</summary>
    private sealed class FileReader(IDiskFile file) : Stream
    {
        public override bool CanRead => true;

        public override bool CanSeek => true;

        public override bool CanWrite => false;

        public override long Length { get; } = file.Length;

        public override long Position { get; set; }

        public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

        public override int Read(Span<byte> buffer)
        {
            int count = file.Read(Position, buffer);
            Position += count;
            return count;
        }

        public override long Seek(long offset, SeekOrigin origin) =>
            Position = offset + (origin == SeekOrigin.Begin ? 0 : origin == SeekOrigin.End ? Length : Position);

        public override void Flush()
        {
        }

        public override void SetLength(long value) => throw new NotSupportedException();

        public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();
    }
}
