using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;

namespace Bft.Cli.Help;

/// <summary>The usual help, and a few lines below it that can be copied.</summary>
internal sealed class HelpWithExamples(string examples) : SynchronousCommandLineAction
{
    private readonly HelpAction _help = new();

    public override bool ClearsParseErrors => true;

    /// <summary>Gives a command examples; they are the last thing that its --help shows.</summary>
    public static void Add(Command command, string examples)
    {
        HelpOption? option = command.Options.OfType<HelpOption>().FirstOrDefault();
        if (option is null)
        {
            // A subcommand's own, in the place of the root's that it would inherit.
            option = new HelpOption();
            command.Options.Add(option);
        }

        option.Action = new HelpWithExamples(examples);
    }

    public override int Invoke(ParseResult parseResult)
    {
        TextWriter output = parseResult.InvocationConfiguration.Output;
        int width = Console.IsOutputRedirected ? int.MaxValue : Math.Max(20, Console.WindowWidth);
        string commands = ListOf(parseResult.CommandResult.Command);
        output.Write(UsageAndOptions(parseResult));
        foreach (string line in new[] { commands, examples }.Where(text => text != "").SelectMany(text => Fitted(text, width)))
        {
            output.WriteLine(line);
        }

        return 0;
    }

    /// <summary>The parser's own list shows optional arguments as required ones.</summary>
    private static string ListOf(Command command)
    {
        (string Usage, string? Description)[] rows = [.. command.Subcommands.Where(one => !one.Hidden)
            .Select(one => (string.Join(' ', one.Arguments.Select(UsageOf).Prepend(one.Name)), one.Description))];
        int column = rows.Select(row => row.Usage.Length).DefaultIfEmpty().Max();
        return rows is [] ? "" : "Commands:" + string.Concat(rows.Select(row => $"\n  {row.Usage.PadRight(column)}  {row.Description}"));

        static string UsageOf(Argument argument)
        {
            string name = $"<{argument.Name}>{(argument.Arity.MaximumNumberOfValues > 1 ? "..." : "")}";
            return argument.Arity.MinimumNumberOfValues == 0 ? $"[{name}]" : name;
        }
    }

    /// <summary>Returns the parser's help without its list of commands.</summary>
    private string UsageAndOptions(ParseResult parse)
    {
        // The parser has no help for a hidden command, and it shows a parent's arguments as those of its subcommands.
        Command command = parse.CommandResult.Command;
        Symbol[] toggled = [.. command.Parents.OfType<Command>().SelectMany(parent => parent.Arguments), .. command.Hidden ? [command] : Array.Empty<Symbol>()];
        TextWriter output = parse.InvocationConfiguration.Output;
        using StringWriter text = new();
        parse.InvocationConfiguration.Output = text;
        Toggle();
        _help.Invoke(parse);
        Toggle();
        parse.InvocationConfiguration.Output = output;
        return text.ToString().Split($"Commands:{text.NewLine}")[0];

        void Toggle()
        {
            foreach (Symbol symbol in toggled)
            {
                symbol.Hidden = !symbol.Hidden;
            }
        }
    }

    /// <summary>Text for a terminal: prose flows anew, tables go on below their last column, and commands stay whole, so that they can be copied.</summary>
    internal static IEnumerable<string> Fitted(string text, int width) =>
        text.Split("\n\n").SelectMany(paragraph => (width == int.MaxValue || paragraph.Contains("\n ", StringComparison.Ordinal) ? paragraph.Split('\n') : [paragraph.Replace('\n', ' ')])
            .SelectMany(line => Wrapped(line, width))
            .Append(""));

    private static IEnumerable<string> Wrapped(string line, int width)
    {
        int column = line.LastIndexOf("  ", StringComparison.Ordinal) + 2;
        bool isCommand = line.StartsWith(' ') && string.IsNullOrWhiteSpace(line[..column]);
        string indent = column > 1 && column < width - 10 ? new string(' ', column) : "";
        while (line.Length > width && !isCommand && line.LastIndexOf(' ', width) is var end && end > indent.Length)
        {
            yield return line[..end];
            line = indent + line[(end + 1)..];
        }

        yield return line;
    }
}
