using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Files;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Messaging;

namespace Bft.Cli;

/// <summary>One run of a command: its options, its output, and what ends it.</summary>
internal sealed class Session(ParseResult parse, Interruption interruption)
{
    private JsonLines? _json;
    private Lazy<NamedContext?>? _context;

    /// <summary>One object per line on standard output instead of sentences.</summary>
    public bool IsJson { get; } = parse.GetValue(Options.Json);

    /// <summary>Sentences are left out; errors are not.</summary>
    public bool IsQuiet { get; } = parse.GetValue(Options.Quiet);

    /// <summary>The clock of the command, and of all that it sets up.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    public DateTimeOffset Now => Time.GetUtcNow();

    public JsonLines Json => _json ??= new JsonLines(StandardOutput.Open());

    public Interruption Interruption => interruption;

    /// <summary>Cancelled by SIGINT and SIGTERM.</summary>
    public CancellationToken Interrupted => interruption.Token;

    /// <summary>The saved settings that apply to this run, if any.</summary>
    /// <exception cref="CommandException">The context that is named does not exist.</exception>
    public NamedContext? Context => (_context ??= new Lazy<NamedContext?>(() => ContextFile.For(this))).Value;

    public T Get<T>(Option<T> option) => parse.GetValue(option)!;

    public T Get<T>(Argument<T> argument) => parse.GetValue(argument)!;

    public bool Has(Option option) => parse.GetResult(option) is { Implicit: false };

    public bool Has(Argument argument) => parse.GetResult(argument) is { Tokens.Count: > 0 };

    /// <summary>Writes an object with --json, and nothing otherwise.</summary>
    public void Event(JsonEvent line)
    {
        if (IsJson)
        {
            Json.Write(line);
        }
    }

    /// <summary>A sentence on standard output, for people only.</summary>
    public void Say(TerminalText text)
    {
        if (!IsQuiet)
        {
            Answer(text);
        }
    }

    /// <summary>What was asked for, in sentences: also when quiet.</summary>
    public void Answer(TerminalText text)
    {
        try
        {
            if (!IsJson)
            {
                Console.Out.WriteLine(text.ToString());
            }
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            throw StandardOutput.Failure(FileProblem.Explain(error));
        }
    }

    /// <summary>A sentence on standard error, with --json too.</summary>
    public void Note(TerminalText text)
    {
        if (!IsQuiet)
        {
            Warn(text);
        }
    }

    /// <summary>The same about something that is lost: also when quiet.</summary>
    public static void Warn(TerminalText text) => ProgressLine.Note(text);

    /// <summary>Runs the command, and turns whatever it throws into a sentence and an exit code.</summary>
    public async Task<int> RunAsync(Func<Session, Task<ExitCode>> run)
    {
        try
        {
            return LinuxOnlyCommands.WhyUnavailable(parse.CommandResult.Command.Name, OperatingSystem.IsLinux()) is { } reason
                ? throw new CommandException(ExitCode.Machine, reason)
                : (int)await run(this);
        }
        catch (ClosedOutputException)
        {
            // The reader of our output has seen enough (`| head`), which is no error.
            return interruption.Code ?? (int)ExitCode.Ok;
        }
        catch (OperationCanceledException) when (interruption.Code is { } code)
        {
            return code;
        }
        catch (Exception error)
        {
            (ExitCode code, string message) = Failures.Of(error);
            Report(code, message, hasLines: error is CommandException { HasLines: true } or CommitteeException or PolicyException);
            return (int)code;
        }
    }

    /// <summary>Says what ended the command; with --json on both outputs.</summary>
    public void Report(ExitCode code, string message, bool hasLines = false)
    {
        Command command = parse.CommandResult.Command;

        // The report of a bug has several lines: its stack trace.
        TerminalText text = hasLines || code == ExitCode.Bug ? TerminalText.Lines(message.Split('\n')) : TerminalText.Line(message);
        ProgressLine.Note($"bft{UsageProblem.PathOf(command)}: {text}");
        try
        {
            Event(new ErrorEvent((int)code, message));
        }
        catch (Exception error) when (error is ClosedOutputException or CommandException)
        {
            // Nobody reads it, or it cannot be written; the exit code says it too.
        }
    }
}
