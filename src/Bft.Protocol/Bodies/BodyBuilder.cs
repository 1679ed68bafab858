using System.Buffers;
using System.Buffers.Binary;
using Bft.Protocol.Verification;
using K4os.Compression.LZ4;

namespace Bft.Protocol.Bodies;

/// <summary>Collects messages into a body: grouped by subject, cut greedily at 16 KiB, positions kept in the table.</summary>
/// <remarks>
/// One builder serves one publisher; what holds messages is pooled memory of all builders, as much as there are messages and a chunk for each subject that is open. Not thread-safe.
/// Chunks are compressed as they fill, so that a batch has room for more; what limits a batch limits it before compression. Data that does not compress costs one attempt a batch: the first chunk speaks for all.
/// </remarks>
/// <param name="limits">The cluster's.</param>
/// <param name="encoding">How chunks are stored, unless the first is not an eighth shorter then: such a batch is stored as it is.</param>
internal sealed class BodyBuilder(ClusterLimits limits, BodyEncoding encoding = BodyEncoding.Identity)
{
    /// <summary>Subjects with an open chunk at one time; one more closes the chunk that was opened first. Bounds memory to 64 × 16 KiB.</summary>
    private const int OpenChunksMax = 64;

    /// <summary>Of all builders: a batch of 2 MiB has 128 chunks, of which the shared pool would keep a part and leave the rest to the garbage collector. 1,024 of the largest are 16 MiB.</summary>
    private static readonly ArrayPool<byte> ChunkPool = ArrayPool<byte>.Create(FormatLimits.ChunkBytesTarget, 1024);

    private readonly List<Chunk> _closed = [];
    private readonly List<Chunk> _open = [];
    private readonly Stack<Chunk> _spare = new(); // without memory; at most OpenChunksMax
    private readonly int _headLength = encoding == BodyEncoding.Lz4 ? Lz4Chunk.HeadLength : 0;
    private bool _isStoredPlainly; // though it was to be compressed
    private int _bytes; // before compression
    private int _saved;
    private int _tableBytes = ChunkTable.HeaderLength;

    /// <summary>Messages collected.</summary>
    public int Count { get; private set; }

    public bool IsEmpty => Count == 0;

    /// <summary>Length of the body that these messages make; with compression the most that it can be, since the last chunks are not compressed yet. Unit: bytes.</summary>
    public int BodyLength => _tableBytes + _bytes - _saved;

    /// <summary>Why no batch of this cluster can hold this message, as a sentence; null when one can.</summary>
    public string? WhyIllegal(in Message message) => MessageRecord.WhyIllegal(message, limits.MessageBytesMax);

    /// <summary>Adds a message (its bytes are copied); false when the batch has no room left for it. An empty batch has room for every legal message.</summary>
    public bool TryAdd(in Message message) => TryAdd(message, hasOwnChunk: false);

    /// <summary>Adds a message, and may give it a chunk of its own, so that its receipt holds no other message.</summary>
    internal bool TryAdd(in Message message, bool hasOwnChunk)
    {
        int length = MessageRecord.FullLength(message);
        // The most that a message can cost beside its bytes: a chunk of its own.
        int chunkCost = ChunkTable.EntryLength(message.Subject, 1) + _headLength;
        if (Count >= limits.MessageCountMax
            || _tableBytes + chunkCost > limits.TableBytesMax
            || _tableBytes + _bytes + chunkCost + length > limits.BatchBytesMax)
        {
            return false;
        }

        Chunk chunk = hasOwnChunk ? Open(message.Subject) : ChunkFor(message.Subject, length);
        _tableBytes += chunk.Add(message, length, Count);
        _bytes += length;
        Count++;
        if (hasOwnChunk)
        {
            Close(chunk);
            chunk.Shrink();
        }

        return true;
    }

    /// <summary>Writes the body and empties the builder.</summary>
    /// <param name="destination"><see cref="BodyLength"/> bytes; the body is <see cref="BodyDescription.Length"/> of them.</param>
    /// <exception cref="InvalidOperationException">There are no messages.</exception>
    public BodyDescription Build(Span<byte> destination)
    {
        if (IsEmpty)
        {
            throw new InvalidOperationException("A batch has at least one message.");
        }

        while (_open.Count > 0)
        {
            Close(_open[0]);
        }

        BodyEncoding stored = _isStoredPlainly ? BodyEncoding.Identity : encoding;
        int headLength = stored == BodyEncoding.Lz4 ? Lz4Chunk.HeadLength : 0;
        int length = ChunkTable.WriteHeader(destination, _tableBytes, _closed.Count);
        foreach (Chunk chunk in _closed)
        {
            length += ChunkTable.WriteEntry(destination[length..], chunk.Subject, headLength + chunk.Length, chunk.MessageCount, chunk.Runs);
        }

        foreach (Chunk chunk in _closed)
        {
            if (stored == BodyEncoding.Lz4)
            {
                BinaryPrimitives.WriteUInt32LittleEndian(destination[length..], (uint)chunk.RecordsLength);
            }

            chunk.Written.CopyTo(destination[(length + headLength)..]);
            length += headLength + chunk.Length;
        }

        if (!ChunkTable.TryRead(destination[..length], Count, limits.TableBytesMax, out ChunkTable? table))
        {
            throw new InvalidOperationException("The body that was built has no legal table.");
        }

        BodyDescription description = new(BodyRoot.Of(destination[..length], table), _closed.Count + 1, Count, length, stored);
        _closed.ForEach(Discard);
        _closed.Clear();
        _tableBytes = ChunkTable.HeaderLength;
        _bytes = 0;
        _saved = 0;
        _isStoredPlainly = false;
        Count = 0;
        return description;
    }

