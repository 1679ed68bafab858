using Bft.Storage;

namespace Bft.Cli.Files;

/// <summary>A file that is written under a temporary name, and replaces its target only when it is complete.</summary>
/// <remarks>A pipe or a device is written directly. Its members throw what the framework throws; see <see cref="FileProblem"/>.</remarks>
internal sealed class PendingFile : IDisposable
{
    private readonly string _target;
    private readonly string? _temporary;
    private readonly FileStream _file;

    public PendingFile(string path)
    {
        // Opening the target first reports a wrong path before any work is done.
        bool existed = Path.Exists(path);
        using RecordFile target = new(path, FileMode.OpenOrCreate);
        _target = target.Target;
        _temporary = target.IsOrdinary ? target.Sibling(".", $".{Path.GetRandomFileName()}") : null;
        if (_temporary is not null)
        {
            new RecordFile(_temporary, FileMode.CreateNew, permissionsOf: _target).Dispose();
        }

        _file = new FileStream(_temporary ?? path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite, bufferSize: 64 * 1024);
        if (!existed)
        {
            target.Dispose();
            File.Delete(_target);
        }
    }

    public Stream Stream => _file;

    public void Complete()
    {
        if (_temporary is null)
        {
            _file.Flush();
            return;
        }

        DurableFile.Replace(_target, _file);
    }

    public void Dispose()
    {
        _ = FileProblem.Try(_file.Dispose);
        _ = _temporary is not null && FileProblem.Try(() => File.Delete(_temporary));
    }
}
