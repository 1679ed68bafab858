using System.ComponentModel;
using System.Diagnostics;
using System.Formats.Tar;
using Bft.Style.Tests;

namespace Bft.Compatibility.Tests;

/// <summary>Builds the released <c>bft</c> program from the git history and keeps it under artifacts/releases.</summary>
internal static class ReleasedBuild
{
    public const string Commit = "94b9a2bb415c06c4746d5d62ba9b16f74a0c1d3f";

    private static readonly string Folder = Path.Combine(Repository.Root, "artifacts", "releases", Commit[..7]);

    /// <summary>Says why the release cannot be built here, or is null when it can be built or already was.</summary>
    public static string? WhyMissing => Directory.Exists(Folder) || IsInHistory()
        ? null
        : $"This test needs git and commit {Commit[..7]} in the history. In a shallow clone, run: git fetch --unshallow";

    /// <summary>Returns the path of the program, and builds it first if it is not there.</summary>
    public static async Task<string> ProgramAsync()
    {
        Assert.True(WhyMissing is null, WhyMissing);
        if (!Directory.Exists(Folder))
        {
            await BuildAsync();
        }

        return Path.Combine(Folder, "bft");
    }

    private static async Task BuildAsync()
    {
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(30));
        string source = Directory.CreateDirectory($"{Folder}-{Guid.NewGuid():N}").FullName;
        try
        {
            string archive = Path.Combine(source, "source.tar");
            await ChildProcess.RunAsync("git", Repository.Root, ["archive", "--output", archive, Commit], timeout.Token);
            await TarFile.ExtractToDirectoryAsync(archive, source, overwriteFiles: false, timeout.Token);

            // A release cannot be corrected, so a newer analyzer or security advisory must not fail its build.
            string[] build =
            [
                "build", "src/Bft.Cli", "--configuration", "Release", "--disable-build-servers", "-p:NativeCode=false",
                "-p:RunAnalyzers=false", "-p:NuGetAudit=false", "-p:TreatWarningsAsErrors=false",
            ];
            await ChildProcess.RunAsync(Programs.Dotnet, source, build, timeout.Token);
            string output = Path.Combine(source, "src/Bft.Cli/bin/Release/net10.0");
            CopyLibsodiumTo(output);

            // The folder appears in one step, so an interrupted build is never reused.
            Directory.Move(output, Folder);
        }
        finally
        {
            Directory.Delete(source, recursive: true);
        }
    }

    /// <summary>The release prefers a libsodium beside it to the system's, so it gets the one NSec ships.</summary>
    private static void CopyLibsodiumTo(string output)
    {
        string[] folders = ((string)AppContext.GetData("NATIVE_DLL_SEARCH_DIRECTORIES")!).Split(Path.PathSeparator);
        string library = folders.Select(folder => Path.Combine(folder, "libsodium.so")).First(File.Exists);
        File.Copy(library, Path.Combine(output, "libsodium.so"));
    }

    private static bool IsInHistory()
    {
        try
        {
            using Process git = Process.Start(new ProcessStartInfo("git", ["cat-file", "-e", Commit])
            {
                WorkingDirectory = Repository.Root,
                RedirectStandardError = true,
            })!;
            git.WaitForExit();
            return git.ExitCode == 0;
        }
        catch (Win32Exception)
        {
            return false; // git is not installed.
        }
    }
}

/// <summary>Skips a test when the release cannot be built. With CI=true the test runs, and fails with the reason.</summary>
public sealed class ReleasedBuildFactAttribute : FactAttribute
{
    public ReleasedBuildFactAttribute() =>
        Skip = Environment.GetEnvironmentVariable("CI") == "true" ? null : ReleasedBuild.WhyMissing;
}
