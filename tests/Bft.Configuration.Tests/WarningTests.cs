using static Bft.Configuration.Tests.ClusterFileTests;

namespace Bft.Configuration.Tests;

public sealed class WarningTests
{
    [Theory]
    [InlineData("retainBytes: 0", 1)]
    [InlineData("retainBytes: 0GB", 1)]
    [InlineData("retainAge: 0d", 1)]
    [InlineData("retainAge: 0", 1)]
    [InlineData("retainBytes: 0, retainHistoryAge: 30d", 1)]
    [InlineData("retainAge: 0s, retainHistoryAge: 30d", 1)]
    [InlineData("retainBytes: 0, retainAge: 0d, retainHistoryAge: 0d", 3)]
    public void A_retention_of_0_means_no_limit(string settings, int warnings)
    {
        ClusterFile file = WithTopic($"news: {{{settings}}}");

        TopicPolicy policy = file.PolicyFor(new("news"))!;
        Assert.True(policy is { RetainBytes: null, RetainAge: null, RetainHistoryAge: null }, policy.ToString());
        Assert.Equal(warnings, file.Warnings.Count(warning => warning.Contains("means no limit", StringComparison.Ordinal)));
        Assert.Empty(ClusterFile.Parse(file.ToYaml(), "again").Warnings);
    }

    [Fact]
    public void Settings_that_have_no_effect_are_reported()
    {
        ClusterFile file = WithTopic("news: {retainBytes: 0, retainHistoryAge: 30d}");
        Assert.Contains(file.Warnings, warning => warning.Contains("has no effect in topic 'news'", StringComparison.Ordinal));

        string address = file.Witnesses[0].Address.Authority;
        string text = file.ToYaml().Replace(address, $"user@{address}", StringComparison.Ordinal)
            + $"followers: [{{index: 1, address: 'h:1', key: '{file.Clients[0].Key}', pin: '{file.Witnesses[1].Pin}'}}]\n";
        ClusterFile edited = ClusterFile.Parse(text, "cluster.yaml");

        Assert.Contains("only the host and the port", Assert.Single(edited.Warnings), StringComparison.Ordinal);
        Assert.Contains("index 1 under 'followers' is not used", Assert.Single(EntryNotes.Of(edited)).Text, StringComparison.Ordinal);
        Assert.Equal(file.Witnesses[1], edited.Witnesses[1]);
    }

    [Fact]
    public void A_retention_of_0_leaves_the_other_limits_in_force() => Assert.True(
        WithTopic("news: {retainBytes: 0, retainAge: 1d, retainHistoryAge: 2d}").PolicyFor(new("news"))
            is { RetainBytes: null, RetainAge.Days: 1, RetainHistoryAge.Days: 2 });

    [Theory]
    [InlineData("“audit”", "straight quotes")]
    [InlineData("‘audit’", "straight quotes")]
    [InlineData("audit\"", "straight quotes")]
    [InlineData("orders.>", "'>' is not a wildcard")]
    [InlineData("orders/#", "'#' is not a wildcard")]
    [InlineData("orders#", "'#' is not a wildcard")]
    [InlineData("orders/+/paid", "'+' is not a wildcard")]
    [InlineData("orders.#.*", "'#' is not a wildcard")]
    [InlineData("orders%", "'%' is not a wildcard")]
    [InlineData("orders.", "has no *")]
    [InlineData("^orders.*", "regular expression")]
    [InlineData("orders, audit", "list")]
    [InlineData("\"audit \"", "space")]
    [InlineData("au\u200bdit", "U+200B")]
    [InlineData("orders–eu", "U+2013")]
    [InlineData("orders.＊", "U+FF0A")]
    [InlineData("\"a\\u202eb\"", @"'a\u202eb'")]
    public void A_pattern_that_can_hardly_be_meant_is_refused(string pattern, string advice)
    {
        string error = Assert.Throws<ClusterFileException>(() => WithTopic($"{pattern}: {{}}")).Message;

        Assert.StartsWith($"c.yaml:{Made().ToYaml().Count(letter => letter == '\n') + 1}: ", error, StringComparison.Ordinal);
        Assert.Contains(advice, error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("orders.*")]
    [InlineData("release/*")]
    [InlineData("größe")]
    [InlineData("c++")]
    [InlineData("c#*")]
    [InlineData("issue#12")]
    [InlineData("price>100")]
    [InlineData("l’été à Paris")]
    [InlineData("می\u200cروم")]
    public void Ordinary_patterns_get_no_warning(string pattern) => Assert.Empty(WithTopic($"\"{pattern}\": {{}}").Warnings);

    private static ClusterFile WithTopic(string entry) => ClusterFile.Parse($"{Made().ToYaml()}  {entry}\n", "c.yaml");
}
