using Bft.Protocol.Bodies;

namespace Bft.Protocol.Tests.Bodies;

public sealed class SubjectFilterTests
{
    [Theory]
    [InlineData("fx/eur/usd", "fx/eur/usd", true)]
    [InlineData("fx/eur/usd", "FX/eur/usd", false)]
    [InlineData("fx/eur", "fx/eur/usd", false)]
    [InlineData("fx/eur/usd", "fx/eur", false)]
    [InlineData("fx/+/usd", "fx/eur/usd", true)]
    [InlineData("fx/+/usd", "fx//usd", true)]
    [InlineData("fx/+/usd", "fx/a/b/usd", false)]
    [InlineData("fx/+", "fx", false)]
    [InlineData("fx/+", "fx/", true)]
    [InlineData("+", "/fx", false)]
    [InlineData("+", "", true)]
    [InlineData("fx/#", "fx", true)]
    [InlineData("fx/#", "fx/eur/usd", true)]
    [InlineData("fx/#", "fxx", false)]
    [InlineData("#", "", true)]
    [InlineData("fx.*", "fx.eur", false)]
    [InlineData("fx/eur", "fx/#", false)]
    public void Patterns_match_as_in_MQTT(string pattern, string subject, bool matches) =>
        Assert.Equal(matches, new SubjectFilter("other", pattern).Matches(subject));

    [Theory]
    [InlineData("")]
    [InlineData("fx/#/usd")]
    [InlineData("fx#")]
    [InlineData("fx.+")]
    public void A_misplaced_wildcard_is_refused(string pattern) => Assert.Throws<ArgumentException>(() => new SubjectFilter(pattern));

    [Fact]
    public void The_size_of_a_filter_is_bounded()
    {
        Assert.NotNull(SubjectFilter.WhyIllegal([]));
        Assert.NotNull(SubjectFilter.WhyIllegal([new string('ü', 128)]));
        Assert.NotNull(SubjectFilter.WhyIllegal([.. Enumerable.Repeat("a", 65)]));
        Assert.Null(SubjectFilter.WhyIllegal([.. Enumerable.Repeat(new string('a', 255), 64)]));
    }
}
