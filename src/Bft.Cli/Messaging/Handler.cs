using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Text;
using Bft.Messaging;

namespace Bft.Cli.Messaging;

/// <summary>What a handler wrote, or why it failed.</summary>
internal sealed record HandlerResult(byte[] Output, string? Failure = null);

/// <summary>Runs the command of --exec for one message.</summary>
/// <remarks>The message is never part of the command line. Its payload is the input, and the rest is in variables.</remarks>
internal static class Handler
{
    private const int VariableBytesMax = 4096;

    /// <summary>A process that the command has left in the background may keep its output open for ever.</summary>
    private static readonly TimeSpan LastOutputTimeout = TimeSpan.FromSeconds(1);

    /// <summary>A process that waits for a dead disk outlives even SIGKILL.</summary>
    private static readonly TimeSpan KillTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Runs the command, and kills it when its time is over.</summary>
    /// <param name="command">The shell command.</param>
    /// <param name="message">Its input.</param>
    /// <param name="timeout">Its time.</param>
    /// <param name="session">Has the clock and the signals.</param>
    /// <param name="read">Takes its output, or is null to leave that on standard output. A failure ends the command.</param>
    /// <param name="cancellationToken">Kills the command, and is not a failure of it.</param>
    /// <exception cref="CommandException">The shell could not be started.</exception>
    /// <exception cref="WorkerSetupException">A program of the command is missing, so it would fail for every message.</exception>
    public static async Task<HandlerResult> RunAsync(
        string command, ReceivedMessage message, TimeSpan timeout, Session session,
        Func<Stream, CancellationToken, Task<HandlerResult>>? read, CancellationToken cancellationToken)
    {
        TimeProvider time = session.Time;
        using CancellationTokenSource limit = time.StartTimeout(timeout, cancellationToken);
        using Process process = Start(command, message, readsOutput: read is not null);

        // A command that outlived this process would run beside its job's next delivery.
        await using CancellationTokenRegistration aborting = session.Interruption.Aborted.Register(Kill);
        try
        {
            _ = FeedAsync(process.StandardInput.BaseStream, message);
            HandlerResult result = read is null ? new([]) : await read(process.StandardOutput.BaseStream, limit.Token).WaitAsync(limit.Token);
            if (result.Failure is not null)
            {
                return result;
            }

            // If this process was paused, the command may have ended in time although the timer fires first.
            await process.WaitForExitAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!process.HasExited && !await HadSucceededWhenKilledAsync(process, time, cancellationToken))
            {
                throw new OperationCanceledException(limit.Token);
            }

            if (process.ExitCode == 0)
            {
                return result;
            }

            // Ctrl-C and systemd signal the command too, and its end may be seen first. That is no failure of the message.
            await Task.Delay(TimeSpan.FromMilliseconds(process.ExitCode is 130 or 131 or 143 ? 2000 : 50), time, cancellationToken);
            return ExecCheck.AfterFailure(command, process.ExitCode) is { } problem
                ? throw new WorkerSetupException($"the command of --exec cannot run, because {problem} The message will come again.")
                : result with { Failure = $"The command exited with code {process.ExitCode}." };
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return new HandlerResult([], "The command took too long and was killed.");
        }
        finally
        {
            Kill();
        }

        void Kill()
        {
            if (!process.HasExited)
            {
                process.Kill(entireProcessTree: true);
            }
        }
    }

    /// <summary>Runs the command with its output copied to standard error.</summary>
    /// <inheritdoc cref="RunAsync"/>
    public static async Task<HandlerResult> RunToErrorAsync(
        string command, ReceivedMessage message, TimeSpan timeout, Session session, CancellationToken cancellationToken)
    {
        Task copying = Task.CompletedTask;
        HandlerResult result = await RunAsync(command, message, timeout, session, BeginCopying, cancellationToken);
        await copying.WaitAsync(LastOutputTimeout, session.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return result;

        Task<HandlerResult> BeginCopying(Stream output, CancellationToken _)
        {
            copying = CopyToErrorAsync(output);
            return Task.FromResult(new HandlerResult([]));
        }
    }

    /// <summary>The runtime learns of a child's end on another thread, so only the exit code shows whether it still ran.</summary>
    private static async Task<bool> HadSucceededWhenKilledAsync(Process process, TimeProvider time, CancellationToken cancellationToken)
    {
        process.Kill(entireProcessTree: true);
        await process.WaitForExitAsync(cancellationToken).WaitAsync(KillTimeout, time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return process is { HasExited: true, ExitCode: 0 };
    }

    private static async Task CopyToErrorAsync(Stream output)
    {
        await using (output)
        {
            await using Stream error = Console.OpenStandardError();
            await output.CopyToAsync(error);
        }
    }

    private static Process Start(string command, ReceivedMessage message, bool readsOutput)
    {
        ProcessStartInfo start = OperatingSystem.IsWindows() ? new("cmd.exe", $"/s /c \"{command}\"") : new("/bin/sh", ["-c", command]);
        (start.RedirectStandardInput, start.RedirectStandardOutput) = (true, readsOutput);
        Set("BFT_SENDER", message.SenderName ?? message.Sender.ToString());
        Set("BFT_SUBJECT", message.Subject);
        Set("BFT_KEY", message.Key.Length <= VariableBytesMax ? Encoding.UTF8.GetString(message.Key.Span) : "");
        Set("BFT_ID", message.Envelope.Id ?? "");
        Set("BFT_REDELIVERY", message.IsRedelivery ? "1" : "0");
        if (message is Job job)
        {
            Set("BFT_DELIVERIES", job.DeliveryCount.ToString(CultureInfo.InvariantCulture));
        }

        try
        {
            return Process.Start(start)!;
        }
        catch (Win32Exception error)
        {
            throw new CommandException(ExitCode.Machine, $"cannot start {start.FileName} for --exec: {error.Message}");
        }

        // A NUL would cut the value short.
        void Set(string name, string value) => start.Environment[name] = value.Replace('\0', '\uFFFD');
    }

    private static async Task FeedAsync(Stream input, ReceivedMessage message)
    {
        try
        {
            await using (input)
            {
                await using Stream content = message.OpenRead();
                await content.CopyToAsync(input);
            }
        }
        catch (Exception error) when (error is IOException or ObjectDisposedException)
        {
            // The command need not read its input.
        }
    }
}
