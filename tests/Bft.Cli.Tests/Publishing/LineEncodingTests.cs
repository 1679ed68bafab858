using System.Text;
using Bft.Cli.Publishing;

namespace Bft.Cli.Tests.Publishing;

public sealed class LineEncodingTests
{
    private const string Text = "one é\r\n上ਊ 😀\nlast";

    public static TheoryData<string, bool> Forms => new()
    {
        { "utf-16le", true }, { "utf-16le", false }, { "utf-16be", true }, { "utf-16be", false },
        { "utf-32le", true }, { "utf-32le", false }, { "utf-32be", true }, { "utf-32be", false },
    };

    [Theory]
    [MemberData(nameof(Forms))]
    public async Task Text_that_needs_converting_is_stopped_with_the_option_that_converts_it(string name, bool hasMark)
    {
        byte[] input = Encode(name, hasMark, Text);

        CommandException stopped = await Assert.ThrowsAsync<CommandException>(() => CheckAsync(input));

        Assert.Contains($"--encoding {name} ", stopped.Message, StringComparison.Ordinal);
        foreach (string choice in new[] { name, name.TrimEnd('l', 'b', 'e'), "auto" })
        {
            Assert.Equal(Text, await ConvertAsync(input, choice, int.MaxValue));
        }

        Assert.Equal(Text, await ConvertAsync(input, name, pieceBytes: 1));
    }

    [Theory]
    [InlineData("utf-16le", "первая\nвторая\n")]
    [InlineData("utf-16be", "第一行文字\n第二行文字\n")]
    public void Other_scripts_are_recognised_without_a_mark(string name, string text) =>
        Assert.Equal(name, TextForm.Of(Encode(name, hasMark: false, text))?.Name);

    [Fact]
    public async Task Lines_that_end_with_carriage_returns_are_stopped_and_can_be_converted()
    {
        byte[] input = "one\rtwo\r"u8.ToArray();

        CommandException stopped = await Assert.ThrowsAsync<CommandException>(() => CheckAsync(input));

        Assert.Contains("carriage return", stopped.Message, StringComparison.Ordinal);
        Assert.Equal("one\ntwo\n", await ConvertAsync(input, "UTF8", int.MaxValue));
        Assert.Equal("one\ntwo\n", await ConvertAsync(input, "utf-8", pieceBytes: 1));
    }

    [Theory]
    [InlineData("")]
    [InlineData("a\n")]
    [InlineData("one\r")]
    [InlineData("one\r\ntwo\r\n")]
    [InlineData("10 %\r100 %\ndone\n")]
    [InlineData("caf\u00e9\n")]
    [InlineData("a zero \0 in a line\n")]
    [InlineData("\0\u0001\u00ff\u00fe\n\u0080\n\0")]
    public async Task Other_bytes_pass_unread(string text)
    {
        byte[] input = Encoding.Latin1.GetBytes(text);

        Assert.Equal(input, await CheckAsync(input));
    }

    [Fact]
    public void Random_bytes_are_not_taken_for_text()
    {
        Random random = new(8);
        byte[] input = new byte[4096];
        for (int i = 0; i < 100; i++)
        {
            random.NextBytes(input);
            Assert.Null(TextForm.Of(input));
        }
    }

    [Fact]
    public async Task A_code_page_is_converted_and_a_wrong_name_is_refused()
    {
        Assert.Equal("5 €\n", await ConvertAsync([(byte)'5', (byte)' ', 0x80, (byte)'\n'], "cp1252", int.MaxValue));
        Assert.Null(LineEncoding.TryParse("klingon"));
        await Assert.ThrowsAsync<CommandException>(() => ConvertAsync(Encode("utf-16le", hasMark: true, Text), "latin1", int.MaxValue));
    }

    [Fact]
    public async Task The_text_before_an_invalid_byte_comes_first()
    {
        await using ConvertedText text = new(new MemoryStream([.. "one\ntw"u8, 0xff, .. "o\n"u8]), LineEncoding.TryParse("utf-8")!);
        byte[] buffer = new byte[100];

        Assert.Equal("one\ntw"u8.ToArray(), buffer[..await text.ReadAsync(buffer)]);
        await Assert.ThrowsAsync<DecoderFallbackException>(() => text.ReadAsync(buffer).AsTask());
    }

    private static byte[] Encode(string name, bool hasMark, string text) => Encoding.GetEncoding(name).GetBytes((hasMark ? "\ufeff" : "") + text);

    private static async Task<byte[]> CheckAsync(byte[] input)
    {
        LineReader lines = new(new MemoryStream(input), 1000);
        await LineCheck.RunAsync(lines, 1000, note => Assert.Fail(note.ToString()), TimeProvider.System, CancellationToken.None);
        return lines.Unread.ToArray();
    }

    private static async Task<string> ConvertAsync(byte[] input, string name, int pieceBytes)
    {
        await using ConvertedText text = new(new PieceStream(input, pieceBytes), LineEncoding.TryParse(name)!);
        using MemoryStream converted = new();
        await text.CopyToAsync(converted);
        return Encoding.UTF8.GetString(converted.ToArray());
    }
}
