using System.Security.Cryptography;
using System.Text;
using Bft.Cli.Files;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Cli.Clusters;

/// <summary>Creates a set of files in a directory durably, either all of them or none. It never replaces a file.</summary>
/// <remarks>
/// The files are first written to a private staging directory, together with a list of their names and hashes. Then
/// they are moved into place, and moving the last one completes the set. If the process dies before that, the next
/// run removes the files that were moved. It removes only files that still have the listed hash.
/// </remarks>
internal sealed class NewFiles : IDisposable
{
    public const string StagingName = ".bft-unfinished";
    private const string ListName = "list";
    private const string LockName = "lock";

    private readonly string _root;
    private readonly string _staging;
    private readonly DirectoryLock _lock;
    private readonly List<string> _paths = []; // full paths; a file's position here is its name while it is staged

    private NewFiles(string root, string staging, DirectoryLock taken) => (_root, _staging, _lock) = (root, staging, taken);

    /// <summary>Lets <paramref name="add"/> add files below a directory, and then puts them all in place.</summary>
    /// <param name="directory">It is created if it is missing.</param>
    /// <param name="add">Adds the files. The one that shows that the set is complete comes last.</param>
    /// <param name="verify">Checks the files in their final place. If it throws, they are removed.</param>
    /// <exception cref="CommandException">A file exists, or the disk refused.</exception>
    public static T Create<T>(string directory, Func<NewFiles, T> add, Action? verify = null)
    {
        string root = Path.TrimEndingDirectorySeparator(Path.GetFullPath(directory));
        try
        {
            using NewFiles files = Open(root);
            files.Clean();
            T result = add(files);
            files.Commit(verify);
            return result;
        }
        catch (KeyFileException error)
        {
            throw new CommandException(ExitCode.Usage, PlainText.Escape($"no key was created. {error.Message}"));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw Refused(root, error);
        }
    }

    /// <summary>Explains why the system would not create something in a directory.</summary>
    public static CommandException Refused(string directory, Exception error)
    {
        string advice = FileProblem.FileOnPath(directory) is { } file ? $"{file} is a file. Give a directory with --out."
            : error is UnauthorizedAccessException or DiskException { IsWrongPlace: true }
                ? "Give a directory with --out that this user may write to."
            : "Check the path and the disk, and run the command again.";
        return new CommandException(
            ExitCode.Machine, PlainText.Escape($"could not create the files in {directory}. {advice} Cause: {error.Message}"));
    }

    /// <exception cref="CommandException">One of the paths exists.</exception>
    public static void RequireMissing(IEnumerable<string> paths)
    {
        if (paths.FirstOrDefault(Path.Exists) is { } taken)
        {
            throw new CommandException(
                ExitCode.Usage,
                $"{PlainText.Escape(taken)} already exists and will not be overwritten. Choose another directory with --out.");
        }
    }

    /// <summary>Adds a file. Returns the temporary path at which the caller must write and flush it.</summary>
    public string Add(string path)
    {
        _paths.Add(Path.GetFullPath(path));
        return Staged(_paths.Count - 1);
    }

    /// <summary>Adds a file that is not secret.</summary>
    public void AddText(string path, string text) => Write(Add(path), text);

    public void Dispose()
    {
        try
        {
            Clean();
            if (OperatingSystem.IsWindows())
            {
                _lock.Dispose(); // Windows cannot delete a locked file
            }

            File.Delete(Path.Combine(_staging, LockName));
            Directory.Delete(_staging);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The next run finishes the cleaning, and an error here would hide the one that matters.
        }
        finally
        {
            _lock.Dispose();
        }
    }

    private static NewFiles Open(string root)
    {
        CreateDirectory(root);
        string staging = Path.Combine(root, StagingName);
        DirectoryLock? taken = DirectoryLock.TryTake(staging);
        try
        {
            if (taken is not { IsInPlace: true })
            {
                throw new CommandException(
                    ExitCode.Usage, $"another bft command is creating files in {PlainText.Escape(root)}. Wait until it has ended.");
            }

            if (!OperatingSystem.IsWindows())
            {
                // The list decides which files are deleted, so the directory must be as private as that of a key.
                KeyFile.ReadProtected(Path.Combine(staging, LockName)).Dispose();
            }

            return new NewFiles(root, staging, taken);
        }
        catch
        {
            taken?.Dispose();
            throw;
        }
    }

    /// <summary>Creates a directory and its parents with the usual permissions, and makes their names durable.</summary>
    public static void CreateDirectory(string path)
    {
        if (!Directory.Exists(path) && Path.GetDirectoryName(path) is { } parent)
        {
            CreateDirectory(parent);
            Directory.CreateDirectory(path);
            FileDisk.FlushName(path);
        }
    }

    private static void Write(string path, string text)
    {
        using FileStream file = new(path, FileMode.CreateNew, FileAccess.Write, FileShare.Read, bufferSize: 0);
        file.Write(Encoding.UTF8.GetBytes(text));
        FileDisk.Flush(file);
    }

    private static string HashOf(string path)
    {
        using FileStream file = new(path, FileMode.Open, FileAccess.Read, FileShare.Read, bufferSize: 0);
        return Convert.ToHexString(SHA256.HashData(file));
    }

    private string Staged(int position) => Path.Combine(_staging, $"{position}");

    private void Commit(Action? verify)
    {
        RequireMissing(_paths);
        IEnumerable<string> lines = _paths.Select((path, i) => $"{HashOf(Staged(i))} {Path.GetRelativePath(_root, path)}\n");
        Write(Path.Combine(_staging, "list.new"), string.Concat(lines));
        FileDisk staging = FileDisk.At(_staging);
        staging.Rename("list.new", ListName);
        staging.FlushDirectory();

        int last = _paths.Count - 1;
        for (int i = 0; i < last; i++)
        {
            MoveIntoPlace(i);
        }

        try
        {
            MoveIntoPlace(last);
            verify?.Invoke();
        }
        catch when (!File.Exists(Staged(last)))
        {
            // The command fails, so the set must count as unfinished again.
            File.Move(_paths[last], Staged(last));
            throw;
        }
    }

    private void MoveIntoPlace(int position)
    {
        FileDisk directory = FileDisk.At(Path.GetDirectoryName(_paths[position])!);
        File.Move(Staged(position), _paths[position], overwrite: false);
        directory.FlushDirectory();
    }

    /// <summary>Removes what this run or a killed one has left unfinished, and empties the staging directory.</summary>
    private void Clean()
    {
        string list = Path.Combine(_staging, ListName);
        if (File.Exists(list))
        {
            (string Hash, string Path)[] listed =
                [.. File.ReadLines(list).Select(line => line.Split(' ', 2)).Select(parts => (parts[0], Path.Combine(_root, parts[1])))];
            if (File.Exists(Staged(listed.Length - 1)) && !Path.Exists(listed[^1].Path))
            {
                Array.ForEach(listed, Remove);
            }

            File.Delete(list);
        }

        foreach (string path in Directory.GetFiles(_staging).Where(path => Path.GetFileName(path) != LockName))
        {
            File.Delete(path);
        }
    }

    private void Remove((string Hash, string Path) file)
    {
        if (File.Exists(file.Path) && HashOf(file.Path) == file.Hash)
        {
            File.Delete(file.Path);
        }

        for (string folder = Path.GetDirectoryName(file.Path)!; folder.Length > _root.Length; folder = Path.GetDirectoryName(folder)!)
        {
            if (Directory.Exists(folder) && !Directory.EnumerateFileSystemEntries(folder).Any())
            {
                Directory.Delete(folder);
            }
        }
    }
}
