using System.CommandLine;
using System.Globalization;
using System.Text;
using Bft.Cli.Files;
using Bft.Messaging;
using Bft.Storage;

namespace Bft.Cli.Publishing;

/// <summary>What is published: the lines of a file, or one message.</summary>
/// <param name="session">Has --lines, --message or --file; with none of them one message is read from standard input.</param>
internal sealed class PublishSource(Session session)
{
    private const string StandardInput = InputFile.StandardInput;
    private const string Role = "the input file";
    private const string RestNotPublished = "That line and all later lines were not published.";

    /// <summary>Checks the options before anything is opened.</summary>
    /// <exception cref="CommandException">They make no source.</exception>
    public void Check()
    {
        int given = (Lines is null ? 0 : 1) + (Message is null ? 0 : 1) + (OneFile is null ? 0 : 1);
        Option? other = Array.Find<Option>(
            [PublishOptions.Lines, PublishOptions.Message, PublishOptions.OneFile, PatternOptions.Delete, PatternOptions.Chunked], session.Has);
        string? problem = session.Get(PublishOptions.Text) is { } text && other is not null
            ? $"unexpected argument '{text}': TEXT cannot be used with {other.Name}. Put quotes around values that contain spaces."
            : given > 1 ? "use only one of --lines, --message and --file."
            : Lines is not null && session.Has(MessageOptions.Id) ? "--id names one message, so it cannot be used with --lines."
            : PatternOptions.ProblemIn(session) is { } misfit ? misfit
            : EncodingName is null ? null
            : Lines is null ? "--encoding applies only to --lines. A single message is always published unchanged."
            : LineEncoding.TryParse(EncodingName) is null
                ? $"'{EncodingName}' is not a known encoding. Use bytes, auto, utf-8, utf-16, utf-32, or a name such as "
                    + "latin1 or windows-1252."
            : null;
        CommandException.ThrowIfAny(problem);
        // The bus writes the envelope of an encrypted or large message.
        bool isByBus = session.Has(PatternOptions.EncryptTo) || session.Get(PatternOptions.Chunked);
        Envelope envelope = new() { Id = MessageOptions.IdOf(session), IsDelete = session.Get(PatternOptions.Delete) };
        Template = MessageOptions.TemplateOf(session, isByBus ? null : envelope);
        if ((Lines ?? OneFile) is { } path and not StandardInput)
        {
            InputFile.CheckExists(path, Role);
            if (session.Get(PublishOptions.Receipt) is { } receipt && PathTarget.Of(receipt) == PathTarget.Of(path))
            {
                throw new CommandException(ExitCode.Usage, $"--receipt would overwrite the input file {path}. Choose another file.");
            }
        }
    }

    /// <summary>The subject, key and headers of every message. <see cref="Check"/> sets it.</summary>
    public Protocol.Bodies.Message Template { get; private set; }

    /// <summary>Somebody types it: what is written beside would be in the way.</summary>
    public bool IsTyped => (Lines ?? OneFile ?? StandardInput) == StandardInput && Message is null && !Console.IsInputRedirected;

    private string? Lines => session.Get(PublishOptions.Lines);

    private string? EncodingName => session.Get(PublishOptions.Encoding);

    private string? Message => session.Get(PatternOptions.Delete) ? "" : session.Get(PublishOptions.Message) ?? session.Get(PublishOptions.Text);

    private string? OneFile => session.Get(PublishOptions.OneFile);

    /// <summary>Sends it all; what cannot be sent ends it.</summary>
    /// <returns>Why it ended early; null when all was sent.</returns>
    public Task<string?> SendAsync(PublishRun run, int messageBytesMax, CancellationToken cancellationToken) =>
        Lines is { } path ? SendLinesAsync(path, run, messageBytesMax, cancellationToken) : SendOneAsync(run, messageBytesMax, cancellationToken);

    /// <summary>Returns the text, or else the file, or else standard input. It is null if the input is too long.</summary>
    /// <exception cref="CommandException">The file cannot be read, or standard input is empty.</exception>
    public async Task<byte[]?> ReadOneAsync(string? text, string? file, int bytesMax, CancellationToken cancellationToken)
    {
        byte[]? payload = text is not null ? Encoding.UTF8.GetBytes(text) : await ReadOneAsync(file ?? StandardInput, bytesMax, cancellationToken);
        return payload is [] && text is null && file is null
            ? throw new CommandException(
                ExitCode.Usage, "standard input is empty, so there is nothing to publish. Pipe a message in, or use --message or --file.")
            : payload;
    }

    private async Task<string?> SendLinesAsync(string path, PublishRun run, int messageBytesMax, CancellationToken cancellationToken)
    {
        LineEncoding? encoding = EncodingName is null ? null : LineEncoding.TryParse(EncodingName);
        Stream file = await OpenAsync(path, cancellationToken);
        await using Stream input = encoding is null || encoding == LineEncoding.Bytes ? file : new ConvertedText(file, encoding);
        LineReader lines = new(input, messageBytesMax);
        if (encoding is null)
        {
            await LineCheck.RunAsync(lines, messageBytesMax, session.Note, session.Time, cancellationToken);
        }

        try
        {
            do
            {
                while (lines.TryNext(out ReadOnlyMemory<byte> line))
                {
                    ValueTask sending = run.SendAsync(line, cancellationToken);
                    if (!sending.IsCompletedSuccessfully)
                    {
                        await sending;
                    }
                }

                if (lines.IsTooLong)
                {
                    return TooLong(lines.Number + 1, messageBytesMax);
                }
            }
            while (await lines.FillAsync(cancellationToken));
            return null;
        }
        catch (DecoderFallbackException invalid)
        {
            return $"line {lines.Number + 1} is not valid {invalid.Message} text. Check --encoding. {RestNotPublished}";
        }
        catch (ArgumentException)
        {
            return TooLong(lines.Number, messageBytesMax);
        }
    }

    private async Task<string?> SendOneAsync(PublishRun run, int messageBytesMax, CancellationToken cancellationToken)
    {
        byte[]? payload = await ReadOneAsync(Message, OneFile, messageBytesMax, cancellationToken);
        string tooLong = $"the message exceeds the cluster's limit of {messageBytesMax} bytes, which includes a few bytes of framing. "
            + "Use --chunked to publish it in parts.";
        if (payload is null)
        {
            return tooLong;
        }

        try
        {
            await run.SendAsync(payload, cancellationToken);
            return null;
        }
        catch (ArgumentException)
        {
            return tooLong;
        }
    }

    /// <summary>All of a file; null when it is longer than may be.</summary>
    private async Task<byte[]?> ReadOneAsync(string path, int bytesMax, CancellationToken cancellationToken)
    {
        if (path == StandardInput && !Console.IsInputRedirected)
        {
            session.Note("Reading one message from the terminal; end it with Ctrl-D.");
        }

        await using Stream input = await OpenAsync(path, cancellationToken);
        return await InputFile.ReadAllAsync(input, bytesMax, cancellationToken);
    }

    /// <summary>Opening a named pipe waits for its writer, and cannot be cancelled.</summary>
    public static Task<InputFile> OpenAsync(string path, CancellationToken cancellationToken) => path == StandardInput
        ? Task.FromResult(InputFile.OpenStandardInput())
        : Task.Run(() => InputFile.Open(path, Role, ExitCode.Machine), cancellationToken).WaitAsync(cancellationToken);

    private static string TooLong(long number, int messageBytesMax) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"line {number} exceeds the cluster's limit of {messageBytesMax} bytes, which includes a few bytes of framing. "
            + $"{RestNotPublished}");
}
