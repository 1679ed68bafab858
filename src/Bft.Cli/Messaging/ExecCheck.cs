using System.ComponentModel;
using System.Diagnostics;
using System.Text;
using Bft.Cli.Files;

namespace Bft.Cli.Messaging;

/// <summary>Finds out whether the command of --exec cannot run for any message. It runs nothing of that command.</summary>
/// <remarks>An exit code cannot tell this, because a script may also end with 126 or 127 for one bad message.</remarks>
internal static class ExecCheck
{
    private const int FirstLineBytesMax = 256;

    private static readonly string[] Interpreters = ["sh", "bash", "dash", "zsh", "python", "python3", "perl", "ruby", "php"];

    /// <summary>These also take commands of their own, or add an ending to the name of a script.</summary>
    private static readonly string[] Launchers = ["node", "dotnet"];

    private static readonly string[] ScriptEndings = [".js", ".mjs", ".dll"];

    /// <exception cref="CommandException">The command has a syntax error, or begins with a program that cannot run.</exception>
    public static void AtStart(string command)
    {
        if (OperatingSystem.IsWindows())
        {
            return;
        }

        string? problem = !Succeeds(out string error, "-n", "-c", command)
            ? $"the shell cannot parse it: {error.Trim().ReplaceLineEndings(" ")}"
            : ShellLine.CallsIn(command).Where(call => call.IsInFirstPipeline).Select(ProblemWith).FirstOrDefault(found => found is not null);
        CommandException.ThrowIfAny(problem is null ? null : $"the command of --exec cannot run, because {problem}");
    }

    /// <summary>Returns why a command that has failed will fail for every message, or null if the message may be the cause.</summary>
    public static string? AfterFailure(string command, int exitCode) => OperatingSystem.IsWindows() ? null
        : ShellLine.CallsIn(command)
            .Where(call => exitCode is 126 or 127 || (call.IsInFirstPipeline && IsScriptMissing(call)))
            .Select(ProblemWith).FirstOrDefault(found => found is not null);

    private static string? ProblemWith(ShellCall call) => ProblemWith(call.Program, mayBeScript: true)
        ?? (IsScriptMissing(call) ? $"the script {call.Argument} does not exist{Where(call.Argument!)}." : null);

    private static string? ProblemWith(string program, bool mayBeScript)
    {
        if (!program.Contains('/', StringComparison.Ordinal))
        {
            return Succeeds(out _, "-c", "command -v -- \"$1\"", "sh", program) ? null
                : $"'{program}' is not a program in PATH.{(File.Exists(program) ? $" For the file in this directory, write ./{program}." : "")}";
        }

        return Directory.Exists(program) ? $"{program} is a directory."
            : !Succeeds(out _, "-c", "test -e \"$1\"", "sh", program) ? $"{program} does not exist{Where(program)}."
            : !Succeeds(out _, "-c", "test -x \"$1\"", "sh", program) ? $"{program} is not executable. Run chmod +x on it."
            : mayBeScript ? ProblemWithInterpreter(program)
            : null;
    }

    private static string? ProblemWithInterpreter(string script)
    {
        string line = "";
        _ = FileProblem.Try(() =>
        {
            using FileStream file = File.OpenRead(script);
            byte[] start = new byte[FirstLineBytesMax];
            line = Encoding.UTF8.GetString(start, 0, file.ReadAtLeast(start, start.Length, throwOnEndOfStream: false)).Split('\n')[0];
        });
        string[] words = line.StartsWith("#!", StringComparison.Ordinal) ? line[2..].Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries) : [];
        string? problem = words switch
        {
            [] => null,
            ["/usr/bin/env", string program] when !program.StartsWith('-') => ProblemWith(program, mayBeScript: false),
            [string program, ..] => program.StartsWith('/') ? ProblemWith(program, mayBeScript: false) : null,
        };
        return problem is null ? null
            : line.EndsWith('\r') ? $"{script} has Windows line ends. Convert them to line feeds."
            : $"the first line of {script} names an interpreter, and {problem}";
    }

    /// <summary>bash also looks for a script without a slash in PATH.</summary>
    private static bool IsScriptMissing(ShellCall call) => call.Argument is [not ('-' or '+'), ..] script && !Path.Exists(script)
        && (Interpreters.Contains(Path.GetFileName(call.Program), StringComparer.Ordinal)
            || (Launchers.Contains(Path.GetFileName(call.Program), StringComparer.Ordinal)
                && ScriptEndings.Contains(Path.GetExtension(script), StringComparer.Ordinal)))
        && (script.Contains('/', StringComparison.Ordinal)
            || !(Environment.GetEnvironmentVariable("PATH") ?? "").Split(':').Any(folder => File.Exists(Path.Combine(folder, script))));

    private static string Where(string path) => Path.IsPathRooted(path) ? "" : " in the working directory";

    private static bool Succeeds(out string error, params string[] arguments)
    {
        try
        {
            using Process shell = Process.Start(new ProcessStartInfo("/bin/sh", arguments)
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            })!;
            error = shell.StandardError.ReadToEnd();
            shell.WaitForExit();

            // A signal that ended the shell says nothing about the command.
            return shell.ExitCode is 0 or > 128;
        }
        catch (Win32Exception failure)
        {
            throw new CommandException(ExitCode.Machine, $"cannot start /bin/sh for --exec: {failure.Message}");
        }
    }
}
