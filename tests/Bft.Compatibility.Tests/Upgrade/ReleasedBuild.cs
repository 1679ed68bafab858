using System.ComponentModel;
using System.Diagnostics;
using System.Formats.Tar;
using Bft.Style.Tests;

namespace Bft.Compatibility.Tests;

/// <summary>Builds a released <c>bft</c> program from the git history and keeps it under artifacts/releases.</summary>
internal sealed class ReleasedBuild(string commit)
{
    /// <summary>Release 0.1.0, which cannot change its committee.</summary>
    public static ReleasedBuild First { get; } = new("94b9a2bb415c06c4746d5d62ba9b16f74a0c1d3f");

    /// <summary>Release 0.2.0.</summary>
    public static ReleasedBuild Second { get; } = new("1b4969d6c9b9e77da00542425e412ded57ce04df");

    /// <summary>Release 0.3.0.</summary>
    public static ReleasedBuild Third { get; } = new("c5e46e612fa711b0e6e6c79b8ed0c3b472bd8970");

    public static IReadOnlyList<ReleasedBuild> All { get; } = [First, Second, Third];

    public static TheoryData<string> Names => [.. All.Select(release => release.Name)];

    /// <summary>With CI=true a test runs although a release is missing, and fails with the reason.</summary>
    public static string? SkipReason => Environment.GetEnvironmentVariable("CI") == "true"
        ? null
        : All.Select(release => release.WhyMissing).FirstOrDefault(reason => reason is not null);

    public string Name => commit[..7];

    private string Folder => Path.Combine(Repository.Root, "artifacts", "releases", Name);

    /// <summary>Says why the release cannot be built here, or is null when it can be built or already was.</summary>
    private string? WhyMissing => Directory.Exists(Folder) || IsInHistory()
        ? null
        : $"This test needs git and commit {Name} in the history. In a shallow clone, run: git fetch --unshallow";

    public static ReleasedBuild Named(string name) => All.Single(release => release.Name == name);

    /// <summary>Returns the path of the program, and builds it first if it is not there.</summary>
    public async Task<string> ProgramAsync()
    {
        Assert.True(WhyMissing is null, WhyMissing);
        if (!Directory.Exists(Folder))
        {
            await BuildAsync();
        }

        return Path.Combine(Folder, "bft");
    }

    private async Task BuildAsync()
    {
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(30));
        string source = Directory.CreateDirectory($"{Folder}-{Guid.NewGuid():N}").FullName;
        try
        {
            string archive = Path.Combine(source, "source.tar");
            await ChildProcess.RunAsync("git", Repository.Root, ["archive", "--output", archive, commit], timeout.Token);
            await TarFile.ExtractToDirectoryAsync(archive, source, overwriteFiles: false, timeout.Token);

            // A release cannot be corrected, so a newer analyzer or security advisory must not fail its build.
            string[] build =
            [
                "build", "src/Bft.Cli", "--configuration", "Release", "--disable-build-servers", "-p:NativeCode=false",
                "-p:RunAnalyzers=false", "-p:NuGetAudit=false", "-p:TreatWarningsAsErrors=false",
            ];
            await ChildProcess.RunAsync(CSharpCompiler.Dotnet, source, build, timeout.Token);
            string output = Path.Combine(source, "src/Bft.Cli/bin/Release/net10.0");
            if (this == First)
            {
                CopyLibsodiumTo(output);
            }

            // The folder appears in one step, so an interrupted build is never reused.
            Directory.Move(output, Folder);
        }
        finally
        {
            Directory.Delete(source, recursive: true);
        }
    }

    /// <summary>The first release prefers a libsodium beside it to the system's, so it gets the one NSec ships.</summary>
    private static void CopyLibsodiumTo(string output)
    {
        string[] folders = ((string)AppContext.GetData("NATIVE_DLL_SEARCH_DIRECTORIES")!).Split(Path.PathSeparator);
        string library = folders.Select(folder => Path.Combine(folder, "libsodium.so")).First(File.Exists);
        File.Copy(library, Path.Combine(output, "libsodium.so"));
    }

    private bool IsInHistory()
    {
        try
        {
            using Process git = Process.Start(new ProcessStartInfo("git", ["cat-file", "-e", commit])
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

/// <summary>Skips a test when a release cannot be built.</summary>
public sealed class ReleasedBuildFactAttribute : ProgramFactAttribute
{
    public ReleasedBuildFactAttribute() => Skip = ReleasedBuild.SkipReason;
}

/// <inheritdoc cref="ReleasedBuildFactAttribute"/>
public sealed class ReleasedBuildTheoryAttribute : ProgramTheoryAttribute
{
    public ReleasedBuildTheoryAttribute() => Skip = ReleasedBuild.SkipReason;
}
