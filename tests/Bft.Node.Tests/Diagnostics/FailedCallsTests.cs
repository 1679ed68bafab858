using System.Net;
using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Node.Tests.Diagnostics;

public sealed class FailedCallsTests : IDisposable
{
    private readonly StringWriter _log = new();
    private readonly FailedCalls _calls;

    public FailedCallsTests() => _calls = new FailedCalls(new NodeLog(_log, new WitnessIndex(0)));

    private int Lines => _log.ToString().Count(letter => letter == '\n');

    public void Dispose() => _log.Dispose();

    [Fact]
    public void The_same_line_comes_once_in_ten_minutes()
    {
        _calls.Tell(Key(1), default, "why", 0);
        _calls.Tell(Key(1), default, "why", FailedCalls.MemoryMs - 1);
        Assert.Equal($"witness 0 warning[400]: A call from {Key(1)} failed: why{Environment.NewLine}", _log.ToString());

        _calls.Tell(Key(1), default, "why", FailedCalls.MemoryMs);
        Assert.Equal(2, Lines);
    }

    [Fact]
    public void Neither_strangers_nor_one_key_can_fill_the_log_or_hide_what_others_do_wrong()
    {
        for (int i = 0; i < 100; i++)
        {
            _calls.Tell(null, NetworkPart.Of(new IPEndPoint(new IPAddress([10, 0, 0, (byte)i]), 1)), new string('x', 100_000), 0);
        }

        Assert.Equal(FailedCalls.UnauthenticatedLinesMax, Lines);
        Assert.InRange(_log.ToString().Length, 1, 10_000);

        for (int i = 0; i < 100; i++)
        {
            _calls.Tell(Key(1), default, $"why {i}", 0);
        }

        Assert.Equal(FailedCalls.UnauthenticatedLinesMax + FailedCalls.LinesPerPartyMax, Lines);

        for (int i = 2; i < 100; i++)
        {
            _calls.Tell(Key(i), default, "why", 0);
        }

        Assert.Equal(FailedCalls.LinesMax, Lines);
    }

    private static PublicKey Key(int number) => new([.. Enumerable.Repeat((byte)number, PublicKey.Length)]);
}
