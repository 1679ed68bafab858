using System.Text;
using System.Text.Json;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Subscribing;

[Collection(RunningClusterCollection.Name)]
public sealed class SubscribeTests(RunningCluster running)
{
    private readonly TestCluster _cluster = running.Cluster;

    [Fact]
    [Trait("Platform", "Linux")]
    [Trait("Category", "CI")]
    public async Task A_closed_output_ends_it_quietly()
    {
        await _cluster.RunAsync(Encoding.UTF8.GetBytes(string.Concat(Enumerable.Repeat("a line of some length\n", 20_000))), "publish", "head", "--lines", "-");

        BftResult raw = await BftProcess.ShellAsync($"$BFT subscribe head --raw --cluster {_cluster.Yaml} | head -n 1; echo ${{PIPESTATUS[0]}}");
        BftResult json = await BftProcess.ShellAsync($"$BFT subscribe head --json --cluster {_cluster.Yaml} | head -n 1 > /dev/null; echo ${{PIPESTATUS[0]}}");
        BftResult none = await BftProcess.ShellAsync($"$BFT subscribe head --raw --cluster {_cluster.Yaml} >&-; echo $?");

        Assert.Equal("a line of some length\n0\n", raw.Output);
        Assert.Equal("0\n", json.Output);
        Assert.Equal("0\n", none.Output);
        Assert.Empty(raw.Error + json.Error + none.Error);
    }

    [Fact]
    public async Task A_cursor_goes_on_where_the_last_run_ended()
    {
        await _cluster.RunAsync("1\n2\n3\n4\n5\n"u8.ToArray(), "publish", "cursors", "--lines", "-");
        string output = _cluster["cursor.out"];

        BftResult first = await _cluster.RunAsync("subscribe", "cursors", "--cursor", "ledger", "--count", "2", "--raw", "--out", output);
        BftResult second = await _cluster.RunAsync("subscribe", "cursors", "--cursor", "ledger", "--count", "3", "--raw", "--out", output);

        Assert.True(first.ExitCode == 0, first.ToString());
        Assert.True(second.ExitCode == 0, second.ToString());
        Assert.Equal("1\n2\n3\n4\n5\n", await File.ReadAllTextAsync(output));
    }

