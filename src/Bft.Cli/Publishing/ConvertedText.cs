using System.Text;
using Bft.Cli.Files;

namespace Bft.Cli.Publishing;

/// <summary>Reads text as UTF-8 without a byte-order mark. A carriage return on its own becomes a line feed.</summary>
/// <remarks>
/// The framework's transcoding stream drops the valid text that precedes an error in its buffer. This one returns that
/// text first, so that the error can name its line.
/// </remarks>
internal sealed class ConvertedText(Stream source, LineEncoding choice) : ReadOnlyStream(source)
{
    /// <summary>Stands for invalid bytes. Unicode reserves this code point for such internal use.</summary>
    private const string Invalid = "\uffff";

    private readonly byte[] _input = new byte[64 * 1024];
    private Decoder? _decoder;
    private string _encodingName = "";
    private ReadOnlyMemory<byte> _converted;
    private bool _hasPendingReturn;
    private bool _isInvalid;
    private bool _isAtEnd;

    /// <exception cref="DecoderFallbackException">The next bytes are not valid. The message is the encoding's name.</exception>
    /// <exception cref="CommandException">The input is in another encoding than the one that was named.</exception>
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (_converted.IsEmpty && !_isInvalid && !_isAtEnd)
        {
            int read = await Source.ReadAsync(_input, cancellationToken);
            _isAtEnd = read == 0;
            while (_decoder is null && !_isAtEnd && read < TextForm.MarkBytesMax && _input[read - 1] != '\n')
            {
                int more = await Source.ReadAsync(_input.AsMemory(read), cancellationToken);
                _isAtEnd = more == 0;
                read += more;
            }

            _converted = Convert(_input.AsSpan(0, read));
        }

        if (_converted.IsEmpty && _isInvalid)
        {
            throw new DecoderFallbackException(_encodingName);
        }

        int length = Math.Min(buffer.Length, _converted.Length);
        _converted[..length].CopyTo(buffer);
        _converted = _converted[length..];
        return length;
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    private byte[] Convert(ReadOnlySpan<byte> bytes)
    {
        if (_decoder is null)
        {
            Encoding encoding = (Encoding)choice.For(bytes).Clone();
            encoding.DecoderFallback = new DecoderReplacementFallback(Invalid);
            _decoder = encoding.GetDecoder();
            _encodingName = encoding.WebName;
            bytes = bytes.StartsWith(encoding.Preamble) ? bytes[encoding.Preamble.Length..] : bytes;
        }

        int pending = _hasPendingReturn ? 1 : 0;
        Span<char> text = new char[pending + _decoder.GetCharCount(bytes, _isAtEnd)];
        text[..pending].Fill('\r');
        text = text[..(pending + _decoder.GetChars(bytes, text[pending..], _isAtEnd))];
        if (text.IndexOf(Invalid[0]) is >= 0 and int invalid)
        {
            _isInvalid = true;
            text = text[..invalid];
        }

        // Only the next character tells whether a carriage return is the first half of CR LF.
        _hasPendingReturn = text is [.., '\r'] && !_isAtEnd && !_isInvalid;
        for (int i = 0; i < text.Length; i++)
        {
            if (text[i] == '\r' && text[(i + 1)..] is not ['\n', ..])
            {
                text[i] = '\n';
            }
        }

        return Encoding.UTF8.GetBytes(text[..^(_hasPendingReturn ? 1 : 0)].ToArray());
    }
}
