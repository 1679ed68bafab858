using System.Text.RegularExpressions;

namespace Bft.Style.Tests;

public sealed partial class LogEventTests
{
    [Fact]
    public void The_operations_page_lists_every_log_event_with_its_id_and_level()
    {
        string[] logged = [.. Declaration().Matches(Repository.Text("src/Bft.Node/Diagnostics/LogEvents.cs")).Select(Summary)];
        string[] listed = [.. Row().Matches(Repository.Text("docs/operations.md")).Select(Summary)];

        Assert.NotEmpty(logged);
        Assert.Equal(logged, listed);

        static string Summary(Match match) => $"{match.Groups["id"]} {match.Groups["name"]} {match.Groups["level"].Value.ToUpperInvariant()}";
    }

    [GeneratedRegex(@"LoggerMessage\((?<id>\d+), LogLevel\.(?<level>\w+),.*?partial void (?<name>\w+)", RegexOptions.Singleline)]
    private static partial Regex Declaration();

    [GeneratedRegex(@"^\| (?<id>\d+) \| `(?<name>\w+)` \| (?<level>\w+) \|", RegexOptions.Multiline)]
    private static partial Regex Row();
}
