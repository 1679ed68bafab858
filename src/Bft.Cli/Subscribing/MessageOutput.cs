using Bft.Cli.Files;
using Bft.Cli.Output;

namespace Bft.Cli.Subscribing;

/// <summary>Chooses where a subscriber's messages go.</summary>
internal static class MessageOutput
{
    /// <summary>With a cursor, every write waits for the disk or for a pipe's reader, because the cursor then moves past it.</summary>
    /// <exception cref="CommandException">The output file cannot be opened.</exception>
    public static async Task<IRecordOutput> OpenAsync(Session session, MessageFormat format)
    {
        bool hasCursor = session.Get(SubscribeOptions.Cursor) is not null;
        if (session.Get(SubscribeOptions.Output) is not { } path)
        {
            return new StandardRecords(isDurable: hasCursor, session.Interrupted);
        }

        // Opening a named pipe waits for its reader, and cannot be cancelled.
        IRecordOutput output = await Task.Run<IRecordOutput>(() => hasCursor
            ? new AppendedFile(path, hasLines: format != MessageFormat.Raw) { Stop = session.Interrupted }
            : new ReplacedFile(path, "the output file", flushesEachWrite: false) { KeepsUnwritten = true }).WaitAsync(session.Interrupted);
        if (output is AppendedFile { RemovedBytes: > 0 and long removed })
        {
            session.Note(
                $"Removed {Counted.Bytes(removed)} of an unfinished write from the end of {path}. "
                + $"The cursor had not moved past those messages, so they are read again.");
        }

        return output;
    }

    /// <summary>Puts a replaced file back after a failure. Returns a sentence, with a leading space, if files have moved.</summary>
    public static string Restore(IRecordOutput output) =>
        (output as ReplacedFile)?.Restore() is { } partial
            ? $" The output file has its earlier content again, and the messages of this run are in {partial}."
            : WhereIsPrevious(output);

    /// <summary>Returns a sentence, with a leading space, if the file's earlier content is kept under another name.</summary>
    public static string WhereIsPrevious(IRecordOutput output) =>
        output is ReplacedFile { Previous: { } previous } ? $" The earlier output file is kept as {previous}." : "";
}
