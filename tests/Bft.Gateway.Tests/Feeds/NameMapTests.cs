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

    [Theory]
    [InlineData("site-7/door", "site-7 door")]
    [InlineData("site-7/special/x", "site-7/special x")]
    [InlineData("fleet/a/b/c", "fleet/a b/c")]
    [InlineData("fleet", "site-root fleet")]
    [InlineData("fleet//c", "site-root fleet//c")]
    [InlineData("site-root/x", "site-root site-root/x")]
    public void A_star_stands_for_the_rest_of_its_level(string name, string place)
    {
        NameMap names = new([new("site-*"), new("fleet/*"), new("site-7/special")], new("site-root"));
        (Topic topic, string subject) = names.Resolve(name)!.Value;

        Assert.Equal((place, name), ($"{topic} {subject}", names.NameOf(topic, subject)));
        Assert.False(names.Serves(new Topic("fleet/a/b")));
        Assert.Equal(["site-*", "fleet/b", "site-root"], names.SpannedBy("+/b/#"));
        Assert.Null(new NameMap([new("*")], root: null).Resolve("$SYS/x"));
    }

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
    [InlineData("a", "x\ty")]
    [InlineData("a", "x\u0085")]
    [InlineData("a", "x\uFDD0")]
    public void A_subject_gets_no_name_of_another_topic_and_no_invalid_one(string topic, string subject) =>
        Assert.Null(_names.NameOf(new Topic(topic), subject));

    [Theory]
    [InlineData("#", "a a/b root")]
    [InlineData("a/#", "a a/b")]
    [InlineData("a/x", "a")]
    [InlineData("+", "a root")]
    [InlineData("x/#", "root")]
    public void A_filter_spans_the_topics_that_can_match_it(string filter, string topics) =>
        Assert.Equal(topics, string.Join(' ', _names.SpannedBy(filter)));
}
