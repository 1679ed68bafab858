using System.Text;

namespace Bft.Cli.Publishing;

/// <summary>The value of --encoding.</summary>
internal sealed class LineEncoding
{
    private readonly string _name;
    private readonly Encoding? _named;

    private LineEncoding(string name, Encoding? named) => (_name, _named) = (name, named);

    /// <summary>Publishes the bytes as they are, whatever they look like.</summary>
    public static LineEncoding Bytes { get; } = new("bytes", null);

    /// <summary>Returns null if the name is not known.</summary>
    public static LineEncoding? TryParse(string name)
    {
        string plain = name.ToLowerInvariant().Replace("-", "", StringComparison.Ordinal).Replace("_", "", StringComparison.Ordinal);
        return plain switch
        {
            "bytes" or "raw" or "binary" => Bytes,
            "auto" => new LineEncoding("auto", null),
            "utf8" or "utf8bom" or "utf8sig" => Find("utf-8"),
            "utf16" or "utf16le" or "utf16be" or "utf32" or "utf32le" or "utf32be" => Find($"utf-{plain[3..]}"),
            "latin1" => Find(plain),
            ['c', 'p', '1', '2', '5', _] => Find($"windows-{plain[2..]}"),
            _ => Find(name),
        };
    }

    /// <summary>Chooses the encoding for an input that starts with these bytes.</summary>
    /// <exception cref="CommandException">The input is visibly in another encoding than the one that was named.</exception>
    public Encoding For(ReadOnlySpan<byte> start)
    {
        TextForm? found = TextForm.Of(start);
        if (found is null)
        {
            return _named ?? Encoding.UTF8;
        }

        // The names utf-16 and utf-32 leave the byte order open.
        return _named is null || _named.CodePage == found.Encoding.CodePage || found.Name[..^2] == _name
            ? found.Encoding
            : throw new CommandException(
                ExitCode.Usage,
                $"--encoding says {_name}, but the input is {found.Name.ToUpperInvariant()} text. Pass --encoding {found.Name}.");
    }

    private static LineEncoding? Find(string name)
    {
        try
        {
            return new LineEncoding(name, CodePagesEncodingProvider.Instance.GetEncoding(name) ?? Encoding.GetEncoding(name));
        }
        catch (Exception unknown) when (unknown is ArgumentException or NotSupportedException)
        {
            return null;
        }
    }
}
