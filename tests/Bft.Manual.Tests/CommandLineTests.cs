using System.Text.RegularExpressions;
using Bft.Manual.Tests.Support;

namespace Bft.Manual.Tests;

/// <summary>The manual names only commands and options that exist, also where no test can run them.</summary>
public sealed class CommandLineTests
{
    private static readonly Block[] Blocks = [.. Page.All.SelectMany(page => page.Blocks)];

    [Fact]
    public void Each_block_has_a_known_language_and_one_that_is_not_run_says_why()
    {
        string[] languages = ["sh", "console", "csharp", "python", "js", "json", "yaml", "ini", "text", "mermaid", "proto", ""];

        Assert.All(Blocks, block => Assert.Contains(block.Language, languages));
        Assert.All(Blocks.Where(block => block.Mark != ""), block => Assert.True(
            block.IsShell && Regex.IsMatch(block.Mark, "^not-run=\"[^\"]+\"$"),
            "Only a shell block can have a mark, and it must be not-run=\"the reason\"."));
        Assert.All(Blocks.Where(block => !block.IsShell), block => Assert.DoesNotMatch(@"(?m)^(\$ |\./)?bft [a-z]", block.Code));
    }

    [Fact]
    public void Each_shell_block_is_valid_bash_and_bft_accepts_its_command_lines()
    {
        Assert.All(Blocks.Where(block => block.IsShell), block =>
        {
            string commands = string.Concat(block.Steps.Select(step => step.Command));
            Assert.NotEmpty(commands);
            Assert.Null(OutsideProgram.ErrorOf("bash", "-n", "-c", commands));
            Assert.All(CommandLine.CallsIn(commands), call => Assert.Null(CommandLine.ProblemOf(call)));
        });
    }

    [Fact]
    public void The_commands_and_options_in_sentences_and_comments_exist()
    {
        string[] mentions = [.. Page.All.SelectMany(page => page.Mentions)];

        Assert.NotEmpty(mentions.SelectMany(CommandLine.CallsIn));
        Assert.All(mentions, mention => Assert.All(CommandLine.CallsIn(mention), call => Assert.Null(CommandLine.UnknownNameIn(call))));
    }

    [Theory]
    [InlineData("for i in 0 1; do bft node --index $i > w-$i.log 2>&1 & done", "node --index 1")]
    [InlineData("until bft status &> /dev/null; do sleep 1; done # bft comment", "status")]
    [InlineData("echo 'a | b' | X=1 ./bft publish t \\\n  --lines - && source <(bft completion bash)", "publish t --lines -;completion bash")]
    [InlineData("docker compose exec gateway bft queues; helm -n bft install bft .; helm -n bft status", "queues")]
    public void Calls_are_found_wherever_a_shell_would_start_them(string shell, string calls) =>
        Assert.Equal(calls, string.Join(';', CommandLine.CallsIn(shell).Select(call => string.Join(' ', call))));

    [Theory]
    [InlineData("gateway --gone", "--gone")]
    [InlineData("committee gone", "gone")]
    [InlineData("gone", "gone")]
    [InlineData("plan --gone", "--gone")]
    [InlineData("sim --gone", "--gone")]
    [InlineData("test --gone", "--gone")]
    public void A_name_that_does_not_exist_is_reported(string call, string name)
    {
        Assert.Contains(name, CommandLine.ProblemOf(call.Split(' ')), StringComparison.Ordinal);
        Assert.Equal(name, CommandLine.UnknownNameIn(call.Split(' ')));
    }
}
