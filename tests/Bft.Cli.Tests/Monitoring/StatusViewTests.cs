using System.Text;
using Bft.Cli.Monitoring;
using Bft.Cli.Output;
using Bft.Cli.Tests.Support;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;
using Spectre.Console;

namespace Bft.Cli.Tests.Monitoring;

public sealed class StatusViewTests
{
    [Fact]
    public void Each_field_says_what_the_witness_says_under_that_name()
    {
        using TestCluster cluster = new();
        ClusterFile file = cluster.Folder.Load();
        PublicKey publisher = file.Clients[0].Key;
        StreamId stream = new(Sha256.Hash([1]));
        StatusFrame status = new(new WitnessIndex(2), WitnessState.NotAcking, "why")
        {
            Run = new Run(1),
            Release = "0.19.0",
            HasReloadFailed = true,
            Mark = new Mark(2),
            StartedUnixMs = 3,
            JournalBytes = 4,
            EvidenceCount = 5,
            StreamCount = 6,
            DamagedCount = 7,
            RepairedCount = 8,
            Epoch = new Epoch(18),
            Work = new WorkCounts(9, 10, 11, 12, 13),
            Peers = [new PeerStatus(new WitnessIndex(1), IsConnected: true, 14)],
            Streams = [new StreamStatus(stream, new Topic("news"), publisher, new Incarnation(20, 21), new Sequence(15), new Sequence(16))],
        };
        using MemoryStream output = new();
        using JsonLines json = new(output);

        new StatusView(file, [new WitnessHealth(new WitnessIndex(2), status, null, TimeSpan.FromMilliseconds(17))], DateTimeOffset.UtcNow).Write(json);

        Assert.Equal(
            $$"""
            {"event":"witness","witness":2,"address":"{{file.Witnesses[2].Address.Authority}}","reachable":true,"roundTripMs":17,"state":"not acking","release":"0.19.0","epoch":18,"text":"why","reloadFailed":true,"run":"0000000000000001","mark":2,"startedUnixMs":3,"journalBytes":4,"evidence":5,"streamCount":6,"damaged":7,"repaired":8,"signatures":9,"verifications":10,"flushes":11,"pauseMicroseconds":12,"allocatedBytes":13,"behindBatches":0,"queueLength":0,"diskFull":false,"roomBytes":0,"peers":[{"witness":1,"connected":true,"lastHeardMs":14}],"streams":[{"stream":"{{stream}}","topic":"news","publisher":"{{publisher}}","tip":15,"floor":16}]}
            {"event":"cluster","cluster":"{{file.Genesis.Cluster}}","name":"test","witnesses":1,"answering":1,"serving":0,"quorum":3,"epoch":0,"largestTopics":[],"shares":[],"stalledOrders":[]}

            """,
            Encoding.UTF8.GetString(output.ToArray()));
    }

    [Theory]
    [InlineData((int)ExitCode.Ok, "✓ 4 of 4 witnesses answered and 3 can acknowledge batches; a quorum is 3.", WitnessState.Serving, WitnessState.Serving, WitnessState.Serving, WitnessState.NotAcking)]
    [InlineData((int)ExitCode.UnderQuorum, "✗ 4 of 4 witnesses answered and 2 can acknowledge batches, but a quorum is 3", WitnessState.Serving, WitnessState.Serving, WitnessState.Recovering, WitnessState.NotAcking)]
    [InlineData((int)ExitCode.UnderQuorum, "✗ 2 of 4 witnesses answered, but a quorum is 3", WitnessState.Serving, WitnessState.Serving)]
    [InlineData((int)ExitCode.Unreachable, "✗ 0 of 4 witnesses answered, but a quorum is 3")]
    public void It_is_well_when_a_quorum_acknowledges(int code, string line, params WitnessState[] states)
    {
        using TestCluster cluster = new();
        using StringWriter written = new();
        IAnsiConsole console = AnsiConsole.Create(new AnsiConsoleSettings { Out = new AnsiConsoleOutput(written), Ansi = AnsiSupport.No });
        console.Profile.Width = 200;
        StatusView view = new(cluster.Folder.Load(), [.. Enumerable.Range(0, 4).Select(index => new WitnessHealth(
            new WitnessIndex(index), index < states.Length ? new StatusFrame(new WitnessIndex(index), states[index], "") : null, null, default))], DateTimeOffset.UtcNow);

        view.Show(console);

        Assert.Contains(line, written.ToString(), StringComparison.Ordinal);
        Assert.Equal(code, (int)view.Code);
    }

