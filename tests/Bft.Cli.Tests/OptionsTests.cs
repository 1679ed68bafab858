using System.CommandLine;

namespace Bft.Cli.Tests;

public sealed class OptionsTests
{
    [Theory]
    [InlineData("2", 2_000)]
    [InlineData("0.5", 500)]
    [InlineData("1500ms", 1_500)]
    [InlineData("30s", 30_000)]
    [InlineData("1.5m", 90_000)]
    [InlineData("2h", 7_200_000)]
    [InlineData("2147483647ms", int.MaxValue)]
    [InlineData("50d", null)]
    [InlineData("1.500", 1_500)]
    [InlineData("1,5", null)]
    [InlineData("1h 30", null)]
    [InlineData("1_000", 1_000_000)]
    [InlineData("1h30m", 5_400_000)]
    [InlineData("10 Seconds", 10_000)]
    [InlineData("0", null)]
    [InlineData("-1s", null)]
    [InlineData("1e3", null)]
    [InlineData("1d", 86_400_000)]
    [InlineData("ms", null)]
    [InlineData("", null)]
    public void A_time_is_seconds_or_has_its_unit_and_is_above_0(string text, int? milliseconds) =>
        Assert.Equal(milliseconds is { } expected ? TimeSpan.FromMilliseconds(expected) : null, Options.TryParseTime(text));

    [Fact]
    public void A_time_may_be_a_month_long() => Assert.Equal(TimeSpan.FromDays(30), Options.TryParseTime("30 days"));

    [Theory]
    [InlineData("subscribe news --count 1_000", "--count", 1000L)]
    [InlineData("subscribe news --count 1,000,000", "--count", 1_000_000L)]
    [InlineData("node --scrub 1GiB", "--scrub", 1024)]
    [InlineData("node --scrub 32MiB/s", "--scrub", 32)]
    [InlineData("node --scrub 1KB", "--scrub", 1)] // not 0, which would turn the scrub off
    [InlineData("node --scrub -1", "--scrub", -1)]
    [InlineData("node", "--scrub", 16)]
    public void Numbers_may_have_separators_and_sizes_a_unit(string words, string option, object expected)
    {
        ParseResult parse = BftCommand.Parse(words.Split(' '));

        Assert.Empty(parse.Errors);
        Assert.Equal(expected, expected is long ? parse.GetValue<long?>(option) : (object)parse.GetValue<int>(option));
    }

    [Theory]
    [InlineData("subscribe news --count 1.000", "--count takes a number, not '1.000'.")]
    [InlineData("init --port 99999999999", "--port: 99999999999 is too large.")]
    [InlineData("init --port \u001b[2J", @"not '\x1b[2J'")]
    [InlineData("status --timeout \u202e1s", @"'\u202e1s' is not a valid duration")]
    public void A_bad_value_is_quoted_safely(string words, string problem)
    {
        Assert.Contains(problem, UsageProblem.Of(BftCommand.Parse(words.Split(' '))), StringComparison.Ordinal);
    }
}
