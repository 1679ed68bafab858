using System.CommandLine;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;
using System.Text.RegularExpressions;

namespace Bft.Cli;

/// <summary>What is wrong with a command line: one sentence about the first slip, and where to read on.</summary>
internal static class UsageProblem
{
    /// <summary>The words of other tools, with the commands and options that they mean here.</summary>
    private static readonly Dictionary<string, string> Synonyms = new(StringComparer.Ordinal)
    {
        ["create"] = "add",
        ["delete"] = "remove",
        ["drop"] = "remove",
        ["rm"] = "remove",
        ["ls"] = "list",
        ["describe"] = "show",
        ["info"] = "show",
        ["update"] = "edit",
        ["produce"] = "publish",
        ["read"] = "subscribe",
        ["topics"] = "topic list",
        ["--output"] = "--out",
        ["--export"] = "--out",
        ["--delete"] = "--remove",
        ["--since"] = "--from",
        ["--to"] = "--from",
    };

    /// <summary>Null when nothing is wrong, or when help was asked for.</summary>
    /// <param name="parse">The command line.</param>
    /// <param name="program">What people type for the root command.</param>
    public static string? Of(ParseResult parse, string program = "bft")
    {
        Command command = parse.CommandResult.Command;
        return (parse.Action == command.Action || parse.Action is ParseErrorAction) && Sentence(parse) is { } sentence
            ? $"{WithoutPasswords(sentence)} Try: {program}{PathOf(command)} --help"
            : null;
    }

    /// <summary>Returns what is typed after the program's name, with a leading space, such as " witness init".</summary>
    public static string PathOf(Command command) =>
        command is RootCommand ? "" : $"{string.Concat(command.Parents.OfType<Command>().Take(1).Select(PathOf))} {command.Name}";

    /// <summary>A sentence quotes the word that is in the wrong place, which may be a URL with a password.</summary>
    private static string WithoutPasswords(string sentence) =>
        Regex.Replace(sentence, @"(?<user>://[^\s:/]*:)\S*@", "${user}***@", RegexOptions.ExplicitCapture, Regex.InfiniteMatchTimeout);

    private static string? Sentence(ParseResult parse) =>
        OptionInPlaceOfArgument(parse) is { } option ? Unknown(parse.CommandResult.Command, option)
        : parse.UnmatchedTokens is [var unknown, ..] ? Unknown(parse.CommandResult.Command, MistakenCommand(parse, unknown) ?? unknown)
        : parse.Errors is [var error, ..] ? Sentence(error)
        : parse.CommandResult.Children.Select(WithoutName).FirstOrDefault(name => name is not null) is { } nameless ? $"{nameless} is empty, but must be a path."
        : null;

    /// <summary>A variable that is not set makes an empty word of what should name a file.</summary>
    private static string? WithoutName(SymbolResult given) => (given, given.Tokens) switch
    {
        (OptionResult { Option: { HelpName: "FILE" or "DIR" or "FILE|NAME" or "FILE.yaml" or "FILE.json" } option }, [{ Value: "" }]) => option.Name,
        (ArgumentResult { Argument: { Name: "FILE" } argument }, [{ Value: "" }]) => argument.Name,
        _ => null,
    };

    private static string Unknown(Command command, string word) =>
        word.StartsWith('-') ? $"unknown option '{word}'.{Suggest(word.Split('=')[0], [.. OptionsOf(command)])}"
        : command.Subcommands.Count > 0 ? $"unknown command '{word}'.{AdviceOn(command, word)}"
        : $"unexpected argument '{word}'. Put quotes around values that contain spaces.";

    private static IEnumerable<string> OptionsOf(Command command) => command.Options.Where(option => !option.Hidden).Select(option => option.Name)
        .Concat(command.Parents.OfType<RootCommand>().SelectMany(OptionsOf));

    private static string AdviceOn(Command command, string word)
    {
        string[] names = [.. command.Subcommands.Where(one => !one.Hidden).Select(one => one.Name)];
        return Suggest(word, names) is [_, ..] suggestion ? suggestion
            : command is RootCommand ? ""
            : $" The commands are {string.Join(", ", names)}.";
    }

    private static string Suggest(string word, string[] names) =>
        Synonyms.TryGetValue(word, out string? meant) && names.Contains(meant.Split(' ')[0])
            ? $" Did you mean '{meant}'?"
            : Spelling.Suggest(word, names);

    /// <summary>The parser takes `publish --mesage` for a topic. After `--` it is one.</summary>
    private static string? OptionInPlaceOfArgument(ParseResult parse) =>
        parse.Tokens.Any(token => token.Type == TokenType.DoubleDash) ? null
        : parse.CommandResult.Children.OfType<ArgumentResult>().SelectMany(argument => argument.Tokens).FirstOrDefault(token => token.Value.Length > 1 && token.Value[0] == '-')?.Value;

    /// <summary>The parser takes the second word of `queues delete jobs` for the argument, and has no place for the third.</summary>
    private static string? MistakenCommand(ParseResult parse, string unmatched) =>
        parse.CommandResult.Command.Subcommands.Count == 0 || unmatched.StartsWith('-') ? null
        : parse.CommandResult.Children.OfType<ArgumentResult>().SelectMany(argument => argument.Tokens).FirstOrDefault()?.Value;

    private static string Sentence(ParseError error) =>
        error.SymbolResult is OptionResult { Tokens: [.., var token] } option && error.Message.Contains("'System.", StringComparison.Ordinal)
            ? $"{option.Option.Name} takes a number, not '{token.Value}'." // the parser names types of the runtime
            : string.Join(' ', error.Message.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
}
