namespace Bft.Cli.Files;

/// <summary>A file that a command replaces and then extends, in such a way that a failure loses no earlier content.</summary>
/// <remarks>
/// The earlier file is not touched until the first records are on disk under a temporary name. They then take its
/// place, so that readers can follow the file, and the earlier one is kept as FILE.previous until
/// <see cref="Complete"/>. Where the name cannot be replaced, the first write overwrites the file in place.
/// </remarks>
internal sealed class ReplacedFile : IRecordOutput
{
    private readonly string _path;
    private readonly string _action;
    private readonly bool _flushesEachWrite;
    private readonly bool _isNew;
    private RecordFile _file;

    /// <summary>Opens the file, so that a wrong path is reported before any work is done.</summary>
    /// <param name="path">The file, as the user named it.</param>
    /// <param name="role">What errors call the file, such as "the receipt file".</param>
    /// <param name="flushesEachWrite">Whether records are on disk when <see cref="Write"/> returns.</param>
    /// <exception cref="CommandException">The file cannot be opened.</exception>
    public ReplacedFile(string path, string role, bool flushesEachWrite)
    {
        _path = path;
        _action = $"write {role}";
        _flushesEachWrite = flushesEachWrite;
        _isNew = !Path.Exists(path);
        _file = FileProblem.Explaining(_action, path, () => new RecordFile(path, FileMode.OpenOrCreate));
    }

    public bool IsTerminal => _file.IsTerminal;

    /// <summary>Whether a file that this run has created stays although nothing was written.</summary>
    public bool KeepsUnwritten { get; init; }

    /// <summary>Whether the file holds this run's records instead of its earlier content.</summary>
    public bool IsWritten { get; private set; }

    /// <summary>Where the earlier content is kept. It is null if that was not moved, or is no longer needed.</summary>
    public string? Previous { get; private set; }

    /// <summary>Replaces a file with one record, which is on disk when this returns.</summary>
    /// <exception cref="CommandException">That failed.</exception>
    public static void WriteAll(string path, string role, ReadOnlySpan<byte> content)
    {
        using ReplacedFile file = new(path, role, flushesEachWrite: true);
        file.Write(content);
        file.Complete();
    }

    public void Write(ReadOnlySpan<byte> records)
    {
        try
        {
            if (IsWritten || !TryReplace(records))
            {
                if (!IsWritten)
                {
                    _file.Truncate(0);
                }

                _file.Append(records, _flushesEachWrite);
                IsWritten = true;
            }
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            throw FileProblem.Of(_action, _path, error);
        }
    }

    /// <summary>Ends a run that did not fail: flushes the file to disk, and then deletes the earlier content.</summary>
    /// <exception cref="CommandException">The flush failed.</exception>
    public void Complete()
    {
        if (IsWritten && !_flushesEachWrite)
        {
            FileProblem.Explaining(_action, _path, _file.Flush);
        }

        if (Previous is { } previous && FileProblem.Try(() => File.Delete(previous)))
        {
            Previous = null;
        }
    }

    /// <summary>Ends a failed run: puts the earlier content back, and keeps this run's records as FILE.partial.</summary>
    /// <returns>Where this run's records are now, or null if nothing was moved.</returns>
    public string? Restore()
    {
        if (Previous is not { } previous)
        {
            return null;
        }

        string partial = UnusedName(".partial");
        _file.Dispose();
        if (!FileProblem.Try(() => File.Replace(previous, _file.Target, partial)))
        {
            return null;
        }

        Previous = null;
        return partial;
    }

    public void Dispose()
    {
        _file.Dispose();
        if (_isNew && !IsWritten && !KeepsUnwritten)
        {
            _ = FileProblem.Try(() => File.Delete(_file.Target));
        }
    }

    /// <summary>Returns false if the records must be written in place instead.</summary>
    private bool TryReplace(ReadOnlySpan<byte> records)
    {
        if (!_file.IsOrdinary || _file.Length == 0)
        {
            return false;
        }

        string target = _file.Target;
        string temporary = _file.Sibling(".", $".{Path.GetRandomFileName()}");
        string previous = UnusedName(".previous");
        try
        {
            using (RecordFile next = new(temporary, FileMode.CreateNew, permissionsOf: target))
            {
                next.Append(records, flush: true);
            }

            // Windows replaces no file that is open.
            _file.Dispose();
            File.Replace(temporary, target, previous);
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            _ = FileProblem.Try(() => File.Delete(temporary));
            _ = File.Exists(target) && FileProblem.Try(() => File.Delete(previous));
            if (!FileProblem.IsForbidden(error))
            {
                throw;
            }

            // The directory is not writable, or the file is a mount point, as it often is in a container.
            _file.Dispose();
            _file = new RecordFile(target, FileMode.Open);
            return false;
        }

        try
        {
            _file = new RecordFile(target, FileMode.Open);
            _file.Flush();
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            // The new name may not be durable, so this write has failed too.
            _file.Dispose();
            Previous = FileProblem.Try(() => File.Move(previous, target, overwrite: true)) ? null : previous;
            throw;
        }

        (Previous, IsWritten) = (previous, true);
        return true;
    }

    /// <summary>A file that an earlier failure left, or that belongs to the user, is never overwritten.</summary>
    private string UnusedName(string suffix) => Enumerable.Range(1, int.MaxValue)
        .Select(number => _file.Sibling("", number == 1 ? suffix : $"{suffix}-{number}"))
        .First(name => !Path.Exists(name));
}
