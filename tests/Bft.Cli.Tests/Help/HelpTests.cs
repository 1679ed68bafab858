using Bft.Cli.Help;

namespace Bft.Cli.Tests.Help;

public sealed class HelpTests
{
    private const string Text = """
        Examples:
          bft publish rates --cluster cluster/cluster.yaml

        One paragraph of prose
        in two lines.

        Exit codes:
          10  not valid: receipt or payload
        """;

    [Fact]
    public void On_a_terminal_prose_flows_tables_keep_their_column_and_commands_stay_whole() =>
        Assert.Equal(
            [
                "Examples:", "  bft publish rates --cluster cluster/cluster.yaml", "",
                "One paragraph of prose in", "two lines.", "",
                "Exit codes:", "  10  not valid: receipt", "      or payload", "",
            ],
            HelpWithExamples.Fitted(Text, 26));

    [Fact]
    public void In_a_file_it_stands_as_it_was_written() => Assert.Equal([.. Text.Split('\n'), ""], HelpWithExamples.Fitted(Text, int.MaxValue));
}
