using System.Text.RegularExpressions;
using Bft.Cli.Tests.Support;

namespace Bft.Bench.Tests.Commands;

public sealed partial class SizingGuideTests
{
    [Fact]
    public async Task The_examples_of_the_guide_show_the_end_of_what_the_command_prints()
    {
        string guide = await File.ReadAllTextAsync(Path.Combine(AppContext.BaseDirectory, "sizing.md"));
        MatchCollection examples = Example().Matches(guide);

        Assert.Equal(2, examples.Count);
        foreach (Match example in examples)
        {
            string costs = Path.Combine(AppContext.BaseDirectory, "example-costs.json");
            string[] arguments = Words(example.Groups["arguments"].Value.Replace('\\', ' ')).Split(' ');

            BftResult result = await BftProcess.RunAsync(["plan", "--costs", costs, .. arguments]);

            Assert.EndsWith(Words(example.Groups["output"].Value), Words(result.Output), StringComparison.Ordinal);
        }
    }

    /// <summary>Ignores the padding and the rules of tables.</summary>
    private static string Words(string text) =>
        string.Join(' ', text.Split([' ', '\r', '\n', '─'], StringSplitOptions.RemoveEmptyEntries));

    [GeneratedRegex(@"\$ bft plan --costs \S+/example-costs\.json(?<arguments>[^…]+)…(?<output>[^`]+)```")]
    private static partial Regex Example();
}
