using System.Runtime.InteropServices;
using Bft.Storage;

namespace Bft.Cli.Files;

/// <summary>Explains why a file operation failed, and what the user can do about it.</summary>
internal static class FileProblem
{
    // These numbers are the same on Linux and macOS.
    private const int NotPermitted = 1;
    private const int NotFound = 2;
    private const int InputOutput = 5;
    private const int Denied = 13;
    private const int Busy = 16;
    private const int Exists = 17;
    private const int NotDirectory = 20;
    private const int IsDirectory = 21;
    private const int SystemOutOfFiles = 23;
    private const int ProcessOutOfFiles = 24;
    private const int TooLarge = 27;
    private const int NoSpace = 28;
    private const int ReadOnly = 30;

    private const int WindowsSharingViolation = unchecked((int)0x80070020);
    private const int WindowsDiskFull = unchecked((int)0x80070070);

    private static readonly int Locked = OperatingSystem.IsLinux() ? 11 : 35;
    private static readonly int NameTooLong = OperatingSystem.IsLinux() ? 36 : 63;
    private static readonly int OverQuota = OperatingSystem.IsLinux() ? 122 : 69;

    /// <summary>Tells whether the exception says that the system refused a file operation.</summary>
    /// <remarks>The framework reports a file that has reached its size limit as an argument out of range.</remarks>
    public static bool Is(Exception error) =>
        error is IOException or UnauthorizedAccessException or ArgumentOutOfRangeException { ParamName: "value" };

    /// <summary>Tells whether a name cannot be created or replaced there, although nothing is wrong with the disk.</summary>
    public static bool IsForbidden(Exception error) => NumberOf(error) is NotPermitted or Denied or ReadOnly or Busy;

    /// <summary>Runs a clean-up step whose failure must not hide an earlier error. Returns whether it succeeded.</summary>
    public static bool Try(Action step)
    {
        try
        {
            step();
            return true;
        }
        catch (Exception error) when (Is(error))
        {
            return false;
        }
    }

    /// <summary>Runs a step, and ends the command with <see cref="Of"/> if the system refuses it.</summary>
    public static T Explaining<T>(string action, string path, Func<T> step, ExitCode code = ExitCode.Machine)
    {
        try
        {
            return step();
        }
        catch (Exception error) when (Is(error))
        {
            throw Of(action, path, error, code);
        }
    }

    public static void Explaining(string action, string path, Action step) => Explaining(action, path, () =>
    {
        step();
        return true;
    });

    /// <summary>Makes the error that ends a command.</summary>
    /// <param name="action">What failed, such as "write the receipt file".</param>
    /// <param name="path">The file, as the user named it.</param>
    /// <param name="error">What the framework threw.</param>
    /// <param name="code">The exit code.</param>
    public static CommandException Of(string action, string path, Exception error, ExitCode code = ExitCode.Machine) =>
        new(code, $"cannot {action} {path}: {Explain(error, path)}");

    /// <summary>Returns the cause, in lower case, and a sentence of advice.</summary>
    public static string Explain(Exception error, string? path = null) => NumberOf(error) switch
    {
        NotFound or NotDirectory or Exists when FileOnPath(Path.GetDirectoryName(path)) is { } file =>
            $"{file} is a file, not a directory. Check the path.",
        NotFound when Path.GetDirectoryName(path) is { Length: > 0 } parent && !Directory.Exists(parent) =>
            $"no such file, because the directory {parent} does not exist. Check the path, or create the directory.",

        // The framework reports an attempt to open a directory as a lack of permission.
        Denied when error is UnauthorizedAccessException && Directory.Exists(path) => Explain(IsDirectory),
        0 => $"{error.Message.TrimEnd('.')}. Check the path, its permissions and the disk.",
        int number => Explain(number),
    };

    /// <summary>The same for one of the system's error numbers.</summary>
    public static string Explain(int number) => number switch
    {
        NotFound => "no such file. Check the path.",
        NotDirectory or Exists => "a file is in the way. Check the path.",
        IsDirectory => "it is a directory. Name a file instead.",
        NotPermitted or Denied => "permission denied. Check the owner and the mode of the file and of its directories.",
        ReadOnly => "the file system is read-only. Choose a writable place.",
        NoSpace => "no space is left on the disk. Free some space, or use another disk.",
        TooLarge => "the file has reached the size limit. Check `ulimit -f`, or use another file.",
        InputOutput => "the disk reported an input/output error. Check the disk and the system's log.",
        SystemOutOfFiles or ProcessOutOfFiles => "too many files are open. Raise the limit with `ulimit -n`.",
        _ when number == OverQuota => "the disk quota is used up. Free some space, or use another disk.",
        _ when number == NameTooLong => "the name is too long. Use a shorter one.",
        _ when number == Locked => "it is in use by another process. End that process, or use another file.",
        _ => $"the system reported \"{Marshal.GetPInvokeErrorMessage(number)}\". Check the path and the disk.",
    };

    /// <summary>Returns the file that stands in the place of this directory or of one above it, if any.</summary>
    public static string? FileOnPath(string? directory) =>
        string.IsNullOrEmpty(directory) ? null : File.Exists(directory) ? directory : FileOnPath(Path.GetDirectoryName(directory));

    /// <summary>The system's error number, or 0 if the exception does not tell it.</summary>
    private static int NumberOf(Exception error) => error switch
    {
        DiskException { InnerException: { } cause } => NumberOf(cause),
        DiskException disk => disk.Errno,
        FileNotFoundException or DirectoryNotFoundException => NotFound,
        PathTooLongException => NameTooLong,
        UnauthorizedAccessException => Denied,
        ArgumentOutOfRangeException => TooLarge,
        { HResult: WindowsSharingViolation } => Locked,
        { HResult: WindowsDiskFull } => NoSpace,
        _ => Math.Max(0, error.HResult), // Outside Windows, the framework puts the error number there.
    };
}
