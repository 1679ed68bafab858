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

    /// <summary>A link to a file, without the place in it; those to the web have a colon.</summary>
    [GeneratedRegex(@"\]\((?<file>[^)#:\s]+)(#[^)]*)?\)")]
    private static partial Regex Link();
}