    private Chunk ChunkFor(string subject, int length)
    {
        foreach (Chunk open in _open)
        {
            if (string.Equals(open.Subject, subject, StringComparison.Ordinal))
            {
                if (open.Length + length <= FormatLimits.ChunkBytesTarget - _headLength)
                {
                    return open;
                }

                Close(open);
                open.Shrink();
                break;
            }
        }

        if (_open.Count == OpenChunksMax)
        {
            Chunk first = _open[0];
            Close(first);
            first.Shrink();
        }

        return Open(subject);
    }

    private Chunk Open(string subject)
    {
        Chunk chunk = _spare.TryPop(out Chunk? spare) ? spare : new Chunk();
        chunk.Subject = subject;
        _open.Add(chunk);
        _tableBytes += ChunkTable.EntryLength(subject, 0);
        _bytes += _headLength;
        return chunk;
    }

    private void Close(Chunk chunk)
    {
        _open.Remove(chunk);
        _closed.Add(chunk);
        if (encoding == BodyEncoding.Lz4 && !_isStoredPlainly)
        {
            chunk.Compress();
            _saved += chunk.RecordsLength - chunk.Length;
            _isStoredPlainly = _saved == 0 && _closed.Count == 1;
        }
    }

    private void Discard(Chunk chunk)
    {
        chunk.Clear();
        if (_spare.Count < OpenChunksMax)
        {
            _spare.Push(chunk);
        }
    }

    private sealed class Chunk
    {
        private byte[] _bytes = [];

        public string Subject { get; set; } = string.Empty;

        /// <summary>Of what is written. Unit: bytes.</summary>
        public int Length { get; private set; }

        /// <summary>The same before <see cref="Compress"/>.</summary>
        public int RecordsLength { get; private set; }

        public int MessageCount { get; private set; }

        public List<PositionRun> Runs { get; } = [];

        public ReadOnlySpan<byte> Written => _bytes.AsSpan(0, Length);

        /// <summary>Adds a message and returns by how much the table grows.</summary>
        public int Add(in Message message, int length, int position)
        {
            if (_bytes.Length == 0)
            {
                // Above the target only for a message that has its chunk alone.
                _bytes = PoolOf(length).Rent(Math.Max(length, FormatLimits.ChunkBytesTarget));
            }

            Length += MessageRecord.Write(_bytes.AsSpan(Length), message);
            RecordsLength = Length;
            MessageCount++;
            if (Runs.Count > 0 && Runs[^1] is PositionRun last && last.First + last.Count == position)
            {
                Runs[^1] = last with { Count = last.Count + 1 };
                return 0;
            }

            Runs.Add(new PositionRun(position, 1));
            return ChunkTable.RunLength;
        }

        /// <summary>No message follows. What does not become an eighth shorter stays: readers need not decompress it.</summary>
        public void Compress()
        {
            int worthwhile = Length - (Length / 8) - 1; // a record has five bytes at least
            byte[] block = PoolOf(worthwhile).Rent(worthwhile);
            int length = LZ4Codec.Encode(Written, block.AsSpan(0, worthwhile));
            if (length > 0)
            {
                (_bytes, block) = (block, _bytes);
                Length = length;
            }

            PoolOf(block.Length).Return(block);
        }

        /// <summary>No message follows: thousands of subjects with a message each must not hold a whole chunk's memory each.</summary>
        public void Shrink()
        {
            if (Length > _bytes.Length / 2)
            {
                return;
            }

            byte[] smaller = PoolOf(Length).Rent(Length);
            Written.CopyTo(smaller);
            PoolOf(_bytes.Length).Return(_bytes);
            _bytes = smaller;
        }

        public void Clear()
        {
            PoolOf(_bytes.Length).Return(_bytes);
            _bytes = [];
            Length = 0;
            RecordsLength = 0;
            MessageCount = 0;
            Runs.Clear();
        }

        private static ArrayPool<byte> PoolOf(int length) => length <= FormatLimits.ChunkBytesTarget ? ChunkPool : ArrayPool<byte>.Shared;
    }
}
