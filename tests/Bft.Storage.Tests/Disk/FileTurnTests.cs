using System.Diagnostics;

namespace Bft.Storage.Tests;

public sealed class FileTurnTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);
    private readonly TemporaryDirectory _directory = new();

    private string Shared => _directory["shared"];

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Who_writes_is_alone_and_who_reads_is_not()
    {
        using FileStream writer = File.Open(Shared, FileMode.Create, FileAccess.Write, FileShare.ReadWrite);
        using FileStream one = File.Open(Shared, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        using FileStream other = File.Open(Shared, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        await FileTurn.TakeAsync(writer, CancellationToken.None);
        Task reading = Task.WhenAll(FileTurn.TakeAsync(one, CancellationToken.None), FileTurn.TakeAsync(other, CancellationToken.None));
        Assert.False(reading.IsCompleted);

        writer.Dispose();

        await reading.WaitAsync(Patience);
    }

    [Fact]
    public async Task A_turn_is_waited_for_until_the_caller_gives_up_or_the_process_that_has_it_dies()
    {
        using Process holder = Process.Start(new ProcessStartInfo("dotnet", ["exec", typeof(Program).Assembly.Location, TestParty.Option, Program.Turn, Shared]) { RedirectStandardInput = true, RedirectStandardOutput = true })!;
        Assert.Equal(Program.Taken, await holder.StandardOutput.ReadLineAsync());
        using FileStream file = File.Open(Shared, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        using CancellationTokenSource over = new();
        Task given = FileTurn.TakeAsync(file, over.Token);
        await over.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => given.WaitAsync(Patience));

        Task taking = FileTurn.TakeAsync(file, CancellationToken.None);
        Assert.False(taking.IsCompleted);
        holder.Kill();

        await taking.WaitAsync(Patience);
    }
}
