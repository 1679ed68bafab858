namespace Bft.Cli.Files;

/// <summary>An output file that successive runs append to. When a write returns, its records are on disk or have left the pipe.</summary>
internal sealed class AppendedFile : IRecordOutput
{
    private const string Action = "write the output file";

    private readonly string _path;
    private readonly RecordFile _file;
    private readonly AppendMarker? _marker;
    private long? _unfinishedAt;

    /// <summary>Opens the file, and removes what a crash left of an unfinished write.</summary>
    /// <param name="path">The file, as the user named it.</param>
    /// <param name="hasLines">Whether each record is a line.</param>
    /// <exception cref="CommandException">The file cannot be opened, or another run is writing it.</exception>
    public AppendedFile(string path, bool hasLines)
    {
        _path = path;
        try
        {
            _file = new RecordFile(path, FileMode.OpenOrCreate);
            if (_file.IsOrdinary)
            {
                _marker = TryOpenMarker(_file.Sibling(".", ".bft-append"));
                Repair(hasLines);
            }
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            _marker?.Dispose();
            _file?.Dispose();
            throw FileProblem.Of(Action, path, error);
        }
    }

    public bool IsTerminal => _file.IsTerminal;

    public bool IsCommitted => true;

    /// <summary>Ends the wait for a pipe's reader.</summary>
    public CancellationToken Stop { get; init; }

    /// <summary>How many bytes of an unfinished write were removed when the file was opened.</summary>
    public long RemovedBytes { get; private set; }

    public void Write(ReadOnlySpan<byte> records)
    {
        try
        {
            _unfinishedAt = _file.Length;
            _marker?.Begin(_unfinishedAt.Value, records.Length, records);
            _file.Append(records, flush: true);
            _unfinishedAt = null;
            _marker?.End();
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            throw FileProblem.Of(Action, _path, error);
        }

        _file.WaitUntilRead(Stop);
    }

    public void WritePieces(IEnumerable<ReadOnlyMemory<byte>> pieces, long length)
    {
        try
        {
            foreach (ReadOnlyMemory<byte> piece in pieces)
            {
                if (_unfinishedAt is null)
                {
                    _unfinishedAt = _file.Length;
                    _marker?.Begin(_unfinishedAt.Value, length, piece.Span);
                }

                _file.Append(piece.Span, flush: false);
            }

            _file.Flush();
            _unfinishedAt = null;
            _marker?.End();
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            _ = _unfinishedAt is { } start && _file.IsOrdinary && FileProblem.Try(() => _file.Truncate(start));
            throw FileProblem.Of(Action, _path, error);
        }

        _file.WaitUntilRead(Stop);
    }

    public void Dispose()
    {
        // If a failed write could not be taken back, the next run needs the marker.
        _ = FileProblem.Try(() =>
        {
            if (_unfinishedAt is null || _file.Length <= _unfinishedAt)
            {
                _marker?.Delete();
            }
        });
        _marker?.Dispose();
        _file.Dispose();
    }

    /// <summary>Returns null if the directory is not writable. The output file may be writable all the same.</summary>
    private static AppendMarker? TryOpenMarker(string path)
    {
        try
        {
            return new AppendMarker(path);
        }
        catch (Exception error) when (FileProblem.IsForbidden(error))
        {
            return null;
        }
    }

    private void Repair(bool hasLines)
    {
        long length = _file.Length;
        if (length == 0 || TryOpenToRead() is not { } opened)
        {
            return;
        }

        using FileStream content = opened;
        if ((_marker?.FindUnfinished(content) ?? (hasLines ? LastLine.FindTruncatedEvent(content) : null)) is { } start)
        {
            _file.Truncate(start);
            _file.Flush();
            RemovedBytes = length - start;
        }
        else if (hasLines && !LastLine.IsEnded(content))
        {
            // The line may be somebody else's, so it stays. The next message must not be joined to it.
            _file.Append("\n"u8, flush: true);
        }
    }

    private FileStream? TryOpenToRead()
    {
        try
        {
            return new FileStream(_file.Target, FileMode.Open, FileAccess.Read, FileShare.ReadWrite, bufferSize: 0);
        }
        catch (UnauthorizedAccessException)
        {
            return null;
        }
    }
}
