namespace Bft.Client;

/// <summary>Reads a stream's first bytes at once, and gives them again. A pipe cannot seek.</summary>
internal sealed class PeekedStream : Stream
{
    private readonly Stream _input;
    private int _given;

    public PeekedStream(Stream input, int length)
    {
        byte[] start = new byte[length];
        _input = input;
        Start = start[..input.ReadAtLeast(start, length, throwOnEndOfStream: false)];
    }

    public byte[] Start { get; }

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public override int Read(Span<byte> buffer)
    {
        if (_given == Start.Length)
        {
            return _input.Read(buffer);
        }

        int count = Math.Min(buffer.Length, Start.Length - _given);
        Start.AsSpan(_given, count).CopyTo(buffer);
        _given += count;
        return count;
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override void Flush()
    {
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();
}
