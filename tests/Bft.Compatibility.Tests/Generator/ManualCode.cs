using System.Text.RegularExpressions;

namespace Bft.Compatibility.Tests;

/// <summary>Saves the code of a release's user manual without its sentences, one file for each page.</summary>
/// <remarks>The files keep the syntax of the pages, so that Bft.Manual.Tests reads them as it reads today's.</remarks>
internal static class ManualCode
{
    private const string Fenced = @"(?m)^ *```(?<language>\S*).*\n(.*\n)*? *```$";

    public static async Task WriteAsync(string source, string program, string output, CancellationToken cancellationToken)
    {
        string help = string.Join('\n', await ChildProcess.RunAsync(program, source, ["--help"], cancellationToken));
        HashSet<string> commands = [.. Regex.Matches(help, @"(?m)^  ([a-z-]+)  ").Select(line => line.Groups[1].Value)];
        HashSet<string> options = OptionsIn(Path.Combine(source, "src/Bft.Cli"));
        string folder = Directory.CreateDirectory(Path.Combine(output, "manual")).FullName;
        string[] pages =
        [
            Path.Combine(source, "README.md"),
            .. Directory.GetFiles(Path.Combine(source, "docs"), "*.md"),
            .. Directory.GetFiles(Path.Combine(source, "docs/reference"), "*.md"),
        ];
        foreach (string page in pages)
        {
            string text = File.ReadAllText(page);
            IEnumerable<string> blocks = Regex.Matches(text, Fenced)
                .Where(block => block.Groups["language"].Value is "sh" or "console" or "csharp")
                .Select(block => block.Value);
            IEnumerable<string> mentions = Regex.Matches(Regex.Replace(text, Fenced, ""), "`([^`]+)`")
                .Select(code => Mention(code.Groups[1].Value.Replace('\n', ' '), commands, options))
                .OfType<string>()
                .Distinct()
                .Select(mention => $"`{mention}`");
            string[] lines = [.. blocks, .. mentions];
            if (lines.Length > 0)
            {
                string name = Path.GetRelativePath(source, page).Replace("docs/", "").Replace('/', '-');
                File.WriteAllLines(Path.Combine(folder, $"{name}.txt"), lines);
            }
        }
    }

    /// <summary>Returns the call or the option of bft that a piece of code in a sentence names, or null.</summary>
    private static string? Mention(string code, HashSet<string> commands, HashSet<string> options) => code.Split(' ') switch
    {
        ["bft" or "./bft", _, ..] => code,
        [string command, _, ..] when commands.Contains(command) => $"bft {code}",
        [string option, ..] when options.Contains(option) => option,
        _ => null,
    };

    private static HashSet<string> OptionsIn(string folder) =>
    [
        .. Directory.GetFiles(folder, "*.cs", SearchOption.AllDirectories)
            .SelectMany(file => Regex.Matches(File.ReadAllText(file), "\"(--[a-z-]+)\""))
            .Select(literal => literal.Groups[1].Value),
    ];
}
