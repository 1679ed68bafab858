using System.Security.Cryptography;
using System.Text.Json;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Messaging;

/// <summary>Work queues, encryption, large messages, duplicates and last values on the command line.</summary>
[Collection(RunningClusterCollection.Name)]
public sealed class PatternTests(RunningCluster running)
{
    private readonly TestCluster _cluster = running.Cluster;

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_command_that_fails_or_hangs_is_retried_and_its_job_becomes_a_dead_letter()
    {
        await _cluster.RunAsync("good\nbad\nslow\n"u8.ToArray(), "publish", "jobs", "--lines", "-");

        BftResult worked = await _cluster.RunAsync(
            "consume", "jobs", "--json", "-n", "5", "-t", "60", "--max-deliver", "2", "--ack-wait", "3s", "--retry-delay", "100ms", "--concurrency", "3",
            "--exec", "read job; echo \"$job $BFT_DELIVERIES\"; case $job$BFT_DELIVERIES in bad*) exit 3;; slow1) sleep 100;; esac");
        BftResult dead = await _cluster.RunAsync("subscribe", "dead/consume", "-n", "1", "--raw", "-t", "60");

        Assert.Equal(
            ["acked", "acked", "dead", "error", "failed", "failed", "failed"], worked.Events.Select(one => one.GetProperty("event").GetString()).Order());
        Assert.Contains("slow 2", worked.Error, StringComparison.Ordinal);
        Assert.Equal("bad\n", dead.Output);
        Assert.Equal(20, (await _cluster.RunAsync("consume", "jobs", "-t", "3")).ExitCode);
    }

    [Theory]
    [InlineData("growing", "--retry-delay-max 3s", 1, 3)]
    [InlineData("fixed", "--retry-delay 100ms", 0.1, 0.1)]
    [InlineData("factor", "--retry-delay 100ms --retry-backoff 2.5", 0.1, 0.25)]
    public async Task The_delay_after_a_failure_grows_unless_it_is_given_without_a_factor(string name, string options, double first, double second)
    {
        await _cluster.OkAsync("publish", name, "job");

        BftResult worked = await _cluster.RunAsync(["consume", name, "--json", "-n", "2", "-t", "60", "--exec", "exit 127", .. options.Split(' ')]);

        Assert.Equal(17, worked.ExitCode);
        Assert.Equal([first, second], worked.Events.SkipLast(1).Select(one => one.GetProperty("retrySeconds").GetDouble()));
    }

    [Fact]
    public async Task A_script_that_is_found_missing_at_the_first_job_stops_the_worker_and_costs_no_delivery()
    {
        await _cluster.OkAsync("publish", "deployed", "job");

        BftResult stopped = await _cluster.RunAsync("consume", "deployed", "--max-deliver", "1", "-t", "60", "--exec", "read job; ./missing.sh");
        BftResult mended = await _cluster.OkAsync("consume", "deployed", "--max-deliver", "1", "-t", "60", "-n", "1", "--json");

        Assert.Equal(3, stopped.ExitCode);
        Assert.Contains("./missing.sh does not exist", stopped.Error, StringComparison.Ordinal);
        Assert.Equal(("job", 1), (mended.Events[0].GetProperty("payload").GetString(), mended.Events[0].GetProperty("deliveries").GetInt32()));
    }

    [Fact]
    public async Task A_signal_that_also_ends_the_command_is_no_failure_of_its_job()
    {
        await _cluster.RunAsync("publish", "signalled", "job");

        BftResult stopped = await _cluster.RunAsync(
            "consume", "signalled", "--name", "signalled", "--json", "--max-deliver", "1",
            "--exec", "(sleep 0.1; kill -TERM $PPID) >/dev/null 2>&1 & kill -TERM $$");

        Assert.Equal((143, ""), (stopped.ExitCode, stopped.Output));
    }

    [Fact]
    public async Task A_worker_that_drains_finishes_its_job_after_a_signal_and_takes_no_other()
    {
        await _cluster.RunAsync("first\nsecond\n"u8.ToArray(), "publish", "drained", "--lines", "-");

        BftResult stopped = await _cluster.RunAsync("consume", "drained", "--json", "--drain", "1m", "--exec", "kill -TERM $PPID; sleep 3");
        BftResult next = await _cluster.OkAsync("consume", "drained", "-n", "1", "-t", "60", "--raw");

        Assert.Equal((143, "acked"), (stopped.ExitCode, Assert.Single(stopped.Events).GetProperty("event").GetString()));
        Assert.Equal("second\n", next.Output);
    }

