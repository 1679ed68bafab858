using System.Buffers;
using System.Text;
using Bft.Client;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Gateway.Tests;

/// <summary>Clients may compare these bytes, so the order of the fields, the absent ones and the escapes must stay.</summary>
public sealed class EventWriterTests
{
    private static readonly StreamId Stream = new(new Digest(new byte[Digest.Length]));
    private static readonly string Place = $"\"stream\":\"{Stream}\",\"sequence\":7,\"position\":2";

    [Fact]
    public void A_message_has_its_content_or_its_error_after_the_common_fields()
    {
        string publisher = $"\"event\":\"message\",\"publisher\":\"{default(PublicKey)}\"";
        const string Flags = "\"redelivery\":false,\"possibleRepeat\":false";

        string text = Written(events =>
        {
            events.WriteMessage(EntryOf(error: null), "é", "0~a.1.0");
            events.WriteMessage(EntryOf(Entry.TooLarge), null, null);
        });

        Assert.Equal(
            $$"""
            id: 0~a.1.0
            data: {{{publisher}},"name":"\u00E9",{{Place}},{{Flags}},"subject":"s","headers":[{"name":"h","value":"v"}],"payload":"\u003Ca\n"}

            data: {{{publisher}},"name":null,{{Place}},{{Flags}},"error":"TooLarge"}


            """,
            text);
    }

    [Fact]
    public void Only_a_gap_that_ends_the_stream_has_a_detail()
    {
        SlotsSkipped gap = new(Stream, new Sequence(3), new Sequence(5));

        Assert.Equal(
            $$"""
            event: skipped
            data: {"event":"skipped","stream":"{{Stream}}","first":3,"floor":5}


            """,
            Written(events => events.WriteGap(gap, isEnd: false)));
        Assert.Contains("\"floor\":5,\"detail\":\"Retention ", Written(events => events.WriteGap(gap, isEnd: true)), StringComparison.Ordinal);
    }

    private static Entry EntryOf(string? error) => new()
    {
        Topic = new Topic("t"),
        Publisher = default,
        Message = TestMessages.Of("s", "<a\n", "h=v"),
        Envelope = Envelope.None,
        Position = new MessagePosition(Stream, new Sequence(7), 2),
        Error = error,
    };

    private static string Written(Action<EventWriter> write)
    {
        ArrayBufferWriter<byte> output = new();
        using EventWriter events = new(output);
        write(events);
        return Encoding.UTF8.GetString(output.WrittenSpan);
    }
}
