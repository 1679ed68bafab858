using System.Diagnostics;
using Bft.Packaging.Tests.Support;
using Bft.Style.Tests;

namespace Bft.Packaging.Tests;

/// <summary>What `./bft pack` and `./bft install` say before they build anything.</summary>
public sealed class InstallArgumentTests : IDisposable
{
    private readonly string _prefix = Directory.CreateTempSubdirectory("bft-prefix-").FullName;

    public void Dispose() => Directory.Delete(_prefix, recursive: true);

    [Theory]
    [InlineData("pack --help", 0, "artifacts/")]
    [InlineData("pack --bogus", 1, "Unknown argument '--bogus'")]
    [InlineData("install --help", 0, "--prefix DIR")]
    [InlineData("install", 1, "Say where to install")]
    [InlineData("install --prefix", 1, "--prefix needs a folder")]
    public async Task The_command_line_is_checked(string arguments, int exitCode, string text) =>
        Assert.Contains(text, await Child.RunAsync(Launcher(arguments.Split(' ')), exitCode), StringComparison.Ordinal);

    [Theory]
    [InlineData("bin/bft", "was not installed by this command")]
    [InlineData("lib/bft/notes.txt", "is not an installation of bft")]
    [InlineData("lib", "Cannot write to")]
    public async Task Other_files_are_never_replaced(string file, string problem)
    {
        string path = Path.Combine(_prefix, file);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        await File.WriteAllTextAsync(path, "mine");

        string output = await Child.RunAsync(Launcher("install", "--prefix", _prefix), exitCode: 1);

        Assert.Contains(problem, output, StringComparison.Ordinal);
        Assert.Equal("mine", await File.ReadAllTextAsync(path));
    }

    private static ProcessStartInfo Launcher(params string[] arguments) => new(Path.Combine(Repository.Root, "bft"), arguments);
}
