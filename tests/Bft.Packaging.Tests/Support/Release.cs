using System.Diagnostics;
using Bft.Style.Tests;

namespace Bft.Packaging.Tests.Support;

/// <summary>Clones the last commit, packs and installs from the clone, and deletes the clone.</summary>
public sealed class Release : IAsyncLifetime
{
    /// <summary>A folder outside the checkout. The space in its name checks the quoting in the scripts.</summary>
    public string Folder { get; } = Directory.CreateTempSubdirectory("bft packaging-").FullName;

    /// <summary>The SDK cannot link a native program from a package cache whose path has a space.</summary>
    public string PackageCache { get; } = Directory.CreateTempSubdirectory("bft-packages-").FullName;

    public string Artifacts => Path.Combine(Folder, "artifacts");

    public string Prefix => Path.Combine(Folder, "prefix");

    /// <summary>The folder that the archive was extracted to, which contains `bft`.</summary>
    public string Archive { get; private set; } = "";

    /// <summary>The first C# example of the README.</summary>
    public string Example { get; private set; } = "";

    /// <summary>What the first installation said, which had no working C compiler.</summary>
    public string FallbackOutput { get; private set; } = "";

    /// <summary>What `git status` said in the clone after packing and installing.</summary>
    public string Changes { get; private set; } = "";

    /// <summary>The assemblies that packing and installing wrote to the folders of the normal build.</summary>
    public IReadOnlyList<string> NormalBuildOutput { get; private set; } = [];

    public async ValueTask InitializeAsync()
    {
        string clone = Path.Combine(Folder, "clone");
        await Child.RunAsync(Command("git", "clone", "--quiet", new Uri(Repository.Root).AbsoluteUri, clone));
        await Child.RunAsync(Launcher(clone, "pack"));
        FallbackOutput = await Child.RunAsync(WithBrokenCompiler(Launcher(clone, "install", "--prefix", "prefix")));
        await Child.RunAsync(Command(Path.Combine(Prefix, "bin", "bft"), "init", "--out", "fallback"));
        await File.WriteAllTextAsync(Path.Combine(Prefix, "lib", "bft", "stale.dll"), "");
        await Child.RunAsync(Launcher(clone, "install", $"--prefix={Prefix}"));

        Changes = await Child.RunAsync(Command("git", "-C", clone, "status", "--porcelain"));
        NormalBuildOutput = [.. new[] { "src", "tools" }
            .SelectMany(folder => Directory.GetFiles(Path.Combine(clone, folder), "*.dll", SearchOption.AllDirectories))];
        Example = (await File.ReadAllTextAsync(Path.Combine(clone, "README.md"))).Split("```csharp")[1].Split("```")[0];
        Directory.Move(Path.Combine(clone, "artifacts"), Artifacts);
        Directory.Delete(clone, recursive: true);

        string archive = Assert.Single(Directory.GetFiles(Artifacts, "*.tar.gz"));
        await Child.RunAsync(Command("tar", "-xzf", archive));
        Archive = Path.Combine(Folder, Path.GetFileName(archive)[..^".tar.gz".Length]);
    }

    public ValueTask DisposeAsync()
    {
        Directory.Delete(Folder, recursive: true);
        Directory.Delete(PackageCache, recursive: true);
        return ValueTask.CompletedTask;
    }

    /// <summary>A command that runs in <see cref="Folder"/> as it would in a user's shell.</summary>
    public ProcessStartInfo Command(string program, params IEnumerable<string> arguments)
    {
        ProcessStartInfo start = new(program, arguments) { WorkingDirectory = Folder };
        foreach (string name in start.Environment.Keys.Where(IsOfTestRun).ToArray())
        {
            start.Environment.Remove(name);
        }

        // Build servers would outlive the command and keep its output open.
        start.Environment["MSBUILDDISABLENODEREUSE"] = "1";
        start.Environment["DOTNET_EnableDiagnostics"] = "0";
        return start;
    }

    private static bool IsOfTestRun(string variable) =>
        variable.StartsWith("MSBuild", StringComparison.OrdinalIgnoreCase) || variable.StartsWith("BFT_", StringComparison.Ordinal);

    private ProcessStartInfo Launcher(string clone, params string[] arguments)
    {
        ProcessStartInfo start = Command(Path.Combine(clone, "bft"), arguments);
        start.Environment["CI"] = "true"; // A restore then fails if it would change a lock file.
        return start;
    }

    private ProcessStartInfo WithBrokenCompiler(ProcessStartInfo start)
    {
        string folder = Directory.CreateDirectory(Path.Combine(Folder, "broken")).FullName;
        File.CreateSymbolicLink(Path.Combine(folder, "clang"), "/bin/false");
        start.Environment["PATH"] = $"{folder}:{start.Environment["PATH"]}";
        return start;
    }
}
