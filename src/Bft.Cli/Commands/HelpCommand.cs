using System.CommandLine;

namespace Bft.Cli.Commands;

/// <summary>`bft help COMMAND`, which is another way to write `bft COMMAND --help`.</summary>
internal static class HelpCommand
{
    private const string Name = "help";

    private static readonly Argument<string[]> Words = new("COMMAND") { Description = "The command to explain. Default: list all." };

    public static Command Create() => new Subcommand(Name, "Show the help of a command.", Refuse)
    {
        Takes = [Words],
        Examples = """
            Examples:
              bft help subscribe
              bft help cursors reset
            """,
    };

    /// <summary>Turns a request for help into --help. A command that does not exist is left for the error above.</summary>
    public static string[] Rewrite(string[] words)
    {
        if (words is not [Name, .. var path])
        {
            return words;
        }

        Command? command = BftCommand.Parse([]).RootCommandResult.Command;
        foreach (string word in path)
        {
            command = command?.Subcommands.FirstOrDefault(next => string.Equals(next.Name, word, StringComparison.Ordinal));
        }

        return command is null ? words : [.. path, "--help"];
    }

    private static void Refuse(Session session) => throw new CommandException(
        ExitCode.Usage, $"unknown command '{string.Join(' ', session.Get(Words))}'. `bft help` lists the commands.");
}
