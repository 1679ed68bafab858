using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Bft.Cli.Processes;
using Bft.Cli.Tests.Gateway;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Monitoring;

/// <summary>Each test puts a real cluster into some states, and follows the advice that `bft doctor` then gives.</summary>
[Trait("Category", "CI")]
public sealed class DoctorTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private string _identity = "client";

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public async Task Witnesses_that_are_down_are_named_and_the_code_tells_whether_a_quorum_is_left()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await ExpectAsync(ExitCode.Ok);

        _cluster.Stop(3);
        Assert.Equal("witness 3", (await ExpectAsync(ExitCode.Findings, "witness-down"))[0].GetProperty("subject").GetString());
        _cluster.Stop(2);
        await ExpectAsync(ExitCode.UnderQuorum, "no-quorum", "witness-down", "witness-down");

        await _cluster.StartAsync(2, 3);
        await ExpectAsync(ExitCode.Ok);
    }

    [Fact]
    public async Task A_job_that_blocks_its_key_is_named_until_it_is_handled_and_a_delayed_one_is_no_lag()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await _cluster.OkAsync("publish", "jobs", "next month", "--delay", "30d");
        string bad = PositionOf(await _cluster.OkAsync("publish", "jobs", "bad", "--key", "k", "--json"));
        await _cluster.OkAsync("publish", "jobs", "behind", "--key", "k");
        await _cluster.RunAsync("consume", "jobs", "-g", "mill", "-n", "2", "--retry-delay", "1s", "--exec", "false");

        JsonElement[] findings = await ExpectAsync(ExitCode.Findings, "failing-job", "lag");
        Assert.Contains($"{bad} of 'jobs' has failed 2 times", findings[0].GetProperty("problem").GetString(), StringComparison.Ordinal);
        Assert.Contains($"The job {bad} of 'jobs' has failed 2 times", (await _cluster.OkAsync("group", "show", "mill")).Output, StringComparison.Ordinal);

        await _cluster.RunAsync("consume", "jobs", "-g", "mill", "-n", "2", "--max-deliver", "3", "--exec", "grep behind");
        JsonElement dead = (await ExpectAsync(ExitCode.Findings, "dead-letters"))[0];
        Assert.Contains("bad", (await _cluster.OkAsync(CommandsOf(dead).First())).Output, StringComparison.Ordinal);

        // A retried letter waits like any job.
        await _cluster.OkAsync("dead", "retry", "mill", "--all");
        await ExpectAsync(ExitCode.Findings, "lag");
        await _cluster.OkAsync("consume", "jobs", "-g", "mill", "-n", "1");
        await ExpectAsync(ExitCode.Ok);

        await _cluster.OkAsync("topic", "add", "jobs", "--publish", "*", "--read", "*", "--retain-age", "90d", "--yes");
        foreach (string[] command in CommandsOf((await ExpectAsync(ExitCode.Findings, "jobs-at-risk"))[0]))
        {
            await _cluster.OkAsync(command);
        }

        await ExpectAsync(ExitCode.Ok);
    }

    [Fact]
    public async Task An_admin_that_may_not_read_the_jobs_tells_delayed_ones_from_late_ones_and_counts_each_letter_once()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await _cluster.OkAsync("group", "add", "mill", "--members", "client");
        foreach (string topic in (string[])["jobs", "notes"])
        {
            await _cluster.OkAsync("topic", "add", topic, "--publish", "client", "--read", "client");
            await _cluster.OkAsync("publish", topic, "next month", "--delay", "30d");
            await _cluster.OkAsync("publish", topic, "now");
            await _cluster.RunAsync("consume", topic, "-g", "mill", "-n", "1", "--max-deliver", "1", "--exec", topic == "jobs" ? "false" : "true");
        }

        _identity = "admin";
        await Task.Delay(1500);
        JsonElement dead = (await ExpectAsync(ExitCode.Findings, "dead-letters"))[0];
        Assert.Contains("at least 1 of the jobs", dead.GetProperty("problem").GetString(), StringComparison.Ordinal);
        await _cluster.OkAsync("dead", "retry", "mill", "--all");
        await ExpectAsync(ExitCode.Findings, "lag");
        await _cluster.OkAsync("consume", "jobs", "-g", "mill", "-n", "1");
        await ExpectAsync(ExitCode.Ok);

        // The group's work on one topic pushes out the records about the other.
        await _cluster.OkAsync("topic", "add", "group/mill", "--retain-bytes", "8000", "--yes");
        await _cluster.OkAsync("publish", "notes", "--lines", _cluster.Write("lines", Encoding.UTF8.GetBytes(string.Concat(Enumerable.Repeat("x\n", 150)))));
        await _cluster.OkAsync("consume", "notes", "-g", "mill", "-n", "150", "--max-ack-pending", "1");
        await Task.Delay(2500);
        await ExpectAsync(ExitCode.Ok);

        // The worker has seen this job, and is gone when it becomes due.
        await _cluster.OkAsync("publish", "jobs", "soon", "--delay", "8s");
        await _cluster.OkAsync("publish", "jobs", "now");
        await _cluster.OkAsync("consume", "jobs", "-g", "mill", "-n", "1");
        await ExpectAsync(ExitCode.Findings, "lag");
        await _cluster.OkAsync("consume", "jobs", "-g", "mill", "-n", "1");
        await ExpectAsync(ExitCode.Ok);
    }

    [Fact]
    public async Task An_admin_sees_a_job_of_which_only_a_copy_is_left_and_the_letter_of_a_purged_job()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await _cluster.OkAsync("group", "add", "mill", "--members", "client");
        await _cluster.OkAsync("topic", "add", "jobs", "--publish", "client", "--read", "client", "--until-done", "mill");
        await _cluster.OkAsync("publish", "jobs", "reminder", "--delay", "30d");
        await _cluster.OkAsync("publish", "jobs", "bad");
        for (int job = 0; job < 12; job++)
        {
            await _cluster.OkAsync("publish", "jobs", "--file", _cluster.Write("large", RandomNumberGenerator.GetBytes(1_000_000)));
        }

        using (BftProcess worker = BftProcess.Start(
            "consume", "jobs", "-g", "mill", "--max-deliver", "1", "--exec", "[ $(wc -c) != 3 ]", "-c", _cluster.Yaml))
        {
            for (int look = 0; (await _cluster.OkAsync("topic", "list", "jobs", "--json")).Events[0].GetProperty("messages").GetInt32() > 0; look++)
            {
                Assert.True(look < 120, worker.Written());
                await Task.Delay(500);
            }

            worker.Terminate();
            await worker.EndAsync();
        }

        JsonElement group = (await _cluster.OkAsync("group", "show", "mill", "-i", "admin", "--json")).Events[0];
        Assert.Equal((1, 1), (group.GetProperty("open").GetInt32(), group.GetProperty("delayed").GetInt32()));

        await _cluster.OkAsync("topic", "purge", "jobs", "--yes");
        foreach (string identity in (string[])["admin", "client"])
        {
            _identity = identity;
            await ExpectAsync(ExitCode.Findings, "dead-letters");
        }

        await _cluster.OkAsync("dead", "remove", "mill", "--all");
        await ExpectAsync(ExitCode.Ok);
    }

    [Fact]
    public async Task A_group_that_cannot_be_read_is_named_as_unchecked_until_the_files_agree()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await _cluster.OkAsync("client", "add", "eve");
        await _cluster.OkAsync("topic", "add", "jobs", "--publish", "*", "--read", "*");
        await _cluster.OkAsync("topic", "add", "failed", "--publish", "client", "--read", "eve");
        await _cluster.OkAsync("publish", "jobs", "one");
        await _cluster.OkAsync("consume", "jobs", "-g", "mill", "-n", "1", "--dead-letters", "failed");

        // Only the doctor reads the changed file, so the witnesses refuse what it believes that it may read.
        string sound = await File.ReadAllTextAsync(_cluster.Yaml);
        string wider = sound.Replace("\ntopics:\n", "\ntopics:\n  failed: {publish: [client], read: [client]}\n", StringComparison.Ordinal);
        await File.WriteAllTextAsync(_cluster.Yaml, wider);
        JsonElement finding = (await ExpectAsync(ExitCode.Findings, "wider-rights", "unchecked"))[1];
        Assert.Equal("mill", finding.GetProperty("subject").GetString()!.Split('@')[0]);

        await File.WriteAllTextAsync(_cluster.Yaml, sound);
        await ExpectAsync(ExitCode.Ok);
    }

    [Fact]
    public async Task A_consumer_that_never_runs_and_the_share_that_it_fills_are_named()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await _cluster.OkAsync("group", "add", "mill", "--members", "*");
        await _cluster.OkAsync("topic", "add", "kept", "--publish", "*", "--read", "*", "--until-done", "mill", "--retain-bytes", "1MB");
        await _cluster.OkAsync("publish", "kept", "--file", _cluster.Write("large", RandomNumberGenerator.GetBytes(700_000)));

        JsonElement[] findings = await ExpectAsync(ExitCode.Findings, "share", "held-messages");
        Assert.Contains("because group/mill holds", findings[1].GetProperty("problem").GetString(), StringComparison.Ordinal);
        Assert.Contains("[held-messages]", (await _cluster.RunAsync("doctor")).Output, StringComparison.Ordinal);

        await _cluster.OkAsync("topic", "edit", "kept", "--retain-bytes", "10MB");
        await ExpectAsync(ExitCode.Findings, "held-messages");
        await _cluster.OkAsync("consume", "kept", "-g", "mill", "-n", "1", "--exec", "true");
        await ExpectAsync(ExitCode.Ok);
    }

    [Fact]
    public async Task A_stalled_order_and_rights_that_the_file_overrides_are_named()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await _cluster.OkAsync("client", "add", "orderer");
        await _cluster.OkAsync("topic", "add", "secret", "--publish", "client", "--read", "client");
        string sound = await File.ReadAllTextAsync(_cluster.Yaml);
        await File.WriteAllTextAsync(_cluster.Yaml, sound.Replace("\ntopics:\n", "\ntopics:\n  'sec*': {publish: [client], read: ['*']}\n", StringComparison.Ordinal));
        JsonElement wider = (await ExpectAsync(ExitCode.Findings, "wider-rights"))[0];
        Assert.Contains("orderer", wider.GetProperty("problem").GetString(), StringComparison.Ordinal);
        await File.WriteAllTextAsync(_cluster.Yaml, sound);

        await _cluster.OkAsync("topic", "add", "bids", "--ordered");
        await _cluster.OkAsync("publish", "bids", "first");
        await ExpectAsync(ExitCode.Findings, "stalled-order");
        using BftProcess orderer = BftProcess.Start("order", "run", "--identity", "orderer", "--cluster", _cluster.Yaml);
        await ExpectAsync(ExitCode.Ok);
        orderer.Terminate();
        await orderer.EndAsync();
    }

    [Fact]
    public async Task A_failed_reload_a_wrong_address_and_an_unknown_key_are_named()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        string sound = await File.ReadAllTextAsync(_cluster.Yaml);
        await ReloadAsync($"{sound}\nmistake: 1\n");
        await ExpectAsync(ExitCode.Findings, "witness-warning");

        string address = Regex.Matches(sound, @"https://127\.0\.0\.1:\d+")[1].Value;
        await ReloadAsync(sound.Replace(address, $"https://127.0.0.1:{FreePorts.Take(1)[0]}", StringComparison.Ordinal));
        await ExpectAsync(ExitCode.Findings, "peer-link");
        await BftProcess.ShellAsync($"kill -HUP {_cluster.Witness(2).Id}");
        await ExpectAsync(ExitCode.Ok);

        await BftProcess.RunAsync("identity", "stranger", "--out", _cluster["stranger"]);
        BftResult refused = await _cluster.RunAsync("doctor", "--identity", _cluster["stranger"]);
        Assert.True(refused.ExitCode == 10, refused.ToString());

        // Only witness 2 reads the changed file.
        async Task ReloadAsync(string text)
        {
            await File.WriteAllTextAsync(_cluster.Yaml, text);
            int logged = _cluster.Witness(2).Written().Length;
            await BftProcess.ShellAsync($"kill -HUP {_cluster.Witness(2).Id}");
            await Deadline.UntilAsync(() => _cluster.Witness(2).Written()[logged..].Contains("eload", StringComparison.Ordinal), _cluster.Witness(2).Written);
            await File.WriteAllTextAsync(_cluster.Yaml, sound);
        }
    }

    [ProgramFact("faketime")]
    public async Task A_wrong_clock_is_named_at_a_witness_and_on_this_machine()
    {
        const string Ahead = "FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 faketime -f +5m $BFT";
        await _cluster.StartAsync(0, 1, 2);
        ProcessStartInfo start = BftProcess.StartInfo(["-c", $"{Ahead} node -c {_cluster.Yaml} --index 3 --stop-with-input"], ("BFT", BftProcess.Program));
        start.FileName = "bash";
        using (BftProcess witness = BftProcess.Start(start))
        {
            Assert.Equal("witness 3", (await ExpectAsync(ExitCode.Findings, "clock"))[0].GetProperty("subject").GetString());
            witness.Input.Close();
            await witness.EndAsync();
        }

        await _cluster.StartAsync(3);
        await ExpectAsync(ExitCode.Ok);
        BftResult here = await BftProcess.ShellAsync($"{Ahead} doctor -c {_cluster.Yaml}");
        Assert.Contains("This machine's clock is", here.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Exposed_dead_letters_and_lost_progress_are_named()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await _cluster.OkAsync("client", "add", "eve");
        await _cluster.OkAsync("group", "add", "mill", "--members", "client");
        await _cluster.OkAsync("topic", "add", "failed", "--publish", "client", "--read", "client");
        await _cluster.OkAsync("publish", "jobs", "one");
        await _cluster.OkAsync("consume", "jobs", "-g", "mill", "-n", "1", "--dead-letters", "failed");
        await _cluster.OkAsync("topic", "edit", "failed", "--add-read", "eve");
        await _cluster.OkAsync([.. CommandsOf((await ExpectAsync(ExitCode.Findings, "wider-rights"))[0]).First(), "eve"]);
        await ExpectAsync(ExitCode.Ok);

        // Another writer of the group's topic pushes the worker's records out.
        await _cluster.OkAsync("topic", "add", "group/mill", "--retain-bytes", "40000", "--yes");
        string junk = _cluster.Write("junk", RandomNumberGenerator.GetBytes(30_000));
        for (int pushes = 0; pushes < 4; pushes++)
        {
            await _cluster.OkAsync("publish", "group/mill", "--file", junk, "-i", "admin");
        }

        await _cluster.OkAsync(CommandsOf((await ExpectAsync(ExitCode.Findings, "progress-lost"))[0]).First().Select(word => word == "TOPIC" ? "jobs" : word).Append("--yes").ToArray());
        await _cluster.OkAsync("consume", "jobs", "-g", "mill", "-n", "1");
        await ExpectAsync(ExitCode.Ok);
    }

    [Fact]
    public async Task A_silent_gateway_and_a_certificate_that_expires_are_named()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await _cluster.OkAsync("publish", "gateway-status/client", """{"time":"2020-01-01T00:00:00Z","running":true,"omitted":1,"queues":[]}""");
        await ExpectAsync(ExitCode.Findings, "gateway-silent");

        using TestGateway gateway = await new TestGateway(_cluster, ["--topic", "news", .. TestGateway.TlsFor(_cluster, days: 3)]).StartAsync();
        await ExpectAsync(ExitCode.Findings, "certificate");
        TestGateway.TlsFor(_cluster, days: 90);
        await ExpectAsync(ExitCode.Ok);
    }

    [Fact]
    public async Task A_cluster_under_load_has_no_finding_and_names_its_clients_only_to_their_admin()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await _cluster.OkAsync("client", "add", "worker");
        await _cluster.OkAsync("topic", "add", "jobs", "--publish", "client", "--read", "worker");
        await _cluster.OkAsync("group", "add", "mill", "--members", "worker");
        await ExpectAsync(ExitCode.Ok);

        // A witness that starts first warns of those that are not up yet.
        int[] started = [.. Enumerable.Range(0, 4).Select(index => _cluster.Witness(index).Written().Length)];
        using BftProcess worker = BftProcess.Start("consume", "jobs", "-g", "mill", "-i", "worker", "-c", _cluster.Yaml);
        string lines = _cluster.Write("lines", Encoding.UTF8.GetBytes(string.Concat(Enumerable.Repeat("a job\n", 2000))));
        for (int round = 0; round < 3; round++)
        {
            BftResult[] results = await Task.WhenAll(_cluster.OkAsync("publish", "jobs", "--lines", lines), _cluster.OkAsync("doctor", "-i", "admin"));
            Assert.Contains("Nothing is wrong", results[1].Output, StringComparison.Ordinal);
        }

        await worker.SeenAsync("a job");
        Assert.Contains("worker", await ConnectedAsync("admin"));
        Assert.Equal(["client"], await ConnectedAsync("client"));
        Assert.All(started, (length, index) =>
            Assert.DoesNotContain("warning[", _cluster.Witness(index).Written()[length..], StringComparison.Ordinal));
        worker.Terminate();
        await worker.EndAsync();

        // The admin may not read these jobs, and still sees that they die and wait.
        await _cluster.OkAsync("publish", "jobs", "the last but one");
        await _cluster.RunAsync("consume", "jobs", "-g", "mill", "-i", "worker", "-n", "1", "--max-deliver", "1", "--exec", "false");
        await _cluster.OkAsync("publish", "jobs", "the last");
        await Task.Delay(3000);
        Assert.Matches(@"(?s)\[lag\].*\[dead-letters\]", (await _cluster.RunAsync("doctor", "-i", "admin", "--lag", "1s")).Output);

        async Task<string[]> ConnectedAsync(string identity) =>
            [.. (await _cluster.OkAsync("client", "connections", "-i", identity, "--json")).Events.Select(line => line.GetProperty("name").GetString()!.Split('@')[0])];
    }

    private static string PositionOf(BftResult published) =>
        $"{published.Events[0].GetProperty("stream")}:{published.Events[0].GetProperty("sequence")}:0";

    /// <summary>The arguments of each command that a finding's advice names.</summary>
    private static IEnumerable<string[]> CommandsOf(JsonElement finding) =>
        Regex.Matches(finding.GetProperty("advice").GetString()!, "`bft ([^`]+)`").Select(match => match.Groups[1].Value.Split(' '));

    /// <summary>Waits until exactly these findings come, because the witnesses notice a state only after some seconds.</summary>
    private async Task<JsonElement[]> ExpectAsync(ExitCode code, params string[] kinds)
    {
        for (int look = 1; ; look++)
        {
            BftResult result = await _cluster.RunAsync("doctor", "-i", _identity, "--json", "--lag", "1s", "--hold", "1s");
            JsonElement[] findings = [.. result.Events.Where(line => line.GetProperty("event").GetString() == "finding")];
            if (result.ExitCode == (int)code && findings.Select(finding => finding.GetProperty("kind").GetString()).SequenceEqual(kinds))
            {
                return findings;
            }

            Assert.True(look < 40 && result.ExitCode != (int)ExitCode.Usage, $"Expected {string.Join(", ", kinds)}: {result}");
            await Task.Delay(1000);
        }
    }
}
