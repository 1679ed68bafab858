using System.Security.Cryptography;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Messaging;

/// <summary>Neither an exit code nor an acknowledgement claims more than a command has done.</summary>
[Collection(RunningClusterCollection.Name)]
public sealed class UnfinishedWorkTests(RunningCluster running)
{
    private readonly TestCluster _cluster = running.Cluster;

    [Fact]
    public async Task A_counted_worker_fails_unless_each_of_its_jobs_has_succeeded_in_the_end()
    {
        await _cluster.OkAsync("publish", "third-time", "job");
        string[] work = ["consume", "third-time", "-t", "60", "--retry-delay", "10ms", "--exec", "test $BFT_DELIVERIES = 3"];

        BftResult failed = await _cluster.RunAsync([.. work, "--count", "1"]);
        BftResult mended = await _cluster.RunAsync([.. work, "--count", "2"]);

        Assert.Equal((17, 0), (failed.ExitCode, mended.ExitCode));
        Assert.Contains("1 job failed.", failed.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_large_message_without_room_stops_a_cursor_until_it_gets_room_or_is_given_up()
    {
        byte[] content = RandomNumberGenerator.GetBytes(2_500_000);
        await _cluster.RunAsync(content, "publish", "partial", "--chunked");
        await _cluster.OkAsync("publish", "partial", "next");
        string[] any = ["subscribe", "partial", "--raw", "--count", "2", "--timeout", "60"];
        string[] read = [.. any, "--cursor", "c", "--spool-bytes", "1MiB"];

        BftResult stopped = await _cluster.RunAsync(read);
        BftResult again = await _cluster.RunAsync(read);
        BftResult accepted = await _cluster.OkAsync([.. read, "--allow-gaps"]);

        Assert.Equal((10, 10, "next"), (stopped.ExitCode, again.ExitCode, accepted.Output));
        Assert.Contains("--allow-gaps", stopped.Error, StringComparison.Ordinal);
        Assert.Contains("--spool-bytes 2500000", stopped.Error, StringComparison.Ordinal);
        Assert.Equal(10, (await _cluster.RunAsync([.. any, "--cursor", "d", "--spool-bytes", "1MiB"])).ExitCode);
        BftResult whole = await _cluster.OkAsync([.. any, "--cursor", "d", "--spool-bytes", "2500000"]);
        Assert.Equal([.. content, .. "next"u8], whole.OutputBytes);
    }

    [Fact]
    public async Task A_worker_stops_with_10_at_a_gap_and_the_command_in_its_error_lets_it_go_on()
    {
        await _cluster.OkAsync("publish", "dead/forged", "secret", "--header", "dead-topic=inbox/nobody");
        await _cluster.OkAsync("publish", "dead/forged", "open");
        foreach (string option in (string[])["--group", "--name"])
        {
            string[] work = ["consume", "dead/forged", option, "mender", "--raw", "--count", "1", "--timeout", "60"];

            BftResult stopped = await _cluster.RunAsync(work);
            await _cluster.OkAsync("cursors", "accept-gaps", "dead/forged", option, "mender");

            Assert.Equal((10, "open"), (stopped.ExitCode, (await _cluster.OkAsync(work)).Output));
            Assert.Contains($"`bft cursors accept-gaps dead/forged {option} mender`", stopped.Error, StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("whole-job", "consume whole-job --max-deliver 1")]
    [InlineData("whole-message", "subscribe whole-message --cursor c")]
    [InlineData("inbox/client", "inbox --subject whole")]
    public async Task A_large_message_counts_as_read_only_when_all_of_it_is_written(string topic, string command)
    {
        byte[] content = RandomNumberGenerator.GetBytes(2_500_000);
        Assert.Equal(0, (await _cluster.RunAsync(content, "publish", topic, "--chunked", "--subject", "whole")).ExitCode);
        string[] read = [.. command.Split(' '), "--count", "1", "--timeout", "60"];

        BftResult text = await _cluster.RunAsync(read);
        BftResult json = await _cluster.OkAsync([.. read, "--json"]);

        Assert.Equal((10, ""), (text.ExitCode, text.Output));
        Assert.Contains("It stays unread.", text.Error, StringComparison.Ordinal);
        Assert.Equal(SHA256.HashData(content), SHA256.HashData(json.Events[0].GetProperty("payloadBase64").GetBytesFromBase64()));
    }
}
