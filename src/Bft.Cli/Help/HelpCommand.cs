using System.CommandLine;

namespace Bft.Cli.Help;

/// <summary>`bft help COMMAND`, which is another way to write `bft COMMAND --help`.</summary>
internal static class HelpCommand
{
    private const string Name = "help";

    private static readonly Argument<string[]> Words = new("COMMAND") { Description = "The command to explain, or exit-codes. Default: list all." };

    public static Command Create() => new Subcommand(Name, "Show the help of a command, or the exit codes.", Run)
    {
        Takes = [Words],
        Examples = """
            Examples:
              bft help subscribe
              bft help cursors reset
              bft help exit-codes
            """,
    };

    /// <summary>Turns a request for help into --help. A command that does not exist is left for <see cref="Run"/>.</summary>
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

    private static void Run(Session session)
    {
        string asked = string.Join(' ', session.Get(Words));
        IEnumerable<string> names = BftCommand.Parse([]).RootCommandResult.Command.Subcommands.Select(command => command.Name);
        CommandException.ThrowIf(
            asked != "exit-codes", $"unknown command '{asked}'.{Spelling.Suggest(asked, names.Append("exit-codes"))} `bft help` lists the commands.");
        foreach ((ExitCode code, string meaning) in ExitCodes.Table)
        {
            Console.Out.WriteLine($"{(int)code,3}  {meaning}");
        }
    }
}
