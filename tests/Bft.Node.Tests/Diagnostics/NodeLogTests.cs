using System.Text.Json;
using Bft.Protocol.Membership;
using Microsoft.Extensions.Logging;

namespace Bft.Node.Tests.Diagnostics;

public sealed class NodeLogTests : IDisposable
{
    private const string Hostile = "a\nb\u001b[2J\u202ec";
    private const string Escaped = @"a\x0ab\x1b[2J\u202ec";
    private readonly StringWriter _output = new();

    public void Dispose() => _output.Dispose();

    [Fact]
    public void Text_labels_only_warnings_and_errors_and_escapes_what_others_wrote()
    {
        NodeLog log = new(_output, new WitnessIndex(2));

        log.PeerConnected(1);
        log.PeerLost(1, Hostile);

        Assert.Equal(
            $"witness 2 Connected to peer 1.\nwitness 2 warning[302]: Lost the connection to peer 1: {Escaped}\n", _output.ToString());
    }

    [Fact]
    public void Json_has_the_level_the_event_and_its_values()
    {
        new NodeLog(_output, new WitnessIndex(2), LogFormat.Json).PeerLost(1, Hostile);

        using JsonDocument line = JsonDocument.Parse(_output.ToString());
        Assert.InRange(DateTimeOffset.UtcNow - line.RootElement.GetProperty("time").GetDateTimeOffset(), TimeSpan.Zero, TimeSpan.FromHours(1));
        Assert.Equal(
            ["level=warning", "eventId=302", "event=PeerLost", "witness=2", $"message=Lost the connection to peer 1: {Escaped}", "peer=1", $"reason={Escaped}"],
            line.RootElement.EnumerateObject().Skip(1).Select(field => $"{field.Name}={field.Value}"));
        Assert.Equal(1, line.RootElement.GetProperty("peer").GetInt32());
    }

    [Fact]
    public void Events_below_the_level_are_left_out_and_an_exception_takes_one_line()
    {
        NodeLog log = new(_output, new WitnessIndex(2), lowest: LogLevel.Error);

        log.PeerLost(1, "why");
        log.CallDefect(new InvalidOperationException("first\nsecond"));

        Assert.Matches(@"^witness 2 error\[110\]: .*first second\n$", _output.ToString());
    }
}
