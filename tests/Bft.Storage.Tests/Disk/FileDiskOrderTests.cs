using System.Diagnostics;
using System.Text.RegularExpressions;
using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Storage.Tests;

/// <summary>The order of system calls on which durability rests, as the kernel sees it.</summary>
[Trait("Platform", "Linux")]
public sealed partial class FileDiskOrderTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [StraceFact]
    public void A_commit_is_a_write_then_fdatasync_and_a_new_segment_flushes_its_directory_too()
    {
        (string output, string[] calls) = Trace();

        Assert.Equal(Program.Durable, output);
        Assert.Equal(
            [
                "mkdir data",
                "fsync .",
                "fsync data", // nothing to clean up, durably
                "create 0000000000000001.journal",
                "fallocate 0000000000000001.journal",
                "write 0000000000000001.journal",
                "fdatasync 0000000000000001.journal",
                "fsync data",
                "write 0000000000000001.journal",
                "fdatasync 0000000000000001.journal",
            ],
            calls);
    }

    [StraceFact]
    public void A_failed_fdatasync_poisons_the_journal()
    {
        (string output, _) = Trace("-e", "inject=fdatasync:error=EIO:when=2");

        Assert.Equal($"{Program.Poisoned} fdatasync 5", output);
    }

    [StraceFact]
    public void An_error_that_the_framework_would_ignore_counts()
    {
        (string output, _) = Trace("-e", "inject=fdatasync:error=EINVAL:when=2");

        Assert.Equal($"{Program.Poisoned} fdatasync 22", output);
    }

    [StraceFact]
    public void A_failed_flush_of_a_file_stream_is_reported()
    {
        (string output, _) = TraceOf([Program.Flush, _directory["file"]], "-e", "inject=fsync:error=EIO");

        Assert.Equal("fsync 5", output);
    }

    [StraceFact]
    public void A_key_and_its_name_are_flushed_before_it_counts()
    {
        (_, string[] calls) = TraceOf([Program.Key, _directory["keys/a.key"]]);

        Assert.Equal(["mkdir keys", "fsync .", "create keys", "write a.key", "fsync a.key", "fsync keys"], calls);
    }

    [StraceFact]
    public void A_replaced_file_is_flushed_before_its_rename_and_its_directory_after()
    {
        File.WriteAllText(_directory["file.new"], "left by a crash");

        (_, string[] calls) = TraceOf([Program.Replace, _directory["file"]]);

        Assert.Equal(["create file.new", "write file.new", "fdatasync file.new", "rename file.new", "fsync ."], calls[^5..]);
        Assert.Equal("new", File.ReadAllText(_directory["file"]));
    }

    [StraceFact]
    public void A_failed_replacement_leaves_the_old_file_and_nothing_else()
    {
        File.WriteAllText(_directory["file"], "old");

        (string output, _) = TraceOf([Program.Replace, _directory["file"]], "-e", "inject=fdatasync:error=EIO");

        Assert.Equal(("fdatasync 5", "old"), (output, File.ReadAllText(_directory["file"])));
        Assert.False(File.Exists(_directory["file.new"]));
    }

    [StraceFact]
    public void A_copy_of_the_chain_is_flushed_before_its_rename_and_its_directory_after()
    {
        (string output, string[] calls) = TraceOf([Program.Chain, _directory["chain"]], "-e", "trace=pwrite64,fsync,rename");

        Assert.Equal(Program.Durable, output);
        Assert.Equal(["write chain.new", "fsync chain.new", "rename chain.new", "fsync ."], calls);
    }

    [StraceFact]
    public void A_failed_flush_of_the_chain_or_of_its_directory_is_reported()
    {
        string[] save = [Program.Chain, _directory["chain"]];

        Assert.Equal("fsync 5", TraceOf(save, "-e", "trace=fsync", "-e", "inject=fsync:error=EIO:when=1").Output);
        Assert.Empty(Directory.GetFiles(_directory.Root).Select(Path.GetFileName).Intersect(["chain", "chain.new"]));
        Assert.Equal("fsync 5", TraceOf(save, "-e", "trace=fsync", "-e", "inject=fsync:error=EIO:when=2").Output);
    }

    [StraceFact]
    public async Task A_slow_process_does_not_replace_a_newer_chain_that_another_saves_meanwhile()
    {
        (string path, Committee newer) = (_directory["chain"], Chains.At(epoch: 2));
        Task<(string Output, string[] Calls)> slow = Task.Run(() => TraceOf(
            [Program.Chain, path], "-e", "trace=fsync", "-e", "inject=fsync:delay_exit=500000:when=1"));
        while (!slow.IsCompleted && !File.Exists(path + DurableFile.TemporarySuffix))
        {
            await Task.Delay(5);
        }

        CommitteeFiles.SaveCopy(path, newer);

        Assert.Equal(Program.Durable, (await slow).Output);
        Assert.Equal(newer.Epoch, CommitteeFiles.LoadChain(path, Chains.At(epoch: 0)).Epoch);
    }

    [Fact]
    public async Task Threads_that_save_at_once_leave_the_newest_chain()
    {
        Committee[] committees = [.. Enumerable.Range(0, 5).Select(Chains.At)];
        for (int round = 0; round < 10; round++)
        {
            string path = _directory[$"chain-{round}"];

            await Task.WhenAll(committees.Reverse().Select(committee => Task.Run(() => CommitteeFiles.SaveCopy(path, committee))));

            Assert.Equal(committees[^1].Epoch, CommitteeFiles.LoadChain(path, committees[0]).Epoch);
        }
    }

    private (string Output, string[] Calls) Trace(params string[] options) => TraceOf([_directory["data"]], options);

    private (string Output, string[] Calls) TraceOf(string[] arguments, params string[] options)
    {
        const string Traced = "trace=mkdir,openat,fallocate,pwrite64,pwritev,pwritev2,fsync,fdatasync,rename,unlink,ftruncate";
        string log = _directory["strace"];
        using Process process = Process.Start(new ProcessStartInfo(
            "strace", ["-f", "-y", "-o", log, "-e", Traced, .. options, "dotnet", "exec", typeof(Program).Assembly.Location, TestParty.Option, .. arguments])
        {
            RedirectStandardOutput = true,
            UseShellExecute = false,
        })!;
        string output = process.StandardOutput.ReadToEnd().Trim();
        process.WaitForExit();
        return (output, [.. File.ReadLines(log).Select(Parse).OfType<string>()]);
    }

    /// <returns>Call and file name; null for a call that changes nothing or is about another file.</returns>
    private string? Parse(string line)
    {
        Match match = Call().Match(line);
        string path = match.Groups["path"].Value;
        string call = match.Groups["call"].Value;
        if (!match.Success || !path.StartsWith(_directory.Root, StringComparison.Ordinal) || (call == "openat" && !line.Contains("O_EXCL", StringComparison.Ordinal)))
        {
            return null;
        }

        if (call == "openat")
        {
            Assert.Contains("O_NOFOLLOW", line, StringComparison.Ordinal);
            Assert.Contains("O_CLOEXEC", line, StringComparison.Ordinal);
        }

        string name = path == _directory.Root ? "." : Path.GetFileName(path);
        return $"{(call == "openat" ? "create" : call.StartsWith("pwrite", StringComparison.Ordinal) ? "write" : call)} {name}";
    }

    // 123 fdatasync(17</tmp/a/b>) = 0    123 openat(AT_FDCWD</x>, "/tmp/a/b", O_RDWR…) = 17</tmp/a/b>
    [GeneratedRegex("""^\d+ +(?<call>\w+)\((AT_FDCWD(<[^>]*>)?, )?(\d+<|")(?<path>[^>"]*)[>"]""", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Call();
}
