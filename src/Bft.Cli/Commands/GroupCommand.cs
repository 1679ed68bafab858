using System.CommandLine;
using Bft.Cli.Groups;

namespace Bft.Cli.Commands;

/// <summary>`bft group`: shows and changes the progress of a consumer group.</summary>
internal static class GroupCommand
{
    public static Command Create()
    {
        Command command = new("group", "Show a consumer group's members and jobs, or reset its progress.")
        {
            GroupShowCommand.Create(),
            GroupResetCommand.Create(),
        };
        HelpWithExamples.Add(command, """
            Examples:
              bft group show mill
              bft group reset mill --topic jobs --to latest

            `bft consume --group` starts a member, and `bft dead` handles a group's dead letters.
            """);
        return command;
    }
}
