using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Witnesses;

/// <summary>`publish` and `subscribe` when the disk refuses, or the process is killed.</summary>
[Collection(RunningClusterCollection.Name)]
[Trait("Platform", "Linux")]
[Trait("Category", "CI")]
public sealed class DiskFaultTests(RunningCluster running)
{
    /// <summary>
    /// Files may have 8 MiB, and the output has almost that much already. The kernel then writes a part, as on a full
    /// disk, and sends SIGXFSZ. The runtime's double mapping of code needs a larger file, so it is turned off.
    /// </summary>
    private const string NearlyFull = "head -c 8388600 /dev/zero > out; ulimit -c 0; export DOTNET_EnableWriteXorExecute=0";

    [StraceTheory]
    [InlineData("new", "", "new.receipt")]
    [InlineData("replaced", "old", "new.receipt")]
    [InlineData("directory", "old", "")]
    public async Task A_receipt_that_is_not_on_disk_is_not_reported_and_destroys_nothing(string name, string earlier, string failing)
    {
        BftResult result = await RunAsync($"receipt-{name}", $"""
            printf '{earlier}' > new.receipt
            {FailingFlush($"-P $(realpath ./{failing})")} $BFT publish $TOPIC --message x --receipt new.receipt --json
            """);

        Assert.Equal((int)ExitCode.Machine, result.ExitCode);
        Assert.Equal([earlier], Directory.GetFiles(running.Cluster[$"receipt-{name}"]).Select(File.ReadAllText));
        Assert.Equal("error", Assert.Single(result.Events).GetProperty("event").GetString());
        Assert.Contains("cannot write the receipt file new.receipt: the disk reported an input/output error", result.Error, StringComparison.Ordinal);
        Assert.Contains("all got certified, but none has a receipt", result.Error, StringComparison.Ordinal);
    }

    [StraceFact]
    [Trait("Category", "Long")]
    public async Task R3_the_cursor_does_not_move_past_what_was_not_flushed()
    {
        BftResult result = await RunAsync("output-flush", $"""
            $BFT publish $TOPIC --message kept -q
            touch out
            {FailingFlush("-P $PWD/out")} $BFT subscribe $TOPIC --cursor c --raw -n 1 -o out; echo $?
            {FailingFlush("-P $PWD/out")} $BFT subscribe $TOPIC --cursor c --raw -n 1 >> out; echo $?
            $BFT subscribe $TOPIC --cursor c --raw -n 1 -o out -t 30; cat out
            """);

        Assert.True(result.Output == "3\n3\nkept", result.ToString());
    }

    [Theory]
    [InlineData("refused", "trap '' XFSZ", "-o out")]
    [InlineData("redirected", "trap '' XFSZ", ">> out")]
    [InlineData("killed", "true", "-o out")]
    [Trait("Category", "Long")]
    public async Task Half_a_message_is_not_appended_to(string name, string signal, string output)
    {
        BftResult result = await RunAsync($"torn-{name}", $"""
            printf 'one\ntwo\n\377three\n' | $BFT publish $TOPIC -q
            {NearlyFull}
            (ulimit -f 8192; {signal}; $BFT subscribe $TOPIC --cursor c --raw -n 1 {output}); stat -c %s out
            $BFT subscribe $TOPIC --cursor c --raw -n 1 -t 30 {output}; tail -c +8388601 out
            """);

        byte[] size = name == "killed" ? "8388608\n"u8.ToArray() : "8388600\n"u8.ToArray();
        Assert.True(result.OutputBytes.SequenceEqual<byte>([.. size, .. "one\ntwo\n"u8, 0xff, .. "three\n"u8]), result.ToString());
    }

    [Fact]
    public async Task A_run_that_gets_nowhere_leaves_the_earlier_files()
    {
        using TestCluster stopped = new();
        string receipt = stopped.Write("receipt", "old"u8);
        string output = stopped.Write("output", "old"u8);

        BftResult[] results = await Task.WhenAll(
            stopped.RunAsync("publish", "news", "--message", "x", "--receipt", receipt, "--timeout", "100ms"),
            stopped.RunAsync("subscribe", "news", "--out", output, "--timeout", "100ms"));

        Assert.All(results, result => Assert.Equal((int)ExitCode.Unreachable, result.ExitCode));
        Assert.Equal(("old", "old"), (await File.ReadAllTextAsync(receipt), await File.ReadAllTextAsync(output)));
    }

    [Fact]
    public async Task A_publish_that_fails_later_keeps_both_receipt_files()
    {
        BftResult result = await RunAsync("both-receipts", """
            echo old > r
            printf 'one\n\377\n' | $BFT publish $TOPIC --lines - --encoding utf-8 --receipt r; echo $?
            $BFT verify r --payload <(echo one) -q && cat r.previous
            """);

        Assert.True(result.Output == "10\nold\n", result.ToString());
        Assert.Contains("line 2 is not valid utf-8", result.Error, StringComparison.Ordinal);
        Assert.Contains("r.previous", result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Failures_are_reported_while_the_input_stays_open()
    {
        TestCluster cluster = running.Cluster;
        string stranger = cluster["quiet-stranger"];
        BftResult made = await BftProcess.RunAsync("identity", "stranger", "--out", stranger, "--json");
        string key = made.Events[0].GetProperty("key").GetString()!;
        string known = cluster.Folder.Load().Clients[0].Key.ToString();
        string yaml = cluster["quiet.yaml"];
        await File.WriteAllTextAsync(yaml, (await File.ReadAllTextAsync(cluster.Yaml)).Replace(known, key, StringComparison.Ordinal));
        using BftProcess refused = BftProcess.Start("publish", "quiet", "--lines", "-", "--cluster", yaml, "--identity", stranger);
        using BftProcess idle = BftProcess.Start("publish", "idle", "--lines", "-", "--cluster", yaml, "--identity", stranger);
        using BftProcess full = BftProcess.Start("publish", "quiet", "--lines", "-", "--cluster", cluster.Yaml, "--receipt", "/dev/full");

        await refused.Input.WriteAsync("one\n");
        await full.Input.WriteAsync("one\n");

        Assert.Equal((int)ExitCode.Invalid, (await refused.EndAsync()).ExitCode);
        Assert.Equal((int)ExitCode.Invalid, (await idle.EndAsync()).ExitCode);
        Assert.Equal((int)ExitCode.Machine, (await full.EndAsync()).ExitCode);
    }

    private static string FailingFlush(string paths) =>
        $"strace -f --seccomp-bpf -o /dev/null {paths} -e trace=fsync -e inject=fsync:error=EIO";

    private Task<BftResult> RunAsync(string topic, string script) => BftProcess.ShellAsync(
        $"mkdir {running.Cluster[topic]}; cd {running.Cluster[topic]}\n{script}", ("BFT_CLUSTER", running.Cluster.Yaml), ("TOPIC", topic));
}
