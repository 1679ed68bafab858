using Bft.Cli.Files;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Cli.Proofs;

/// <summary>Compares payloads, in order, with the bytes of one file.</summary>
internal sealed class PayloadComparison(string path) : IDisposable
{
    private readonly BufferedStream _file = new(InputFile.Open(path, "the payload file", ExitCode.Usage));
    private readonly byte[] _buffer = new byte[64 * 1024];
    private long _compared;

    /// <exception cref="CommandException">The file says something else there.</exception>
    public void Append(ReadOnlySpan<byte> payload)
    {
        while (!payload.IsEmpty)
        {
            Span<byte> expected = _buffer.AsSpan(0, Math.Min(_buffer.Length, payload.Length));
            int read = _file.ReadAtLeast(expected, expected.Length, throwOnEndOfStream: false);
            int same = payload.CommonPrefixLength(expected[..read]);
            _compared += same;
            if (same < expected.Length)
            {
                throw new CommandException(
                    ExitCode.Invalid,
                    read < expected.Length && same == read
                        ? $"the receipts are valid, but {path} is shorter than the messages: it ends after {_compared} bytes."
                        : $"the receipts are valid, but {path} differs from the messages at byte {_compared}.");
            }

            payload = payload[same..];
        }
    }

    /// <exception cref="CommandException">The file does not go on with the large message.</exception>
    public void AppendLarge(in Message manifest, long length) => _compared += LargeMessages.Matches(manifest, _file)
        ? length
        : throw new CommandException(ExitCode.Invalid, $"the receipt is valid, but {path} differs from the large message of {length} bytes.");

    /// <exception cref="CommandException">The file goes on.</exception>
    public void Complete()
    {
        if (_file.ReadByte() >= 0)
        {
            // A pipe has no length.
            FileInfo file = new(path);
            string total = file is { Exists: true, LinkTarget: null } && file.Length > _compared ? $" of the {file.Length}" : "";
            throw new CommandException(
                ExitCode.Invalid,
                $"the receipts are valid, but they cover only the first {_compared}{total} bytes in {path}.");
        }
    }

    public void Dispose() => _file.Dispose();
}