    [Fact]
    public async Task A_second_signal_ends_a_worker_that_drains_together_with_its_command()
    {
        await _cluster.OkAsync("publish", "aborted", "first");
        string command = $"echo $$ >'{_cluster["pid"]}'; exec >/dev/null 2>&1; kill -TERM $PPID; sleep 1; kill -TERM $PPID; exec sleep 600";

        BftResult stopped = await _cluster.RunAsync("consume", "aborted", "--drain", "5m", "--ack-wait", "5m", "--exec", command);

        Assert.Equal(143, stopped.ExitCode);
        await Deadline.UntilEndedAsync(_cluster["pid"]);
    }

    [Fact]
    public async Task A_command_succeeds_although_it_leaves_a_process_that_holds_its_output()
    {
        await _cluster.OkAsync("publish", "daemon", "job");

        // The background process ends when the worker's process does, so no other test may reuse that.
        using BftProcess worker = BftProcess.Start(BftProcess.StartInfo(
        [
            "consume", "daemon", "--json", "-n", "1", "-t", "60", "--cluster", _cluster.Yaml,
            "--exec", "(while echo waiting; do sleep 0.5; done) 2>/dev/null &",
        ]));
        BftResult worked = await worker.EndAsync();

        Assert.Equal(0, worked.ExitCode);
        Assert.Equal("acked", Assert.Single(worked.Events).GetProperty("event").GetString());
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_command_that_succeeds_while_its_worker_is_paused_has_not_taken_too_long()
    {
        await _cluster.OkAsync("publish", "paused", "job");

        BftResult worked = await _cluster.OkAsync(
            "consume", "paused", "--json", "-n", "1", "-t", "60", "--ack-wait", "3s",
            "--exec", "kill -STOP $PPID; (sleep 4; kill -CONT $PPID) >/dev/null 2>&1 &");

        Assert.Equal("acked", Assert.Single(worked.Events).GetProperty("event").GetString());
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_closed_output_ends_the_worker_and_fails_no_job()
    {
        await _cluster.OkAsync("publish", "piped", "job");

        BftResult closed = await BftProcess.ShellAsync(
            $"{{ '{BftProcess.Program}' consume piped -c '{_cluster.Yaml}' --max-deliver 1 -t 60 --exec yes; echo \"exit $?\" >&2; }} | head -n 1");
        BftResult next = await _cluster.OkAsync("consume", "piped", "-n", "1", "-t", "60", "--json");

        Assert.EndsWith("exit 0\n", closed.Error, StringComparison.Ordinal);
        Assert.Equal("job", next.Events[0].GetProperty("payload").GetString());
    }

    [Fact]
    public async Task A_large_message_has_one_receipt_and_can_be_encrypted()
    {
        byte[] content = RandomNumberGenerator.GetBytes(2_500_000);
        (string file, string receipt) = (_cluster.Write("large", content), _cluster["large.receipt"]);
        await _cluster.RunAsync("encryption-key");
        await _cluster.RunAsync("publish", "large", "--file", file, "--chunked", "--receipt", receipt);
        await _cluster.RunAsync(content, "publish", "large", "--chunked", "--encrypt-to", "client");
        await _cluster.RunAsync("publish", "large", "-m", "small", "--id", "7", "--encrypt-to", "client");

        BftResult raw = await _cluster.RunAsync("subscribe", "large", "-n", "3", "--raw", "-t", "60");
        IReadOnlyList<JsonElement> json = (await _cluster.RunAsync("subscribe", "large", "-n", "3", "--json", "-t", "60")).Events;

        Assert.Equal(SHA256.HashData([.. content, .. content, .. "small"u8]), SHA256.HashData(raw.OutputBytes));
        Assert.Equal((content.Length, true, "7"), (json[0].GetProperty("largeBytes").GetInt32(), json[1].GetProperty("encrypted").GetBoolean(), json[2].GetProperty("id").GetString()));
        Assert.Equal(0, (await _cluster.RunAsync("verify", receipt, "--payload", file)).ExitCode);
        content[^1] ^= 1;
        Assert.Equal(10, (await _cluster.RunAsync("verify", receipt, "--payload", _cluster.Write("changed", content))).ExitCode);
    }

    [Fact]
    public async Task Duplicates_are_dropped_and_only_last_values_are_shown_on_request()
    {
        string[][] messages = [["--key", "a", "-m", "1", "--id", "x"], ["--key", "a", "-m", "1", "--id", "x"], ["--key", "b", "-m", "2"], ["--key", "b", "--remove"], ["--key", "a", "-m", "3"]];
        foreach (string[] message in messages)
        {
            await _cluster.RunAsync(["publish", "table", .. message]);
        }

        BftResult deduplicated = await _cluster.RunAsync("subscribe", "table", "--dedupe", "5", "-n", "4", "--raw", "-t", "60");

        Assert.Equal("123", deduplicated.Output);
        Assert.Contains("skipped because an earlier one had the same payload and the id 'x'", deduplicated.Error, StringComparison.Ordinal);
        Assert.Equal("client  a  3\n", (await _cluster.RunAsync("subscribe", "table", "--last-per-key", "-n", "1", "-t", "60")).Output);

        // A deletion without a subject also reaches a table that has a filter.
        await _cluster.OkAsync("publish", "table", "kept", "--key", "c", "--subject", "x/1");
        await _cluster.OkAsync("publish", "table", "gone", "--key", "d", "--subject", "x/2");
        await _cluster.OkAsync("publish", "table", "--key", "d", "--remove");
        Assert.Equal("kept", (await _cluster.OkAsync("subscribe", "table", "--last-per-key", "--until-end", "--subject", "x/#", "--raw")).Output);
    }

    [Fact]
    public async Task Each_way_of_publishing_sends_the_delay()
    {
        await _cluster.OkAsync("encryption-key");
        string[][] ways = [["--lines", "-"], ["--chunked"], ["--encrypt-to", "client", "--id", "7"]];
        foreach (string[] way in ways)
        {
            await _cluster.RunAsync("job"u8.ToArray(), ["publish", "delayed", "--delay", "2h", .. way]);
        }

        IEnumerable<JsonElement> jobs = (await _cluster.OkAsync("subscribe", "delayed", "-n", "3", "--json", "-t", "60")).Events.Take(3);

        Assert.All(jobs, job => Assert.Equal(TimeSpan.FromHours(2), job.GetProperty("due").GetDateTime() - job.GetProperty("time").GetDateTime()));
    }

    [Theory]
    [InlineData("consume jobs --exec ./missing.sh", 1, "./missing.sh does not exist")]
    [InlineData("reply --exec ./missing.sh", 1, "./missing.sh does not exist")]
    [InlineData("publish jobs -m x --delay -5s", 1, "not a valid duration")]
    [InlineData("publish jobs --key k --remove --delay 5s", 1, "cannot be used with --delay")]
    [InlineData("publish jobs -m x --encrypt-to nobody", 10, "no client named 'nobody'")]
    [InlineData("publish jobs -m x --capacity 2", 1, "need each other")]
    [InlineData("publish jobs --remove", 1, "--remove needs --key")]
    [InlineData("publish jobs --chunked -m x", 1, "cannot be used with --message")]
    [InlineData("consume jobs --exec true --concurrency 0", 1, "--concurrency must be")]
    [InlineData("consume jobs --exec true --concurrency 4 --max-ack-pending 2", 1, "--max-ack-pending must be from 4")]
    [InlineData("consume jobs --retry-backoff 0.5", 1, "--retry-backoff must be")]
    [InlineData("consume jobs --retry-delay 5s --retry-delay-max 2s", 1, "must be at least --retry-delay")]
    [InlineData("subscribe jobs --last-per-key --cursor c", 1, "cannot be used with --cursor")]
    public async Task A_slip_gets_a_clear_error(string line, int code, string expected)
    {
        BftResult result = await _cluster.RunAsync(line.Split(' '));

        Assert.Contains(expected, result.Error, StringComparison.Ordinal);
        Assert.Equal(code, result.ExitCode);
    }
}