    [Fact]
    public async Task R3_a_clean_end_inside_a_batch_marks_nothing_and_only_a_new_cursor_is_announced()
    {
        await _cluster.RunAsync(Encoding.UTF8.GetBytes(string.Concat(Enumerable.Repeat("line\n", 1000))), "publish", "clean", "--lines", "-");

        BftResult first = await _cluster.RunAsync("subscribe", "clean", "--cursor", "ledger", "--count", "990", "--json");
        BftResult rest = await _cluster.RunAsync("subscribe", "clean", "--cursor", "ledger", "--count", "10", "--json");

        Assert.Contains("The cursor 'ledger' is new", first.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("is new", rest.Error, StringComparison.Ordinal);
        Assert.Equal(new bool[10], rest.Events.SkipLast(1).Select(one => one.GetProperty("redelivery").GetBoolean()));
    }

    /// <summary>A run that reports success, or moves its cursor, must have its output survive a power cut.</summary>
    [StraceTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task R3_the_output_file_is_flushed_to_disk_with_its_directory(bool hasCursor)
    {
        string name = $"flushed-{hasCursor}";
        await _cluster.RunAsync("publish", name, "--message", "x");

        BftResult traced = await BftProcess.ShellAsync(
            $"strace -f --seccomp-bpf -y -e trace=fsync,fdatasync $BFT subscribe {name} --count 1 --out {_cluster[name]} "
            + $"--cluster {_cluster.Yaml} {(hasCursor ? "--cursor kept" : "")}");

        Assert.True(traced.ExitCode == 0, traced.ToString());
        Assert.Contains($"{name}>", traced.Error, StringComparison.Ordinal);
        Assert.Contains($"{_cluster.Root}>", traced.Error, StringComparison.Ordinal);
    }

    [StraceFact]
    public async Task A_worker_flushes_its_file_once_for_many_jobs_and_takes_no_more_than_its_count()
    {
        string[] lines = [.. Enumerable.Range(0, 2000).Select(number => $"job {number}")];
        await File.WriteAllLinesAsync(_cluster["backlog"], lines);
        await _cluster.OkAsync("publish", "backlog", "--lines", _cluster["backlog"]);

        BftResult traced = await BftProcess.ShellAsync(
            $"strace -f --seccomp-bpf -y -e trace=fsync $BFT consume backlog --count 1999 --raw --cluster {_cluster.Yaml} > {_cluster["worked"]}");

        Assert.True(traced.ExitCode == 0, traced.ToString());
        Assert.InRange(traced.Error.Split("worked>").Length - 1, 1, 500);
        Assert.Equal(lines[..^1], await File.ReadAllLinesAsync(_cluster["worked"]));
        JsonElement last = (await _cluster.OkAsync("consume", "backlog", "--count", "1", "--json")).Events[0];
        Assert.Equal(("job 1999\n", 1), (last.GetProperty("payload").GetString(), last.GetProperty("deliveries").GetInt32()));
    }

    [StraceFact]
    public async Task A_short_command_reads_none_of_the_systems_certificate_authorities()
    {
        await _cluster.RunAsync("publish", "pinned", "--message", "x");
        await File.WriteAllTextAsync(_cluster["authorities.pem"], "");

        BftResult traced = await BftProcess.ShellAsync(
            $"SSL_CERT_FILE={_cluster["authorities.pem"]} strace -f --seccomp-bpf -e trace=openat "
            + $"$BFT subscribe pinned --count 1 --cluster {_cluster.Yaml}");

        Assert.True(traced.ExitCode == 0, traced.ToString());
        Assert.Contains("cluster.yaml", traced.Error, StringComparison.Ordinal);
        Assert.DoesNotMatch("authorities.pem|ssl/certs", traced.Error);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_cursor_inside_a_batch_goes_on_there_with_and_without_a_count()
    {
        string lines = string.Concat(Enumerable.Range(0, 1000).Select(number => $"{number}\n"));
        await _cluster.RunAsync(Encoding.UTF8.GetBytes(lines), "publish", "inside", "--lines", "-");

        BftResult first = await _cluster.RunAsync("subscribe", "inside", "--cursor", "ledger", "--count", "499", "--raw");
        BftResult rest = await _cluster.RunAsync("subscribe", "inside", "--cursor", "ledger", "--raw", "--timeout", "10s");

        Assert.True(first.ExitCode == 0, first.ToString());
        Assert.Equal((int)ExitCode.Timeout, rest.ExitCode);
        Assert.Equal(lines, first.Output + rest.Output);
    }

    [Fact]
    [Trait("Platform", "Linux")]
    public async Task A_closed_output_ends_it_though_no_message_comes()
    {
        await _cluster.RunAsync("one\ntwo\n"u8.ToArray(), "publish", "few", "--lines", "-");

        BftResult raw = await BftProcess.ShellAsync($"$BFT subscribe few --raw --cluster {_cluster.Yaml} | head -n 1; echo ${{PIPESTATUS[0]}}");

        Assert.Equal("one\n0\n", raw.Output);
        Assert.Empty(raw.Error);
    }

    [Fact]
    public async Task R3_what_could_not_be_written_comes_again()
    {
        await _cluster.RunAsync("publish", "unwritten", "--message", "kept");

        BftResult full = await BftProcess.ShellAsync($"$BFT subscribe unwritten --cursor ledger --count 1 --raw --cluster {_cluster.Yaml} > /dev/full; echo $?");
        BftResult again = await _cluster.RunAsync("subscribe", "unwritten", "--cursor", "ledger", "--count", "1", "--raw", "--timeout", "20s");

        Assert.Equal($"{(int)ExitCode.Machine}\n", full.Output);
        Assert.Equal("kept", again.Output);
    }

    [Fact]
    public async Task Latest_shows_only_what_comes()
    {
        await _cluster.RunAsync("publish", "latest", "--message", "old");
        using BftProcess reader = BftProcess.Start("subscribe", "latest", "--from", "latest", "--count", "1", "--raw", "--cluster", _cluster.Yaml, "--timeout", "40s");
        int number = 0;

        // When the subscription stands is not shown, so new messages come until one is seen.
        Task<BftResult> reading = reader.EndAsync();
        while (!reading.IsCompleted && number < 20)
        {
            await _cluster.RunAsync("publish", "latest", "--message", $"new {++number}");
        }

        BftResult result = await reading;
        Assert.True(result.ExitCode == 0, result.ToString());
        Assert.StartsWith("new ", result.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task What_would_steer_a_terminal_is_shown_as_a_code()
    {
        await _cluster.RunAsync("publish", "terminal", "--message", "\u001b[31mred\u009b\u0007");

        BftResult result = await _cluster.RunAsync("subscribe", "terminal", "--count", "1");

        Assert.Equal("client 0:0  \\x1b[31mred\\x9b\\x07\n", result.Output);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_reader_that_takes_its_time_is_not_taken_for_a_silent_topic()
    {
        byte[] lines = Encoding.UTF8.GetBytes(string.Concat(Enumerable.Repeat("a line of some length\n", 20_000)));
        await _cluster.RunAsync(lines, "publish", "slow", "--lines", "-");
        await _cluster.RunAsync(lines, "publish", "slow", "--lines", "-");

        // The second one waits for longer than the first one may, before anybody reads.
        BftResult result = await BftProcess.ShellAsync(
            $"$BFT subscribe slow --raw --count 40000 --timeout 10s --cluster {_cluster.Yaml} | {{ $BFT subscribe silence --timeout 12s --quiet --cluster {_cluster.Yaml} 2> /dev/null; wc -c; }}; echo ${{PIPESTATUS[0]}}");

        Assert.True(result.Output == $"{2 * lines.Length}\n0\n", result.ToString());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Nothing_to_read_ends_with_the_time()
    {
        BftResult result = await _cluster.RunAsync("subscribe", "silence", "--timeout", "9500ms");

        Assert.Equal((int)ExitCode.Timeout, result.ExitCode);
        Assert.Contains("no message arrived for 9.5 s", result.Error, StringComparison.Ordinal);
    }
}
