using System.Text;

namespace Bft.Cli.Messaging;

/// <summary>A program that a line of shell runs, with its first argument other than <c>-u</c>, if that is a literal word.</summary>
/// <param name="Program">The name or path.</param>
/// <param name="Argument">The first argument, or null.</param>
/// <param name="IsInFirstPipeline">Whether no other command ends before it starts, and so could make it or skip it.</param>
internal sealed record ShellCall(string Program, string? Argument, bool IsInFirstPipeline);

/// <summary>Finds the programs in a line of shell, as far as that is certain without running the line.</summary>
internal static class ShellLine
{
    /// <summary>After these words, a name may mean another file, or a command may not run at all.</summary>
    private static readonly string[] Unpredictable =
        ["cd", ".", "source", "eval", "export", "alias", "set", "unset", "if", "case", "for", "while", "until", "function", "!"];

    public static IEnumerable<ShellCall> CallsIn(string line)
    {
        // A line with a fallback may expect a program to be missing.
        bool isFirst = !line.Contains("||", StringComparison.Ordinal);
        for (int at = 0; at < line.Length;)
        {
            List<string?> words = [];
            while (NextWord(line, ref at, out string? word))
            {
                if (word?.StartsWith("PATH=", StringComparison.Ordinal) == true)
                {
                    yield break;
                }

                words.Add(word);
            }

            string?[] call = [.. words.SkipWhile(word => word is "exec" || IsAssignment(word))];
            char end = at < line.Length ? line[at++] : ';';
            if (call is [null, ..] || Unpredictable.Contains(call.FirstOrDefault(), StringComparer.Ordinal) || (end == '(' && call.Length == 1))
            {
                yield break;
            }

            for (; call is [{ } program, .. var arguments]; call = WrappedBy(program, arguments))
            {
                yield return new ShellCall(program, arguments.FirstOrDefault(argument => argument is not "-u"), isFirst);
            }

            if (end is not ('|' or ';' or '&' or '\n'))
            {
                yield break;
            }

            isFirst &= end == '|' || words.Count == 0;
        }
    }

    /// <summary>Returns the call that a program such as <c>timeout</c> runs. Its options could take arguments, so they end the search.</summary>
    private static string?[] WrappedBy(string program, string?[] arguments)
    {
        string?[] call = (program, arguments) switch
        {
            ("timeout", [[not '-', ..], .. var rest]) => rest,
            ("env", _) => [.. arguments.SkipWhile(IsAssignment)],
            ("nice" or "nohup", _) => arguments,
            _ => [],
        };
        return call is [['-', ..], ..] ? [] : call;
    }

    private static bool IsAssignment(string? word) => word?.IndexOf('=', StringComparison.Ordinal) is > 0 and int equals
        && word[..equals].All(letter => char.IsAsciiLetterOrDigit(letter) || letter == '_');

    /// <summary>Returns false at an operator or at the end. The word is null if the shell would expand it, or if it redirects.</summary>
    private static bool NextWord(string line, ref int at, out string? word)
    {
        while (at < line.Length && line[at] is ' ' or '\t')
        {
            at++;
        }

        (int start, StringBuilder text, bool isLiteral, char quote) = (at, new(), true, '\0');
        if (line.AsSpan(at).StartsWith("~/", StringComparison.Ordinal) && Environment.GetEnvironmentVariable("HOME") is { } home)
        {
            text.Append(home);
            at++;
        }

        for (; at < line.Length && (quote != '\0' || !EndsWord(line, at, start)); at++)
        {
            char letter = line[at];
            if (letter == quote || (quote == '\0' && letter is '"' or '\''))
            {
                quote = quote == '\0' ? letter : '\0';
            }
            else if (quote != '\'' && letter == '\\' && at + 1 < line.Length)
            {
                isLiteral &= quote == '\0' && line[at + 1] != '\n';
                text.Append(line[++at]);
            }
            else
            {
                isLiteral &= quote == '\'' || (letter is not ('$' or '`') && (quote == '"' || !"*?[{}~<>&|".Contains(letter, StringComparison.Ordinal)));
                text.Append(letter);
            }
        }

        // What is assigned does not matter, unless quotes may be nested in it.
        string read = text.ToString();
        bool isNested = read.Contains("$(", StringComparison.Ordinal) || read.Contains("${", StringComparison.Ordinal) || read.Contains('`', StringComparison.Ordinal);
        word = isLiteral || (IsAssignment(read) && !isNested) ? read : null;
        bool hasWord = at > start;
        at = isNested || read.Contains("<<", StringComparison.Ordinal) ? line.Length : at;
        return hasWord;
    }

    private static bool EndsWord(string line, int at, int start) => line[at] switch
    {
        ' ' or '\t' or '\n' or ';' or '(' or ')' => true,
        '&' or '|' => at == start || line[at - 1] is not ('>' or '<'),
        '#' => at == start,
        '<' or '>' => at > start && !char.IsAsciiDigit(line[at - 1]) && line[at - 1] is not ('<' or '>'),
        _ => false,
    };
}
