using System.ComponentModel;
using System.IO.Pipes;
using System.Reflection;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Bft.Testing;

/// <summary>Runs inside a <see cref="PooledProcess"/>, and calls the program's Main for one command after another.</summary>
/// <remarks>
/// A request is a list of strings: three pipes for the standard descriptors, the working directory, and the arguments.
/// The loop answers once when it has opened the pipes, and again with the exit code.
/// </remarks>
internal static partial class CommandLoop
{
    public const string HookVariable = "DOTNET_STARTUP_HOOKS";

    private const int DuplicateWithCloseOnExec = 1030;
    private static readonly string[] Nowhere = ["/dev/null", "/dev/null", "/dev/null"];

    public static void Run()
    {
        // A command's children are ordinary processes. exec reads the C library's copy of the variables.
        Environment.SetEnvironmentVariable(HookVariable, null);
        _ = Unset(HookVariable);

        using BinaryReader requests = new(new AnonymousPipeClientStream(PipeDirection.In, Duplicate(0)));
        using BinaryWriter answers = new(new AnonymousPipeClientStream(PipeDirection.Out, Duplicate(1)));
        Func<string[], int> main = Assembly.GetEntryAssembly()!.EntryPoint!.CreateDelegate<Func<string[], int>>();
        Console.SetOut(WriterOf(1));
        Console.SetError(WriterOf(2));
        while (Read(requests) is { } request)
        {
            HashSet<string> openBefore = [.. OpenDescriptors()];
            string[] pipes = [.. request[..3].Select(TargetOf)];
            Redirect(request[..3]);
            Console.SetIn(new StreamReader(Console.OpenStandardInput()));
            Directory.SetCurrentDirectory(request[3]);
            answers.Write(0);

            int exitCode = main(request[4..]);

            // A command may leave it to the end of the process to close a file, a connection or a copy of its output.
            Console.In.Dispose();
            Redirect(Nowhere);
            bool IsLeftOpen(string target) => pipes.Contains(target) || (IsFileOrSocket(target) && !openBefore.Contains(target));
            if (!SpinWait.SpinUntil(() => !OpenDescriptors().Any(IsLeftOpen), millisecondsTimeout: 50))
            {
                Environment.Exit(exitCode);
            }

            answers.Write(exitCode);
        }

        Environment.Exit(0);
    }

    private static string[]? Read(BinaryReader requests)
    {
        try
        {
            return [.. Enumerable.Range(0, requests.ReadInt32()).Select(_ => requests.ReadString())];
        }
        catch (EndOfStreamException)
        {
            return null; // The tests have ended.
        }
    }

    private static IEnumerable<string> OpenDescriptors() => Directory.GetFileSystemEntries("/proc/self/fd").Select(TargetOf);

    private static string TargetOf(string descriptor) => new FileInfo(descriptor).LinkTarget ?? "";

    /// <summary>Leaves out what the runtime opens when it first needs it, and then keeps.</summary>
    private static bool IsFileOrSocket(string target) =>
        target.Split('/', ':') is ["socket", _] or ["", not ("dev" or "proc"), ..]
        && Path.GetExtension(target) is not (".dll" or ".pdb");

    private static void Redirect(string[] paths)
    {
        foreach ((int descriptor, string path) in paths.Index())
        {
            FileAccess access = descriptor == 0 ? FileAccess.Read : FileAccess.Write;
            using SafeFileHandle file = File.OpenHandle(path, FileMode.Open, access, FileShare.ReadWrite);
            if (Replace(file, descriptor) < 0)
            {
                throw new Win32Exception();
            }
        }
    }

    /// <summary>The console's own writers hold a copy of the descriptor, which would stay with the first command.</summary>
    private static StreamWriter WriterOf(int descriptor) =>
        new(new FileStream(new SafeFileHandle(descriptor, ownsHandle: false), FileAccess.Write, 0)) { AutoFlush = true };

    private static SafePipeHandle Duplicate(int descriptor) =>
        new(Control(descriptor, DuplicateWithCloseOnExec, 3), ownsHandle: true);

    [LibraryImport("libc", EntryPoint = "unsetenv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Unset(string name);

    [LibraryImport("libc", EntryPoint = "fcntl")]
    private static partial int Control(int descriptor, int command, int argument);

    [LibraryImport("libc", EntryPoint = "dup2", SetLastError = true)]
    private static partial int Replace(SafeFileHandle file, int descriptor);
}
