using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Messaging;

/// <summary>`bft send`, `inbox`, `request` and `reply`.</summary>
public sealed class MailTests
{
    [Fact]
    public async Task The_commands_work_once_the_lines_that_they_ask_for_are_added()
    {
        using TestCluster cluster = new(hasDirectory: false, "alice", "bob");
        foreach (string recipient in (string[])["alice", "bob"])
        {
            BftResult refused = await cluster.RunAsync("send", recipient, "-m", "x", "-i", "alice");
            Assert.Equal(10, refused.ExitCode);
            await File.AppendAllLinesAsync(cluster.Yaml, refused.Error.Split('\n').Skip(1));
        }

        await cluster.StartAsync(0, 1, 2, 3);
        await MailIsReadOnceAsync(cluster);
        await AWaitingSenderGetsAProofAsync(cluster);
        await RequestsAreAnsweredAsync(cluster);
        await AHostWithoutTheKeyLeavesMailUnreadAsync(cluster);
    }

    private static async Task AHostWithoutTheKeyLeavesMailUnreadAsync(TestCluster cluster)
    {
        string[] secondHost = ["-i", "alice", "--data", cluster["second-host"]];
        await cluster.OkAsync("encryption-key", "-i", "alice");
        await cluster.OkAsync("send", "alice", "secret", "--encrypt", "-i", "bob");

        BftResult key = await cluster.RunAsync(["encryption-key", .. secondHost]);
        BftResult failed = await cluster.RunAsync(["inbox", "--until-end", .. secondHost]);
        BftResult discarded = await cluster.RunAsync(["inbox", "--until-end", "--discard-undecryptable", .. secondHost]);
        BftResult after = await cluster.RunAsync(["inbox", "--until-end", .. secondHost]);

        Assert.Equal([10, 10, 0, 0], [key.ExitCode, failed.ExitCode, discarded.ExitCode, after.ExitCode]);
        Assert.Contains("--discard-undecryptable", failed.Error, StringComparison.Ordinal);
        Assert.Equal("secret", (await cluster.OkAsync("inbox", "-n", "1", "--raw", "-i", "alice", "-t", "60")).Output);
    }

    private static async Task MailIsReadOnceAsync(TestCluster cluster)
    {
        await cluster.RunAsync("send", "bob", "-m", "hi\u001b[2J", "-i", "alice");
        await cluster.RunAsync("second"u8.ToArray(), "send", "bob", "--id", "7", "-i", "alice");

        BftResult first = await cluster.RunAsync("inbox", "-n", "1", "-i", "bob", "-t", "60");
        BftResult second = await cluster.RunAsync("inbox", "-n", "1", "-i", "bob", "-t", "60", "--json");

        Assert.Equal("alice  hi\\x1b[2J\n", first.Output);
        Assert.Equal(["alice", "7", "second"], ((string[])["name", "id", "payload"]).Select(name => second.Events[0].GetProperty(name).GetString()));
    }

    private static async Task AWaitingSenderGetsAProofAsync(TestCluster cluster)
    {
        Task<BftResult> sending = cluster.RunAsync("send", "bob", "-m", "order", "--wait", "90s", "--receipt", cluster["accepted"], "-i", "alice");

        Assert.Equal("order", (await cluster.RunAsync("inbox", "-n", "1", "--raw", "-i", "bob", "-t", "60")).Output);

        Assert.Contains("bob has accepted", (await sending).Output, StringComparison.Ordinal);
        Assert.Equal(0, (await cluster.RunAsync("verify", cluster["accepted"])).ExitCode);
    }

    private static async Task RequestsAreAnsweredAsync(TestCluster cluster)
    {
        Task<BftResult> serving = cluster.RunAsync(
            "reply", "-i", "bob", "-n", "2", "-t", "90", "--exec", "test \"$BFT_SUBJECT\" != bad && printf '%s: ' \"$BFT_SENDER\" && tr a-z A-Z");

        BftResult failed = await cluster.RunAsync("request", "bob", "-m", "x", "--subject", "bad", "-i", "alice", "-t", "90");
        BftResult answered = await cluster.RunAsync("request", "bob", "-m", "$(ping)", "-i", "alice", "-t", "90");

        Assert.Equal(10, failed.ExitCode);
        Assert.Contains("exited with code 1", failed.Error, StringComparison.Ordinal);
        Assert.Equal("alice: $(PING)", answered.Output);
        Assert.Equal(17, (await serving).ExitCode);
    }
}
