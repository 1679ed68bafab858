using System.Text.RegularExpressions;

namespace Bft.Style.Tests;

/// <summary>Pages point to what is there.</summary>
public sealed partial class PageTests
{
    private static readonly string[] Pages = [.. Directory.GetFiles(Repository.Root, "*.md").Select(Path.GetFileName).OfType<string>(), .. Repository.Sources("docs", "*.md")];

    [Fact]
    public void Links_between_files_lead_somewhere()
    {
        string[] links = [.. Pages.SelectMany(page => Link().Matches(Repository.Text(page)).Select(match => Path.Combine(Path.GetDirectoryName(page)!, match.Groups["file"].Value)))];

        Assert.NotEmpty(links);
        Assert.DoesNotContain(links, file => !Path.Exists(Path.Combine(Repository.Root, file)));
    }

    [Fact]
    public void Links_to_sections_lead_to_a_heading()
    {
        (string Page, string File, string Anchor)[] links =
        [
            .. Pages.SelectMany(page => SectionLink().Matches(Repository.Text(page))
                .Select(link => (page, link.Groups["file"].Value, link.Groups["anchor"].Value))),
        ];

        Assert.NotEmpty(links);
        Assert.All(links, link => Assert.Contains(
            link.Anchor, AnchorsOf(link.File == "" ? link.Page : Path.Combine(Path.GetDirectoryName(link.Page)!, link.File))));
    }

    /// <summary>GitHub makes an anchor from a heading's words in lower case, with hyphens between them.</summary>
    private static IEnumerable<string> AnchorsOf(string page) => Regex.Matches(Repository.Text(page), "(?m)^#+ (.*)")
        .Select(heading => Regex.Replace(heading.Groups[1].Value.ToLowerInvariant(), @"[^\w -]", "").Replace(' ', '-'));

    [GeneratedRegex(@"\]\((?<file>[^)#:\s]+\.md)?#(?<anchor>[^)]+)\)")]
    private static partial Regex SectionLink();

    /// <summary>A link to a file, without the place in it; those to the web have a colon.</summary>
    [GeneratedRegex(@"\]\((?<file>[^)#:\s]+)(#[^)]*)?\)")]
    private static partial Regex Link();
}
