using Bft.Protocol.Model;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;
using YamlDotNet.RepresentationModel;

namespace Bft.Configuration;

/// <summary>
/// Reads one YAML file strictly. An unknown or repeated key is an error with its line, because a typing slip must not
/// weaken a cluster.
/// </summary>
internal sealed class StrictYaml(string file)
{
    public const int DepthMax = 8;

    /// <summary>Tells whether an exception is one of those that the parser lets out for some malformed files.</summary>
    public static bool IsParserFailure(Exception error) =>
        error is InvalidOperationException or ArgumentException or FormatException or OverflowException;

    /// <summary>Tells whether the node is a mapping that has this key, in any spelling.</summary>
    public static bool HasKey(YamlNode node, string key) =>
        node is YamlMappingNode mapping
        && mapping.Children.Keys.Any(written => written is YamlScalarNode { Value: { } text } && IsSpellingOf(text, key));

    /// <summary>Parses the text. Returns null if it has no document.</summary>
    public YamlNode? Root(string text)
    {
        try
        {
            RefuseAliases(text);
            YamlStream stream = [];
            stream.Load(new StringReader(text));
            return stream.Documents.Count == 1 ? stream.Documents[0].RootNode : null;
        }
        catch (YamlException error)
        {
            throw Explained(text, error);
        }
        catch (Exception error) when (IsParserFailure(error))
        {
            throw new ClusterFileException(file, 0, $"invalid YAML. Check the indentation, quotes and brackets: {error.Message}", error);
        }
    }

    public string Text(YamlNode node) =>
        node is YamlScalarNode { Value: { Length: > 0 } value } ? value : throw Fault(node, "expected a single, non-empty value here.");

    public byte[] Hex(YamlNode node, int length, string what) =>
        HexText.Parse(Text(node), length) ?? throw Fault(
            node,
            $"a {what} must be {2 * length} hexadecimal digits."
            + (TopicPatternCheck.HasQuotes(Text(node)) ? " Its quotation marks count as part of it. Write straight quotes (\")." : ""));

    public IList<YamlNode> Sequence(YamlNode node, string what) => node is YamlSequenceNode sequence
        ? sequence.Children
        : throw Fault(node, $"{what} must be a list. Start each item on its own line with '- ', or write [] for none.");

    public IEnumerable<KeyValuePair<YamlNode, YamlNode>> Pairs(YamlNode node, string what)
    {
        if (node is not YamlMappingNode mapping)
        {
            throw Fault(node, $"{what} must be a mapping, written as 'key: value' lines.");
        }

        if (mapping.Children.Keys.FirstOrDefault(key => key is YamlScalarNode { Value: "<<" }) is { } merge)
        {
            throw Fault(merge, "YAML merge keys are not supported. Write the values in full.");
        }

        return mapping.Children;
    }

    public YamlFields Fields(YamlNode node, string[] known, string what)
    {
        Dictionary<string, YamlNode> values = new(StringComparer.Ordinal);
        foreach ((YamlNode keyNode, YamlNode value) in Pairs(node, what))
        {
            string written = Text(keyNode);
            string key = Array.Find(known, name => IsSpellingOf(written, name))
                ?? throw Fault(keyNode, $"unknown key '{written}' in {what}. The valid keys are {string.Join(", ", known)}.");
            if (!values.TryAdd(key, value))
            {
                throw Fault(keyNode, $"'{key}' appears twice, in different spellings.");
            }
        }

        return new YamlFields(this, node, values);
    }

    public ClusterFileException Fault(YamlNode node, string problem) => new(file, (int)node.Start.Line, problem);

    public string Warning(YamlNode node, string problem) => PlainText.Escape($"{file}:{node.Start.Line}: {problem}");

    /// <summary>RetainAge, retain_age and retain-age are all spellings of retainAge.</summary>
    private static bool IsSpellingOf(string written, string key) => key.Equals(
        written.Replace("_", "", StringComparison.Ordinal).Replace("-", "", StringComparison.Ordinal),
        StringComparison.OrdinalIgnoreCase);

    /// <summary>What people mostly did, where the parser says how it is built.</summary>
    private ClusterFileException Explained(string text, YamlException error)
    {
        const string Twice = "Duplicate key ";
        string[] lines = text.Split('\n');
        int tab = Array.FindIndex(lines, line => Indentation(line).Contains('\t'));
        int noBreak = Array.FindIndex(lines, line => Indentation(line).Contains('\u00a0') || line.Contains(":\u00a0", StringComparison.Ordinal));
        int fence = Array.FindIndex(lines, line => line.StartsWith("```", StringComparison.Ordinal));
        return tab >= 0 ? new ClusterFileException(file, tab + 1, "this line is indented with a tab. YAML allows only spaces.", error)
            : noBreak >= 0 ? new ClusterFileException(file, noBreak + 1, "this line contains a no-break space. Replace it with a normal space.", error)
            : fence >= 0 ? new ClusterFileException(file, fence + 1, "this line is a Markdown code fence. Remove it.", error)
            : error.Message.StartsWith(Twice, StringComparison.Ordinal) ? new ClusterFileException(file, (int)error.Start.Line, $"'{error.Message[Twice.Length..]}' appears twice.", error)
            : new ClusterFileException(file, (int)error.Start.Line, $"invalid YAML. Check the indentation and quotes: {error.Message}", error);

        static ReadOnlySpan<char> Indentation(string line) => line.AsSpan(0, line.Length - line.AsSpan().TrimStart().Length);
    }

    /// <summary>Aliases make a small file a large one, and deep nesting a deep stack.</summary>
    private void RefuseAliases(string text)
    {
        Parser parser = new(new StringReader(text));
        int depth = 0;
        int documents = 0;
        while (parser.MoveNext())
        {
            ParsingEvent node = parser.Current!;
            depth += node.NestingIncrease;
            if (node is AnchorAlias or NodeEvent { Anchor.IsEmpty: false })
            {
                throw new ClusterFileException(file, (int)node.Start.Line, "YAML anchors and aliases are not supported. Write the value in full, and put * in quotes.");
            }

            if (node is NodeEvent { Tag.IsEmpty: false })
            {
                throw new ClusterFileException(file, (int)node.Start.Line, "YAML tags are not supported. Remove the tag.");
            }

            if (node is DocumentStart && ++documents > 1)
            {
                throw new ClusterFileException(file, (int)node.Start.Line, "a second YAML document starts here, but only one is allowed.");
            }

            if (depth > DepthMax)
            {
                throw new ClusterFileException(file, (int)node.Start.Line, "the file is nested too deeply.");
            }
        }
    }
}
