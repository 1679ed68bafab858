using Bft.Protocol.Model;

namespace Bft.Gateway.Tests;

public sealed class NameMapTests
{
    private readonly NameMap _names = new([new Topic("a"), new Topic("a/b")], new Topic("root"));

    [Theory]
    [InlineData("a", "a", "")]
    [InlineData("a/x/y", "a", "x/y")]
    [InlineData("a/b/c", "a/b", "c")]
    [InlineData("a/bc", "a", "bc")]
    [InlineData("ab", "root", "ab")]
    public void A_name_belongs_to_the_longest_topic_that_begins_it(string name, string topic, string subject) =>
        Assert.Equal((new Topic(topic), subject), _names.Resolve(name));

    [Fact]
    public void A_name_is_refused_if_it_has_no_topic_or_would_come_back_changed()
    {
        Assert.Null(new NameMap([new Topic("a")], root: null).Resolve("b"));
        Assert.Null(_names.Resolve("a/"));
    }

    [Theory]
    [InlineData("root", "a/x")]
    [InlineData("a", "b/c")]
    [InlineData("a", "x/+")]
    public void A_subject_gets_no_name_of_another_topic_and_no_invalid_one(string topic, string subject) =>
        Assert.Null(_names.NameOf(new Topic(topic), subject));

    [Theory]
    [InlineData("#", "a/b a root")]
    [InlineData("a/#", "a/b a")]
    [InlineData("a/x", "a")]
    [InlineData("+", "a root")]
    [InlineData("x/#", "root")]
    public void A_filter_spans_the_topics_that_can_match_it(string filter, string topics) =>
        Assert.Equal(topics, string.Join(' ', _names.SpannedBy(filter)));
}
