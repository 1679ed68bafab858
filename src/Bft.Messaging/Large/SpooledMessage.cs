using System.Globalization;
using Bft.Storage;

namespace Bft.Messaging;

/// <summary>The parts of one large message on this reader's disk, one file each.</summary>
internal sealed class SpooledMessage(string folder, DateTimeOffset changedAt, long bytes)
{
    private volatile bool _isDeleted;

    /// <summary>The space that counts against its sender.</summary>
    public long Bytes { get; set; } = bytes;

    public DateTimeOffset ChangedAt { get; set; } = changedAt;

    /// <summary>It is set once the parts are verified. They can then no longer be changed or pushed out.</summary>
    public Manifest? Manifest { get; set; }

    /// <summary>The incarnation counter of its first part, or 0 if an earlier release has stored that.</summary>
    public ulong Counter { get; init; }

    /// <summary>Is called on the thread that deletes it.</summary>
    public Action? OnDeleted { get; set; }

    public bool IsDeleted => _isDeleted;

    public bool Has(int part) => File.Exists(PathOf(part));

    public void Write(int part, ReadOnlyMemory<byte> bytes, bool flush) => DurableFile.Replace(folder, NameOf(part), [bytes], flush);

    public Stream OpenRead(Manifest manifest) => new PartsStream(this, manifest);

    /// <summary>What cannot be deleted now is deleted when it expires.</summary>
    public void Delete()
    {
        _isDeleted = true;
        OnDeleted?.Invoke();
        Spool.TryDelete(folder);
    }

    private static string NameOf(int part) => part.ToString(CultureInfo.InvariantCulture);

    private string PathOf(int part) => Path.Combine(folder, NameOf(part));

    private sealed class PartsStream(SpooledMessage message, Manifest manifest) : Stream
    {
        public override bool CanRead => true;

        public override bool CanSeek => true;

        public override bool CanWrite => false;

        public override long Length => manifest.Length;

        public override long Position { get; set; }

        public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

        public override int Read(Span<byte> buffer)
        {
            if (Position >= Length || buffer.IsEmpty)
            {
                return 0;
            }

            ObjectDisposedException.ThrowIf(message.IsDeleted, typeof(ReceivedMessage));
            (int part, int within) = ((int)(Position / manifest.PartBytes), (int)(Position % manifest.PartBytes));
            using Microsoft.Win32.SafeHandles.SafeFileHandle file = File.OpenHandle(message.PathOf(part));
            int count = RandomAccess.Read(file, buffer[..Math.Min(buffer.Length, manifest.LengthOf(part) - within)], within);
            Position += count;
            return count > 0 ? count : throw new EndOfStreamException($"Part {part} of a large message is too short.");
        }

        public override long Seek(long offset, SeekOrigin origin) =>
            Position = offset + origin switch { SeekOrigin.Begin => 0, SeekOrigin.Current => Position, _ => Length };

        public override void Flush()
        {
        }

        public override void SetLength(long value) => throw new NotSupportedException();

        public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();
    }
}
