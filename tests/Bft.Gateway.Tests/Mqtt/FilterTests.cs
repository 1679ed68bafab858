namespace Bft.Gateway.Tests;

public sealed class FilterTests
{
    [Theory]
    [InlineData("a/+/#", "a/+/#")]
    [InlineData("$share/g/a/#", "a/#")]
    [InlineData("$share/g", null)]
    [InlineData("$share//a", null)]
    [InlineData("$share/+/a", null)]
    [InlineData("a/#/b", null)]
    [InlineData("a+", null)]
    public void A_filter_gives_its_pattern_only_if_it_is_valid(string text, string? pattern) =>
        Assert.Equal(pattern, Filter.PatternOf(text));

    [Fact]
    public void Only_users_with_the_same_topics_share_a_group()
    {
        Assert.Equal(FilterOf("$share/g/#", "a", "b").GroupKey, FilterOf("$share/g/#", "b", "a").GroupKey);
        Assert.NotEqual(FilterOf("$share/g/#", "a", "b").GroupKey, FilterOf("$share/g/#", "a").GroupKey);
    }

    private static Filter FilterOf(string text, params string[] topics) => new(text, 1, NoLocal: false, RetainAsPublished: false, 0, topics);
}
