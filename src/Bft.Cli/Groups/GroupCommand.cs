using System.CommandLine;
using Bft.Cli.Directories;
using Bft.Cli.Help;

namespace Bft.Cli.Groups;

/// <summary>`bft group`: shows and changes the progress of a consumer group.</summary>
internal static class GroupCommand
{
    public static Command Create()
    {
        Command command = new("group", "List or add consumer groups, show their members and jobs, or reset their progress.")
        {
            GroupShowCommand.Create(),
            GroupResetCommand.Create(),
        };
        Array.ForEach(GroupEntryCommands.Create(), command.Add);
        HelpWithExamples.Add(command, """
            Examples:
              bft group add mill --members w1,w2
              bft group show mill
              bft group reset mill --topic jobs --from latest

            `bft consume --group` starts a member, and `bft dead` handles a group's dead letters.
            """);
        return command;
    }
}
