using System.Text;
using System.Text.Json;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Cli.Tests.Output;

public sealed class TerminalTextTests
{
    [Fact]
    public void Only_a_literal_starts_a_new_line()
    {
        string value = "a\n✓ forged\u001b[2J\u202e";

        TerminalText text = $"first {value}\nsecond {1234:N0} {"x",-2}|{"y",2}";

        Assert.Equal("first a\\x0a✓ forged\\x1b[2J\\u202e\nsecond 1,234 x | y", text.ToString());
        Assert.Equal(@"a\x0ab", TerminalText.Line("a\nb").ToString());
        Assert.Equal("a\\x0ab\nc", TerminalText.Lines(["a\nb", "c"]).ToString());
    }

    [Fact]
    public void Json_has_no_raw_control_character_or_bidirectional_mark_and_keeps_its_value()
    {
        string value = "é€ب" + string.Concat(Enumerable.Range(0, 0x3000).Select(code => (char)code).Where(PlainText.NeedsEscape));
        using MemoryStream output = new();
        using JsonLines json = new(output);

        json.Write(new ErrorEvent(1, value));
        json.Write(new MessageEvent(
            "message", "", null, "", 0, 0, null, false, null, null, null, new ContentJson(new Message(Encoding.UTF8.GetBytes(value)))));

        Assert.All(Encoding.UTF8.GetString(output.ToArray()).TrimEnd('\n').Split('\n'), (line, index) =>
        {
            Assert.DoesNotContain(line, PlainText.NeedsEscape);
            Assert.Contains("é€ب", line, StringComparison.Ordinal);
            Assert.Equal(value, JsonElement.Parse(line).GetProperty(index == 0 ? "message" : "payload").GetString());
        });
    }

    [Fact]
    public void A_payload_cannot_forge_a_line_or_steer_a_terminal()
    {
        Assert.Equal(@"a\x0aclient 0:1  b\u2066", PayloadText.AsLine("a\nclient 0:1  b\u2066\n"u8));
        Assert.Equal("é\r\n\\x0d\\x1b\\u202e\\x9b\n", PayloadText.WithLineEnds([.. "é\r\n\r\u001b\u202e"u8, 0x9b, 0x0a]));
    }

    [Theory]
    [InlineData("orders.*", true)]
    [InlineData("*", true)]
    [InlineData("orders.>", true)]
    [InlineData("orders/#", true)]
    [InlineData("home/+/light", true)]
    [InlineData("orders.eu", false)]
    [InlineData("c#", false)]
    [InlineData("c++/news", false)]
    public void Patterns_of_other_systems_get_a_note(string topic, bool isNoted) =>
        Assert.Equal(isNoted, Wildcards.NoteFor(topic) is not null);
}
