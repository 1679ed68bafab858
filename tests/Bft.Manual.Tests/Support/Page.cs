using System.Text.RegularExpressions;
using Bft.Style.Tests;

namespace Bft.Manual.Tests.Support;

/// <summary>A fenced block of code in a page.</summary>
/// <param name="Page">The page's path in the repository.</param>
/// <param name="Line">The number of the first line of code.</param>
/// <param name="Section">The second-level heading above the block.</param>
/// <param name="Language">The first word of the opening fence.</param>
/// <param name="Mark">The rest of the opening fence.</param>
/// <param name="Code">The code, without the indentation of the fence.</param>
internal sealed record Block(string Page, int Line, string Section, string Language, string Mark, string Code)
{
    public bool IsShell => Language is "sh" or "console";

    /// <summary>Every shell block is run, unless its fence says why it is not.</summary>
    public bool IsRun => IsShell && Mark == "";

    /// <summary>The commands of a shell block, each with the output that the page shows for it, if any.</summary>
    public IEnumerable<(string Command, string? Output)> Steps => Language == "sh"
        ? [(Code, null)]
        : Regex.Matches(Code, @"^\$ (?<command>(.*\\\n)*.*\n)(?<output>((?!\$ ).*\n)*)", RegexOptions.Multiline)
            .Select(step => (step.Groups["command"].Value, (string?)step.Groups["output"].Value));

    public override string ToString() => $"{Page}:{Line}";
}

/// <summary>A page of the manual.</summary>
internal sealed record Page(string Name)
{
    private const string Fenced = @"^(?<indent> *)```(?<language>\S*) *(?<mark>.*)\n(?<code>(.*\n)*?) *```$";

    private const string Using = @"(?m)^using [\w.]+;";

    /// <summary>These are implicit in a project from <c>dotnet new web</c>.</summary>
    private const string WebUsings = """
        using Microsoft.AspNetCore.Builder;
        using Microsoft.Extensions.Configuration;
        using Microsoft.Extensions.DependencyInjection;
        using Microsoft.Extensions.Hosting;
        using Microsoft.Extensions.Logging;

        """;

    /// <summary>All pages but the changelog, which also describes what earlier versions did.</summary>
    public static IEnumerable<Page> All => Directory.GetFiles(Repository.Root, "*.md")
        .Select(path => Path.GetFileName(path))
        .Where(name => name != "CHANGELOG.md")
        .Concat(Repository.Sources("docs", "*.md"))
        .Select(name => new Page(name));

    /// <summary>The code of the pages that users of earlier releases follow. The compatibility fixtures keep it.</summary>
    public static IEnumerable<Page> Released =>
        Repository.Sources("tests/Bft.Compatibility.Tests/Fixtures", "*.md.txt").Select(name => new Page(name));

    public string Text { get; } = Repository.Text(Name);

    public IEnumerable<Block> Blocks => Regex.Matches(Text, Fenced, RegexOptions.Multiline).Select(match => new Block(
        Name,
        Text.AsSpan(0, match.Index).Count('\n') + 2,
        Regex.Match(Text[..match.Index], "^## (.*)", RegexOptions.Multiline | RegexOptions.RightToLeft).Groups[1].Value,
        match.Groups["language"].Value,
        match.Groups["mark"].Value,
        Regex.Replace(match.Groups["code"].Value, $"^{match.Groups["indent"].Value}", "", RegexOptions.Multiline)));

    /// <summary>The code that stands between backticks in the text.</summary>
    public IEnumerable<string> InlineCode =>
        Regex.Matches(Regex.Replace(Text, Fenced, "", RegexOptions.Multiline), "`([^`]+)`").Select(match => match.Groups[1].Value);

    /// <summary>The code in sentences, and the commands in the comments of C# blocks.</summary>
    public IEnumerable<string> Mentions =>
    [
        .. InlineCode.Select(code => code.Replace('\n', ' ')),
        .. Blocks.SelectMany(block => Regex.Matches(block.Code, "(?<=// )bft .*")).Select(comment => comment.Value),
    ];

    /// <summary>The page's C# programs. A block that begins with a using directive starts one, and other blocks continue it.</summary>
    /// <remarks>A block that begins with a comment may be another file of the program, with using directives of its own.</remarks>
    public IReadOnlyList<string> Programs
    {
        get
        {
            List<string> programs = [];
            foreach (Block block in Blocks.Where(block => block.Language == "csharp"))
            {
                if (programs.Count == 0 || Regex.IsMatch(block.Code, @"^using [\w.]+;"))
                {
                    programs.Add("");
                }

                string usings = string.Concat(Regex.Matches(block.Code, Using).Select(one => $"{one.Value}\n"));
                string code = Regex.Replace(block.Code, Using, "");
                programs[^1] = $"{usings}{programs[^1]}#line {block.Line} \"{Path.Combine(Repository.Root, Name)}\"\n{code}";
            }

            return [.. programs.Select(program => Text.Contains("dotnet new web", StringComparison.Ordinal) ? WebUsings + program : program)];
        }
    }
}
