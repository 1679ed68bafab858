namespace Bft.Configuration.Tests;

public sealed class DirectoryFileLimitsTests
{
    [Theory]
    [InlineData("topics:\n", "  t: {}\n", 100_000, "more than 100000 entries")]
    [InlineData("clients:\n", "  - {}\n", 100_000, "more than 100000 entries")]
    [InlineData("topics:\n  t:\n    read:\n", "      - alice\n", 256, "at most 256 clients")]
    public void Reading_stops_at_the_first_item_beyond_a_limit(string head, string item, int max, string problem)
    {
        using StringReader text = new(head + string.Concat(Enumerable.Repeat(item, max + 10_000)));

        string message = Assert.Throws<ClusterFileException>(() => DirectoryFileLimits.Check(text, "f")).Message;

        Assert.StartsWith($"f:{head.Count(one => one == '\n') + max + 1}:", message, StringComparison.Ordinal);
        Assert.Contains(problem, message, StringComparison.Ordinal);
        Assert.NotEmpty(text.ReadToEnd());
    }
}
