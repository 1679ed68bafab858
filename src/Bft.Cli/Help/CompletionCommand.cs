using System.CommandLine;
using Bft.Cli.Clusters;

namespace Bft.Cli.Help;

/// <summary>`bft completion`: prints a script for a shell, and answers that script's questions.</summary>
internal static class CompletionCommand
{
    private static readonly Argument<string> Shell = new Argument<string>("SHELL") { Description = "The shell that is to complete." }
        .AcceptOnlyFromAmong("bash", "zsh", "fish");

    /// <summary>The scripts pass the command line up to the cursor.</summary>
    private static readonly Option<string?> Line = new("--line") { Hidden = true };

    public static Command Create() => new Subcommand(
        "completion", "Print a script that lets a shell complete commands, options and contexts.", Run)
    {
        Takes = [Shell, Line],
        Examples = """
            Examples:
              source <(bft completion bash)
              source <(bft completion zsh)
              bft completion fish | source

            Put the line into your shell's start-up file to keep it.
            """,
    };

    /// <summary>Returns the words that can finish the line. Without any, the shell completes file names.</summary>
    internal static IEnumerable<string> Candidates(Command root, string line)
    {
        string[] words = line.Split(' ');
        (Command command, bool isHelp) = (root, words is [_, "help", _, ..]);
        foreach (string word in words[..^1].Skip(isHelp ? 2 : 1))
        {
            command = command.Subcommands.FirstOrDefault(next => string.Equals(next.Name, word, StringComparison.Ordinal)) ?? command;
        }

        Option[] options = [.. command.Options.Concat(root.Options.Where(option => option.Recursive)).Where(option => !option.Hidden)];
        Option? open = words is [.., var previous, _]
            ? Array.Find(options, option => option.Arity.MinimumNumberOfValues > 0 && option.Aliases.Append(option.Name).Contains(previous, StringComparer.Ordinal))
            : null;
        IEnumerable<string> candidates =
            open == Options.Context || (open is null && words is [_, "context", "use" or "remove", _]) ? ContextFile.Load().Contexts.Keys
            : open is not null ? ChoicesIn(open.HelpName)
            : words[^1].StartsWith('-') ? options.Select(option => option.Name)
            : command.Arguments.Contains(Shell) ? ["bash", "zsh", "fish"]
            : command.Subcommands.Where(next => !next.Hidden).Select(next => next.Name);
        return candidates.Where(word => word.StartsWith(words[^1], StringComparison.Ordinal)).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal);
    }

    private static void Run(Session session) => Console.Out.Write(session.Get(Line) is { } line
        ? string.Concat(Candidates(BftCommand.Parse([]).RootCommandResult.Command, line).Select(word => word + "\n"))
        : ScriptFor(session.Get(Shell)));

    /// <summary>The help writes fixed choices in lower case, as in text|json.</summary>
    private static IEnumerable<string> ChoicesIn(string? helpName) =>
        (helpName ?? "").Split('|').Where(choice => choice.Length > 0 && choice.All(char.IsAsciiLetterLower));

    private static string ScriptFor(string shell) => shell switch
    {
        "bash" => """
            _bft() {
              mapfile -t COMPREPLY < <("$1" completion bash --line="${COMP_LINE:0:COMP_POINT}" 2>/dev/null)
            }
            complete -o default -F _bft bft

            """,
        "zsh" => """
            (( $+functions[compdef] )) || { autoload -Uz compinit && compinit; }
            _bft() {
              local -a found
              found=(${(f)"$("${words[1]}" completion zsh --line="${(j: :)words[1,CURRENT]}" 2>/dev/null)"})
              if (( $#found )); then compadd -a found; else _files; fi
            }
            compdef _bft bft

            """,
        _ => """
            function __bft_candidates
              bft completion fish --line=(commandline --current-process --cut-at-cursor) 2>/dev/null
            end
            complete -c bft -n 'count (__bft_candidates) >/dev/null' -f -a '(__bft_candidates)'

            """,
    };
}
