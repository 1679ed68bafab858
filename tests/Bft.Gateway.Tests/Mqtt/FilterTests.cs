using Bft.Messaging;
using Bft.Protocol.Model;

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

    [Theory]
    [InlineData("t/+", "t/a", true)]
    [InlineData("t/+", "t/a/b", false)]
    [InlineData("t/#", "t", true)]
    [InlineData("$share/g/t/#", "t/a", true)]
    [InlineData("#", "$SYS/a", false)]
    [InlineData("+/a", "$SYS/a", false)]
    [InlineData("$SYS/#", "$SYS/a", true)]
    [InlineData("#", null, false)]
    public void A_filter_matches_as_MQTT_says(string text, string? name, bool matches) =>
        Assert.Equal(matches, FilterOf(text, "t").Matches(EntryOf(name, Envelope.None)));

    [Fact]
    public void A_filter_matches_no_expired_message_and_none_of_a_topic_that_its_user_may_not_read()
    {
        Assert.False(FilterOf("#", "t").Matches(EntryOf("t", new Envelope { Expires = DateTimeOffset.UnixEpoch })));
        Assert.False(FilterOf("#", "other").Matches(EntryOf("t", Envelope.None)));
    }

    [Fact]
    public void Only_users_with_the_same_topics_share_a_group()
    {
        Assert.Equal(FilterOf("$share/g/#", "a", "b").GroupKey, FilterOf("$share/g/#", "b", "a").GroupKey);
        Assert.NotEqual(FilterOf("$share/g/#", "a", "b").GroupKey, FilterOf("$share/g/#", "a").GroupKey);
    }

    private static Filter FilterOf(string text, params string[] topics) => new(text, 1, NoLocal: false, RetainAsPublished: false, 0, topics);

    private static Entry EntryOf(string? name, Envelope envelope) =>
        new() { Topic = new Topic("t"), Publisher = default, Message = default, Envelope = envelope, Name = name };
}
