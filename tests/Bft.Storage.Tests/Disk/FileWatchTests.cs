using System.Diagnostics;

namespace Bft.Storage.Tests;

public sealed class FileWatchTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("a/f", "mkdir -p b/a; ln -s b/a a; ln -s ../g a/f; echo 1 > b/g", "echo 2 > b/g")]
    [InlineData("f", "mkdir a b; echo 1 > a/f; echo 2 > b/f; ln -s a now; ln -s now/f f", "ln -sfn b now")]
    [InlineData("a/f", "mkdir a b; echo 1 > a/f; echo 2 > b/f", "mv a old; mv b a")]
    [InlineData("f", "echo 1 > f; touch -d @1 f", "echo 2 > f; touch -d @1 f")]
    [InlineData("f", "echo 1 > f; chmod 644 f", "chmod 600 f")]
    [InlineData("f", "echo 1 > f", "rm f")]
    [InlineData("f", "echo 1 > f", ": > f")]
    [InlineData("f", "echo 1 > f", "rm f; mkfifo f")]
    [InlineData("f", "mkfifo g; ln -s g f", "rm g; echo 1 > g")]
    [InlineData("f", "touch f", "rm f")]
    [InlineData("f", "true", "mkdir f")]
    [InlineData("f", "true", "ln -s f f")]
    public async Task A_change_is_reported_once_when_it_has_settled(string name, string before, string change)
    {
        await RunAsync(before);
        FileWatch watch = new(_directory[name]);
        Assert.False(watch.Differs);

        await RunAsync(change);

        Assert.False(watch.HasChanged());
        Assert.True(watch.HasChanged());
        Assert.False(watch.HasChanged());
    }

    private async Task RunAsync(string script)
    {
        ProcessStartInfo start = new("/bin/sh", ["-ec", script]) { WorkingDirectory = _directory["."] };
        using Process shell = Process.Start(start)!;
        await shell.WaitForExitAsync();
        Assert.Equal(0, shell.ExitCode);
    }
}
