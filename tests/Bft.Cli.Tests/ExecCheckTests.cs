using System.Runtime.Versioning;
using System.Text;
using Bft.Cli.Messaging;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests;

/// <summary>Which commands of --exec are mistakes of deployment. In the commands, @ is a folder with scripts.</summary>
[SupportedOSPlatform("linux")]
public sealed class ExecCheckTests : IDisposable
{
    private readonly TemporaryDirectory _folder = new();

    public ExecCheckTests()
    {
        _folder.Write("plain.sh", "true\n"u8);
        (string, string)[] scripts =
            [("good one.sh", "#!/usr/bin/env sh\n"), ("dos.sh", "#!/bin/sh\r\n"), ("odd.sh", "#!/usr/bin/env no-such-shell\n")];
        foreach ((string name, string text) in scripts)
        {
            File.SetUnixFileMode(_folder.Write(name, Encoding.UTF8.GetBytes(text)), UnixFileMode.UserRead | UnixFileMode.UserExecute);
        }
    }

    [Theory]
    [InlineData("@/missing.sh \"$(date)\"", "missing.sh does not exist")]
    [InlineData("MODE=$BFT_KEY exec '@/missing one.sh'>log", "missing one.sh does not exist")]
    [InlineData("cat 2>&1 | @/plain.sh", "plain.sh is not executable")]
    [InlineData("no-such-program --flag", "'no-such-program' is not a program in PATH")]
    [InlineData("sh @/missing.sh", "missing.sh does not exist")]
    [InlineData("sh -u @/missing", "missing does not exist")]
    [InlineData("timeout 5 env MODE=fast nice @/missing.sh", "missing.sh does not exist")]
    [InlineData("@", "is a directory")]
    [InlineData("@/dos.sh", "Windows line ends")]
    [InlineData("@/odd.sh", "'no-such-shell' is not a program")]
    [InlineData("echo 'open", "cannot parse")]
    public void A_command_that_cannot_run_is_refused_at_the_start(string command, string reason) =>
        Assert.Contains(reason, Assert.Throws<CommandException>(() => ExecCheck.AtStart(In(command))).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("@/good\\ one.sh | \"@/good one.sh\" # missing | missing")]
    [InlineData("sh @/plain.sh")]
    [InlineData("sh -c missing")]
    [InlineData("env -C /bin ./sh")]
    [InlineData("timeout -k 1 5 true")]
    [InlineData("read job; exit 127")]
    [InlineData("cd /bin && ./sh")]
    [InlineData("PATH=/elsewhere missing")]
    [InlineData("work() { cat; }; work")]
    [InlineData("@/\"$BFT_SUBJECT\".sh")]
    [InlineData("if false; then missing; fi")]
    [InlineData("cat <<END\nmissing\nEND")]
    [InlineData("echo \"$(echo \"a | missing\")\"")]
    [InlineData("grep 'a|missing' >&2")]
    public void A_command_that_may_work_is_left_alone_even_after_a_failure(string command)
    {
        ExecCheck.AtStart(In(command));

        Assert.Null(ExecCheck.AfterFailure(In(command), 127));
    }

    [Theory]
    [InlineData("read job; @/missing.sh")]
    [InlineData("@/missing.sh || exit 127")]
    public void A_program_that_may_be_made_or_skipped_is_blamed_only_when_the_shell_missed_one(string command)
    {
        ExecCheck.AtStart(In(command));

        Assert.Null(ExecCheck.AfterFailure(In(command), 1));
        Assert.Contains("missing.sh does not exist", ExecCheck.AfterFailure(In(command), 127), StringComparison.Ordinal);
    }

    public void Dispose() => _folder.Dispose();

    private string In(string command) => command.Replace("@", _folder.Root, StringComparison.Ordinal);
}
