using System.Diagnostics;
using System.Runtime.InteropServices;
using Bft.Packaging.Tests.Support;
using Bft.Style.Tests;

namespace Bft.Packaging.Tests.Deployment;

/// <summary>Runs the built program with the Dockerfile's user and environment, as a plain process.</summary>
/// <remarks>Only root can change the user. Any other user runs the program as itself.</remarks>
internal sealed class Image : IDisposable
{
    private static readonly string[] Dockerfile =
        Repository.Text("deploy/container/Dockerfile").Split("\nFROM ")[^1].Split('\n');

    private readonly List<Child> _started = [];

    public Image()
    {
        // The image's user may be unable to enter the checkout, so it gets a copy of the program.
        DirectoryInfo framework = new(AppContext.BaseDirectory);
        string built = Path.GetDirectoryName(TestedProgram.Override)
            ?? Path.Combine(Repository.Root, "src", "Bft.Cli", "bin", framework.Parent!.Name, framework.Name);
        Assert.Null(OutsideProgram.ErrorOf("cp", "-R", built, Path.Combine(Folder, "bin")));
        Assert.Null(OutsideProgram.ErrorOf("chmod", "-R", "a+rX", Folder));
    }

    /// <summary>The Dockerfile's user and group, as UID:GID.</summary>
    public static string User => Assert.Single(Instructions("USER"));

    public static string[] Entrypoint => Chart.Parse($"list: {Assert.Single(Instructions("ENTRYPOINT"))}")[0].Texts("list");

    public string Folder { get; } = Directory.CreateTempSubdirectory("bft-image-").FullName;

    /// <summary>Sets an owner, if this process may do that.</summary>
    public static void Chown(string owner, string path) =>
        Assert.Null(Environment.IsPrivilegedProcess ? OutsideProgram.ErrorOf("chown", "-hR", owner, path) : null);

    /// <summary>Creates an empty folder that belongs to the image's user.</summary>
    public string CreateVolume(string name)
    {
        string path = Directory.CreateDirectory(Path.Combine(Folder, name)).FullName;
        Chown(User, path);
        return path;
    }

    public ProcessStartInfo Bft(params string[] arguments) => Command(["bft", .. arguments], User, []);

    public ProcessStartInfo Command(
        string[] command, string user, Dictionary<string, string> environment, string? group = null)
    {
        string[] ids = user.Split(':');
        Assert.NotEqual("0", ids[0]);
        ProcessStartInfo start = Environment.IsPrivilegedProcess
            ? new("setpriv", [$"--reuid={ids[0]}", $"--regid={ids[1]}", $"--groups={group ?? ids[1]}",
                "--no-new-privs", .. command])
            : new("env", command);
        start.WorkingDirectory = "/";
        start.Environment.Clear();
        foreach (string[] variable in Instructions("ENV").Select(line => line.Split('=', 2)))
        {
            start.Environment[variable[0]] = variable[1];
        }

        start.Environment["PATH"] = $"{Folder}/bin:/usr/bin:/bin";
        start.Environment["DOTNET_ROOT"] =
            Path.GetFullPath(Path.Combine(RuntimeEnvironment.GetRuntimeDirectory(), "../../.."));
        // With a read-only root file system, nothing can be written to these two.
        start.Environment["HOME"] = start.Environment["TMPDIR"] = "/nonexistent";
        foreach ((string name, string value) in environment)
        {
            start.Environment[name] = value;
        }

        return start;
    }

    /// <summary>Starts a server that ends when the image is disposed.</summary>
    public Child Start(ProcessStartInfo start)
    {
        _started.Add(new Child(start));
        return _started[^1];
    }

    public void Dispose()
    {
        _started.ForEach(child => child.Dispose());
        Directory.Delete(Folder, recursive: true);
    }

    /// <summary>Stops a server with SIGTERM, as a container engine does, and checks that it ends cleanly.</summary>
    public static async Task StopAsync(Child server)
    {
        await Child.RunAsync(new ProcessStartInfo("sh", ["-c", $"kill -TERM {server.Id}"]));
        await server.EndAsync(exitCode: 0);
    }

    private static IEnumerable<string> Instructions(string name) => Dockerfile
        .Where(line => line.StartsWith($"{name} ", StringComparison.Ordinal)).Select(line => line[(name.Length + 1)..]);
}
