using Bft.Cli.Output;
using Bft.Storage;

namespace Bft.Cli.Files;

/// <summary>An open file that grows by whole records. It may also be a pipe or a device.</summary>
/// <remarks>Its members throw what the framework throws; see <see cref="FileProblem"/>.</remarks>
internal sealed class RecordFile : IDisposable
{
    /// <summary>Leaves room for a suffix within the usual limit of 255 bytes for a file name.</summary>
    private const int NameBytesMax = 200;

    private readonly FileStream _file;
    private bool _isNameFlushed;

    /// <param name="path">The file.</param>
    /// <param name="mode">How to open it.</param>
    /// <param name="permissionsOf">An existing file whose permissions a new file gets.</param>
    public RecordFile(string path, FileMode mode, string? permissionsOf = null)
    {
        FileStreamOptions options = new() { Mode = mode, Access = FileAccess.Write, Share = FileShare.Read, BufferSize = 0 };
        if (permissionsOf is not null && !OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = File.GetUnixFileMode(permissionsOf);
        }

        _file = new FileStream(path, options);
        try
        {
            Target = PathTarget.Of(_file.Name);
            if (options.UnixCreateMode is { } permissions && !OperatingSystem.IsWindows())
            {
                // The umask may have removed some of them.
                File.SetUnixFileMode(_file.SafeFileHandle, permissions);
            }
        }
        catch
        {
            _file.Dispose();
            throw;
        }
    }

    /// <summary>The full path, after following symbolic links.</summary>
    public string Target { get; }

    /// <summary>False for pipes, devices and names such as /dev/stdout. Those can only be written in place.</summary>
    public bool IsOrdinary => _file.CanSeek && !IsSystemName(_file.Name) && !IsSystemName(Target);

    public bool IsTerminal => StandardDescriptors.IsTerminal(_file.SafeFileHandle);

    public long Length => _file.CanSeek ? _file.Length : 0;

    /// <summary>The path of a file in the same directory, whose name is made from this file's name.</summary>
    public string Sibling(string prefix, string suffix)
    {
        string name = Path.GetFileName(Target);
        while (System.Text.Encoding.UTF8.GetByteCount(name) > NameBytesMax)
        {
            name = name[..^1];
        }

        return Path.Combine(Path.GetDirectoryName(Target)!, prefix + name + suffix);
    }

    /// <summary>Appends records. If that fails, the file is cut back to where it ended before.</summary>
    public void Append(ReadOnlySpan<byte> records, bool flush)
    {
        long start = _file.CanSeek ? _file.Seek(0, SeekOrigin.End) : 0;
        try
        {
            _file.Write(records);
            if (flush)
            {
                Flush();
            }
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            // The first error is the one to report.
            _ = FileProblem.Try(() => Truncate(start));
            throw;
        }
    }

    /// <summary>Makes the content durable, and the name too, because the file may be new.</summary>
    public void Flush()
    {
        FileDisk.Flush(_file);
        if (!_isNameFlushed && IsOrdinary)
        {
            FileDisk.FlushName(Target);
            _isNameFlushed = true;
        }
    }

    /// <summary>If this is a pipe, waits until its reader has taken all that was written.</summary>
    public void WaitUntilRead(CancellationToken stop)
    {
        if (!_file.CanSeek && Platform.UsesLinuxCalls)
        {
            PipeDrain.Wait((int)_file.SafeFileHandle.DangerousGetHandle(), stop);
        }
    }

    public void Truncate(long length)
    {
        if (Length > length)
        {
            _file.SetLength(length);
        }
    }

    public void Dispose() => _file.Dispose();

    private static bool IsSystemName(string path) =>
        Path.GetDirectoryName(path) is "/dev" or "/dev/fd" || path.StartsWith("/proc/", StringComparison.Ordinal);
}
