using System.Security.Cryptography;
using System.Text.Json;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Commands;

/// <summary>Work queues, encryption, large messages, duplicates and last values on the command line.</summary>
[Collection(RunningClusterCollection.Name)]
public sealed class PatternTests(RunningCluster running)
{
    private readonly TestCluster _cluster = running.Cluster;

    [Fact]
    public async Task A_command_that_fails_or_hangs_is_retried_and_its_job_becomes_a_dead_letter()
    {
        await _cluster.RunAsync("good\nbad\nslow\n"u8.ToArray(), "publish", "jobs", "--lines", "-");

        BftResult worked = await _cluster.RunAsync(
            "consume", "jobs", "--json", "-n", "5", "-t", "60", "--max-deliver", "2", "--ack-wait", "3s", "--retry-delay", "100ms", "--concurrency", "3",
            "--exec", "read job; echo \"$job $BFT_DELIVERIES\"; case $job$BFT_DELIVERIES in bad*) exit 3;; slow1) sleep 100;; esac");
        BftResult dead = await _cluster.RunAsync("subscribe", "dead/consume", "-n", "1", "--raw", "-t", "60");

        Assert.Equal(["acked", "acked", "dead", "failed", "failed", "failed"], worked.Events.Select(one => one.GetProperty("event").GetString()).Order());
        Assert.Contains("slow 2", worked.Error, StringComparison.Ordinal);
        Assert.Equal("bad\n", dead.Output);
        Assert.Equal(20, (await _cluster.RunAsync("consume", "jobs", "-t", "3")).ExitCode);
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
        string[][] messages = [["--key", "a", "-m", "1", "--id", "x"], ["--key", "a", "-m", "1", "--id", "x"], ["--key", "b", "-m", "2"], ["--key", "b", "--delete"], ["--key", "a", "-m", "3"]];
        foreach (string[] message in messages)
        {
            await _cluster.RunAsync(["publish", "table", .. message]);
        }

        Assert.Equal("123", (await _cluster.RunAsync("subscribe", "table", "--dedupe", "5", "-n", "4", "--raw", "-t", "60")).Output);
        Assert.Equal("client  a  3\n", (await _cluster.RunAsync("subscribe", "table", "--last-per-key", "-n", "1", "-t", "60")).Output);
    }

    [Theory]
    [InlineData("consume jobs --group mill", 10, "\n  \"group/mill\": {publish:")]
    [InlineData("publish jobs -m x --group mill --capacity 2", 10, "\n  \"group/mill\": {publish:")]
    [InlineData("publish jobs -m x --encrypt-to nobody", 10, "no client named 'nobody'")]
    [InlineData("publish jobs -m x --capacity 2", 1, "need each other")]
    [InlineData("publish jobs --delete", 1, "--delete needs --key")]
    [InlineData("publish jobs --chunked -m x", 1, "cannot be used with --message")]
    [InlineData("consume jobs --exec true --concurrency 0", 1, "--concurrency must be")]
    [InlineData("subscribe jobs --last-per-key --cursor c", 1, "cannot be used with --cursor")]
    public async Task A_slip_gets_a_clear_error(string line, int code, string expected)
    {
        BftResult result = await _cluster.RunAsync(line.Split(' '));

        Assert.Contains(expected, result.Error, StringComparison.Ordinal);
        Assert.Equal(code, result.ExitCode);
    }
}
