using System.CommandLine;
using System.Text.RegularExpressions;
using Bft.Manual.Tests.Support;

namespace Bft.Manual.Tests;

/// <summary>Today's program accepts the commands and options that the user manual of a release showed.</summary>
public sealed class ReleasedManualTests
{
    [Fact]
    public void The_command_lines_of_its_shell_blocks_are_accepted()
    {
        string[][] calls =
        [
            .. Page.Released.SelectMany(page => page.Blocks).Where(block => block.IsShell)
                .SelectMany(block => CommandLine.CallsIn(string.Concat(block.Steps.Select(step => step.Command)))),
        ];

        Assert.NotEmpty(calls);
        Assert.All(calls, call => Assert.Null(CommandLine.ProblemOf(call)));
    }

    [Fact]
    public void The_commands_in_its_sentences_and_comments_exist_with_their_options()
    {
        string[][] calls = [.. Page.Released.SelectMany(page => page.Mentions).SelectMany(CommandLine.CallsIn)];

        Assert.NotEmpty(calls);
        Assert.All(calls, call => Assert.Null(CommandLine.UnknownNameIn(call)));
    }

    [Fact]
    public void Each_option_that_its_sentences_name_alone_belongs_to_some_command()
    {
        string[] options = [.. Page.Released.SelectMany(page => page.InlineCode).Where(code => Regex.IsMatch(code, "^--"))];

        Assert.NotEmpty(options);
        Assert.Empty(options.Except(OptionsOf(CommandLine.Root)).Except(OptionsOf(Bench.Program.Create())));
    }

    private static IEnumerable<string> OptionsOf(Command command) =>
        command.Options.SelectMany(option => option.Aliases.Append(option.Name)).Concat(command.Subcommands.SelectMany(OptionsOf));
}
