namespace Bft.Cli.Tests.Publishing;

/// <summary>Gives at most so many bytes at a time, as a pipe does.</summary>
internal sealed class PieceStream(byte[] content, int pieceBytes) : MemoryStream(content)
{
    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        base.ReadAsync(buffer.Length > pieceBytes ? buffer[..pieceBytes] : buffer, cancellationToken);
}
