using System.Text;
using Bft.Protocol.Bodies;

namespace Bft.Messaging.Tests;

public sealed class EnvelopeTests
{
    [Fact]
    public void The_headers_have_their_documented_form_and_come_back()
    {
        Envelope sent = new()
        {
            Type = MessageType.Response,
            Id = "ü-7",
            InReplyTo = "6",
            Time = DateTimeOffset.FromUnixTimeMilliseconds(1000),
            Expires = DateTimeOffset.FromUnixTimeMilliseconds(2500),
        };

        Message message = sent.Wrap(With("bft-later=x"));

        Assert.Equal(
            ["bft-type=response", "bft-id=ü-7", "bft-re=6", "bft-time=1000", "bft-expires=2500", "bft-later=x"],
            message.Headers!.Select(header => $"{header.Name}={Encoding.UTF8.GetString(header.Value.Span)}"));
        Assert.Null(Envelope.Read(message, out Envelope read));
        Assert.Equal(sent, read);
    }

    [Theory]
    [InlineData("bft-id=1", "bft-id=1")]
    [InlineData("bft-id=")]
    [InlineData("bft-type=Request")]
    [InlineData("bft-type=")]
    [InlineData("bft-time=")]
    [InlineData("bft-time=-1")]
    [InlineData("bft-time=12 ")]
    [InlineData("bft-id=1", "bft-expires=253402300800000")]
    [InlineData("bft-expires=99999999999999999999999")]
    public void A_repeated_or_malformed_header_is_named_and_nothing_of_the_envelope_counts(params string[] headers)
    {
        string? problem = Envelope.Read(With(headers), out Envelope envelope);

        Assert.Contains(headers[^1].Split('=')[0], problem, StringComparison.Ordinal);
        Assert.Same(Envelope.None, envelope);
    }

    [Fact]
    public void What_a_reader_would_reject_cannot_be_sent()
    {
        Assert.ThrowsAny<ArgumentException>(() => Envelope.None.Wrap(With("bft-id=1")));
        Assert.ThrowsAny<ArgumentException>(() => new Envelope { Id = "" }.Wrap(default));
        Assert.ThrowsAny<ArgumentException>(() => new Envelope { Id = new string('x', 256) }.Wrap(default));
        Assert.ThrowsAny<ArgumentException>(() => new Envelope { Id = "\ud800" }.Wrap(default));
    }

    private static Message With(params string[] headers) => new()
    {
        Headers = [.. headers.Select(header => header.Split('=')).Select(parts => new MessageHeader(parts[0], Encoding.UTF8.GetBytes(parts[1])))],
    };
}
