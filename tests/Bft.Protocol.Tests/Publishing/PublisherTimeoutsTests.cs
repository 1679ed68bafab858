using Bft.Protocol.Publishing;

namespace Bft.Protocol.Tests.Publishing;

public sealed class PublisherTimeoutsTests
{
    private static readonly PublisherTimeouts Least = new() { ResendFirstTicks = 1, ResendMaxTicks = 1, HandOverTicks = 1, RetiredTicks = 1 };

    public static TheoryData<string, object> Illegal => new()
    {
        { "resendFirstTicks", Least with { ResendFirstTicks = 0 } },
        { "resendMaxTicks", Least with { ResendFirstTicks = 2 } },
        { "handOverTicks", Least with { HandOverTicks = 0 } },
        { "retiredTicks", Least with { RetiredTicks = 0 } },
    };

    [Theory]
    [MemberData(nameof(Illegal))]
    public void One_below_its_least_is_named(string name, object timeouts) =>
        Assert.StartsWith(name, ((PublisherTimeouts)timeouts).WhyIllegal(), StringComparison.Ordinal);

    [Fact]
    public void The_least_and_the_defaults_are_legal()
    {
        Assert.Null(Least.WhyIllegal());
        Assert.Null(PublisherTimeouts.Default.WhyIllegal());
    }
}
