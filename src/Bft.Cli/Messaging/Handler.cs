using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Text;
using Bft.Messaging;

namespace Bft.Cli.Messaging;

/// <summary>What a handler wrote, or why it failed.</summary>
internal sealed record HandlerResult(byte[] Output, string? Failure);

/// <summary>Runs the command of --exec for one message.</summary>
/// <remarks>The message is never part of the command line. Its payload is the input, and the rest is in variables.</remarks>
internal static class Handler
{
    private const int VariableBytesMax = 4096;

    /// <exception cref="OperationCanceledException">The token was cancelled, and the command was killed.</exception>
    /// <exception cref="CommandException">The shell could not be started.</exception>
    public static async Task<HandlerResult> RunAsync(string command, ReceivedMessage message, int outputBytesMax, CancellationToken cancellationToken)
    {
        using Process process = Start(command, message, readsOutput: true);
        try
        {
            _ = FeedAsync(process.StandardInput.BaseStream, message);
            byte[]? output = await ReadAsync(process.StandardOutput.BaseStream, outputBytesMax, cancellationToken).WaitAsync(cancellationToken);
            if (output is null)
            {
                return new HandlerResult([], $"The command wrote more than {outputBytesMax} bytes.");
            }

            await process.WaitForExitAsync(cancellationToken);
            return new HandlerResult(output, FailureOf(process));
        }
        finally
        {
            KillIfRunning(process);
        }
    }

    /// <summary>Runs a command whose output goes to standard output, or to standard error. Returns why it failed, or null.</summary>
    /// <inheritdoc cref="RunAsync"/>
    public static async Task<string?> WorkAsync(string command, Job job, bool writesToError, CancellationToken cancellationToken)
    {
        using Process process = Start(command, job, readsOutput: writesToError);
        try
        {
            _ = FeedAsync(process.StandardInput.BaseStream, job);
            if (writesToError)
            {
                await using Stream error = Console.OpenStandardError();
                await process.StandardOutput.BaseStream.CopyToAsync(error, cancellationToken).WaitAsync(cancellationToken);
            }

            await process.WaitForExitAsync(cancellationToken);
            return FailureOf(process);
        }
        finally
        {
            KillIfRunning(process);
        }
    }

    private static string? FailureOf(Process process) => process.ExitCode == 0 ? null : $"The command exited with code {process.ExitCode}.";

    private static void KillIfRunning(Process process)
    {
        if (!process.HasExited)
        {
            process.Kill(entireProcessTree: true);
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

    private static async Task<byte[]?> ReadAsync(Stream output, int bytesMax, CancellationToken cancellationToken)
    {
        using MemoryStream all = new();
        byte[] buffer = new byte[16 * 1024];
        while (all.Length <= bytesMax && await output.ReadAsync(buffer, cancellationToken) is > 0 and int count)
        {
            all.Write(buffer, 0, count);
        }

        return all.Length <= bytesMax ? all.ToArray() : null;
    }
}
