using Bft.Protocol.Receiving;

namespace Bft.Protocol.Tests.Receiving;

public sealed class ReceiverOptionsTests
{
    private static readonly ReceiverOptions Least = new() { BufferedBytesMax = 0, HandOverBytesMax = 0, StreamsMax = 1, HandOverTicks = 1, LagTicks = 1, CatchUpTicks = 1, RetryMaxTicks = 1 };

    public static TheoryData<string, object> Illegal => new()
    {
        { "bufferedBytesMax", Least with { BufferedBytesMax = -1 } },
        { "handOverBytesMax", Least with { HandOverBytesMax = -1 } },
        { "streamsMax", Least with { StreamsMax = 0 } },
        { "handOverTicks", Least with { HandOverTicks = 0 } },
        { "lagTicks", Least with { LagTicks = 0 } },
        { "catchUpTicks", Least with { LagTicks = 2, RetryMaxTicks = 2 } },
        { "retryMaxTicks", Least with { HandOverTicks = 2 } },
        { "retryMaxTicks", Least with { LagTicks = 2, CatchUpTicks = 2 } },
    };

    [Theory]
    [MemberData(nameof(Illegal))]
    public void One_below_its_least_is_named(string name, object options) =>
        Assert.StartsWith(name, ((ReceiverOptions)options).WhyIllegal(), StringComparison.Ordinal);

    [Fact]
    public void The_least_and_the_defaults_are_legal()
    {
        Assert.Null(Least.WhyIllegal());
        Assert.Null(ReceiverOptions.Default.WhyIllegal());
    }

    [Fact]
    public void The_defaults_are_what_their_documentation_says()
    {
        const int MiB = 1024 * 1024;
        Assert.Equal((64L * MiB, 16L * MiB, 524_288), (ReceiverOptions.Default.BufferedBytesMax, ReceiverOptions.Default.HandOverBytesMax, ReceiverOptions.Default.StreamsMax));
    }
}
