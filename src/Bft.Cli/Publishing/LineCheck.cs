using Bft.Cli.Output;

namespace Bft.Cli.Publishing;

/// <summary>Stops input for --lines that would be cut or published wrongly as bytes, before its first line is sent.</summary>
internal static class LineCheck
{
    private const string KeepBytes = "or --encoding bytes to publish the bytes unchanged.";

    /// <summary>Reads until the first line is complete, and leaves it in the reader.</summary>
    /// <param name="lines">A reader that has not given a line yet.</param>
    /// <param name="lineBytesMax">The length from which the first line is not waited for.</param>
    /// <param name="note">Is told once if the input pauses after carriage returns, with no line feed so far.</param>
    /// <param name="time">Measures that pause.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="CommandException">The input needs --encoding.</exception>
    public static async Task RunAsync(
        LineReader lines, int lineBytesMax, Action<TerminalText> note, TimeProvider time, CancellationToken cancellationToken)
    {
        bool isNoted = false;
        bool hasMore;
        do
        {
            Task<bool> filling = lines.FillAsync(cancellationToken).AsTask();
            if (!isNoted && HasOnlyCarriageReturns(lines.Unread) && !await filling.EndsWithinAsync(TimeSpan.FromSeconds(1), time))
            {
                isNoted = true;
                note("Waiting for a line feed. If the input's lines end with a carriage return (CR) alone, pass --encoding utf-8.");
            }

            hasMore = await filling && !lines.Unread.Contains((byte)'\n') && lines.Unread.Length <= lineBytesMax;
            if ((!hasMore || lines.Unread.Length >= TextForm.MarkBytesMax) && TextForm.Of(lines.Unread) is { } form
                && form != TextForm.Utf8)
            {
                throw new CommandException(ExitCode.Usage, Explain(form));
            }
        }
        while (hasMore);

        // Such input is cut correctly and has always been published, so the mark is only worth a warning.
        if (lines.Unread.StartsWith(TextForm.Utf8.Encoding.Preamble))
        {
            Session.Warn(
                "The input starts with a UTF-8 byte-order mark (BOM), which becomes part of the first message. "
                + "Pass --encoding utf-8 to remove it, or --encoding bytes to keep it without this warning.");
        }

        CommandException.ThrowIf(
            HasOnlyCarriageReturns(lines.Unread),
            "the input's lines end with a carriage return (CR) and no line feed, so they would all be one message. "
            + $"Pass --encoding utf-8, or the text's own encoding, to end each line with a line feed, {KeepBytes}");
    }

    /// <summary>A carriage return at the very end separates nothing.</summary>
    private static bool HasOnlyCarriageReturns(ReadOnlySpan<byte> text) =>
        !text.IsEmpty && !text.Contains((byte)'\n') && text[..^1].Contains((byte)'\r');

    private static string Explain(TextForm form) =>
        $"the input is {form.Name.ToUpperInvariant()} text, and --lines would cut it inside characters. "
        + $"Pass --encoding {form.Name} to convert it to UTF-8, {KeepBytes}";
}