    [Theory]
    [InlineData(1, 0, "✓ 4 of 4")]
    [InlineData(2, 12, "✗ Only 2 of 4 witnesses serve without damaged records")]
    public void A_witness_with_damage_does_not_count_towards_the_quorum(int damaged, int code, string line)
    {
        using TestCluster cluster = new();
        using StringWriter written = new();
        IAnsiConsole console = AnsiConsole.Create(new AnsiConsoleSettings { Out = new AnsiConsoleOutput(written), Ansi = AnsiSupport.No });
        console.Profile.Width = 200;
        StatusView view = new(cluster.Folder.Load(), [.. Enumerable.Range(0, 4).Select(index => new WitnessHealth(
            new WitnessIndex(index),
            new StatusFrame(new WitnessIndex(index), WitnessState.Serving, "") { DamagedCount = index < damaged ? 1 : 0 },
            null,
            default))], DateTimeOffset.UtcNow);

        view.Show(console);

        Assert.Contains(line, written.ToString(), StringComparison.Ordinal);
        Assert.Equal(code, (int)view.Code);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public void O17_a_stalled_order_and_a_filling_share_need_the_word_of_a_correct_witness(int reporting, bool isShown)
    {
        using TestCluster cluster = new();
        using StringWriter written = new();
        IAnsiConsole console = AnsiConsole.Create(new AnsiConsoleSettings { Out = new AnsiConsoleOutput(written), Ansi = AnsiSupport.No });
        console.Profile.Width = 300;
        StatusFrame calm = new(default, WitnessState.Serving);
        StatusFrame alarmed = calm with
        {
            Shares = [new ShareUse("append_only_orders", "acme", "globex", null, 600, 1000), new ShareUse("later[x]", "acme", "", null, 9, 10)],
            StalledOrders = [new StalledOrder(new Topic("bids"), long.MaxValue), new StalledOrder(new Topic("bids"), 42)],
        };
        WitnessHealth[] answers =
            [.. Enumerable.Range(0, 4).Select(index => new WitnessHealth(new WitnessIndex(index), index < reporting ? alarmed : calm, null, default))];

        new StatusView(cluster.Folder.Load(), answers, DateTimeOffset.UtcNow).Show(console);

        string[] lines = ["✗ The order of 'bids' has been stalled", "60 % used (acme: records of append-only orders from globex)", "(acme: later[x])"];
        Assert.All(lines, line => Assert.Equal(isShown, written.ToString().Contains(line, StringComparison.Ordinal)));
    }

    [Fact]
    public void A_stalled_witness_does_not_count_and_its_words_are_escaped()
    {
        const string Hostile = "a\n\u001b[2J\u202e";
        using TestCluster cluster = new();
        using StringWriter written = new();
        IAnsiConsole console = AnsiConsole.Create(new AnsiConsoleSettings { Out = new AnsiConsoleOutput(written), Ansi = AnsiSupport.No });
        console.Profile.Width = 200;
        StatusView view = new(cluster.Folder.Load(),
        [
            new WitnessHealth(new WitnessIndex(0), null, Hostile, default),
            .. Enumerable.Range(1, 3).Select(index => new WitnessHealth(
                new WitnessIndex(index), new StatusFrame(new WitnessIndex(index), WitnessState.Stalled, Hostile), null, default)),
        ], DateTimeOffset.UtcNow);

        view.Show(console);

        Assert.Equal(ExitCode.UnderQuorum, view.Code);
        Assert.Contains(" stalled ", written.ToString(), StringComparison.Ordinal);
        Assert.Equal(4, written.ToString().Split(@"a\x0a\x1b[2J\u202e").Length - 1);
    }

    [Theory]
    [InlineData(80)]
    [InlineData(200)]
    public void Long_names_are_cut_so_that_every_column_is_there(int width)
    {
        using TestCluster cluster = new();
        ClusterFile file = cluster.Folder.Load();
        Topic topic = new(new string('x', Topic.LengthMax));
        WitnessHealth[] answers = [.. Enumerable.Range(0, 4).Select(index => new WitnessHealth(
            new WitnessIndex(index),
            new StatusFrame(new WitnessIndex(index), WitnessState.Serving, "") { Streams = [new StreamStatus(new StreamId(Sha256.Hash([1])), topic, file.Clients[0].Key, default, new Sequence(12_345), default)] },
            null,
            default))];
        using StringWriter written = new();
        IAnsiConsole console = AnsiConsole.Create(new AnsiConsoleSettings { Out = new AnsiConsoleOutput(written), Ansi = AnsiSupport.No });
        console.Profile.Width = width;

        new StatusView(file, answers, DateTimeOffset.UtcNow).Show(console);

        string[] lines = written.ToString().Split('\n');
        Assert.All(lines, line => Assert.True(line.Length <= width, line));
        string row = Assert.Single(lines, line => line.StartsWith("xxx", StringComparison.Ordinal));
        Assert.Contains("x…  client ", row, StringComparison.Ordinal);
        Assert.Equal(4, row.Split("12,345").Length - 1);
    }
}
