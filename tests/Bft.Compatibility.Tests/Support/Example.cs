using System.Text.RegularExpressions;

namespace Bft.Compatibility.Tests;

/// <summary>The C# code of a released page, without so many of its first read loops.</summary>
internal sealed partial record Example(string Release, string Page, int SkippedLoops = 0)
{
    /// <summary>Names its namespace, and the topic that it gets in place of the page's, so that it finds that unused.</summary>
    public string Name => $"{Page}_{Release}_{SkippedLoops}";

    public int Loops => ReadLoop().Count(Text);

    private string Text => File.ReadAllText(new Fixture(Release).PathOf($"examples/{Page}.cs.txt"));

    /// <summary>Returns the source of a program that runs the example whose name is its argument.</summary>
    public static string ProgramOfAll()
    {
        List<string> parts = ["""await (Task)Type.GetType(args[0] + ".Example")!.GetMethod("RunAsync")!.Invoke(null, null)!;"""];
        foreach (string release in Fixture.Releases)
        {
            parts.Add(new Example(release, "readme").ToNamespace());
            Example guide = new(release, "client");
            for (int skipped = 0; skipped <= guide.Loops; skipped++)
            {
                parts.Add((guide with { SkippedLoops = skipped }).ToNamespace());
            }
        }

        return string.Join('\n', parts);
    }

    /// <summary>The namespace keeps the using directives of one example from helping another.</summary>
    private string ToNamespace()
    {
        string code = TopicName().Replace(ReadLoop().Replace(Text, "", SkippedLoops), $"\"{Name}\"");
        return $$"""
            namespace {{Name}}
            {
                {{string.Concat(UsingDirective().Matches(code).Select(directive => directive.Value))}}
                static class Example
                {
                    public static async Task RunAsync()
                    {
            #line 1 "{{Name}}"
                        {{UsingDirective().Replace(code, "")}}
                    }
                }
            }
            """;
    }

    [GeneratedRegex(@"^await foreach .*?^}\n", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex ReadLoop();

    [GeneratedRegex(@"^using [\w.]+;", RegexOptions.Multiline)]
    private static partial Regex UsingDirective();

    [GeneratedRegex("\"(?:rates|quotes)\"")]
    private static partial Regex TopicName();
}
