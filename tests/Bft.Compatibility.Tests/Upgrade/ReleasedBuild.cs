using System.ComponentModel;
using System.Diagnostics;
using System.Formats.Tar;
using Bft.Style.Tests;

namespace Bft.Compatibility.Tests;

/// <summary>Builds a released <c>bft</c> program from the git history and keeps it under artifacts/releases.</summary>
internal sealed class ReleasedBuild(string commit)
{
    /// <summary>Release 0.4.0. A witness talks only to those of the release before its own.</summary>
    public static ReleasedBuild Last { get; } = new("f67510c21a29b91079e21b3dcab5b2591bda7cd7");

    /// <summary>With CI=true a test runs although the release is missing, and fails with the reason.</summary>
    public static string? SkipReason => Environment.GetEnvironmentVariable("CI") == "true" ? null : Last.WhyMissing;

    private string Name => commit[..7];

    private string Folder => Path.Combine(Repository.Root, "artifacts", "releases", Name);

    /// <summary>Says why the release cannot be built here, or is null when it can be built or already was.</summary>
    private string? WhyMissing => Directory.Exists(Folder) || IsInHistory()
        ? null
        : $"This test needs git and commit {Name} in the history. In a shallow clone, run: git fetch --unshallow";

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

            // A release cannot be corrected, so a newer SDK, analyzer or security advisory must not fail its build.
            File.Delete(Path.Combine(source, "global.json"));
            string[] build =
            [
                "build", "src/Bft.Cli", "--configuration", "Release", "--disable-build-servers", "-p:NativeCode=false",
                "-p:RunAnalyzers=false", "-p:NuGetAudit=false", "-p:TreatWarningsAsErrors=false", "-p:RollForward=Major",
            ];
            await ChildProcess.RunAsync(CSharpCompiler.Dotnet, source, build, timeout.Token);
            string output = Path.Combine(source, "src/Bft.Cli/bin/Release/net10.0");

            // The folder appears in one step, so an interrupted build is never reused.
            Directory.Move(output, Folder);
        }
        finally
        {
            Directory.Delete(source, recursive: true);
        }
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

/// <summary>Skips a test when the release cannot be built.</summary>
public sealed class ReleasedBuildFactAttribute : ProgramFactAttribute
{
    public ReleasedBuildFactAttribute() => Skip = ReleasedBuild.SkipReason;
}

/// <inheritdoc cref="ReleasedBuildFactAttribute"/>
public sealed class ReleasedBuildTheoryAttribute : ProgramTheoryAttribute
{
    public ReleasedBuildTheoryAttribute() => Skip = ReleasedBuild.SkipReason;
}
