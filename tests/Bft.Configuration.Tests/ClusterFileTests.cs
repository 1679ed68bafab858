using System.Text;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Configuration.Tests;

public sealed class ClusterFileTests
{
    private static readonly PublicKey[] Keys = [.. Enumerable.Range(1, 7).Select(KeyOf)];

    [Fact]
    public void A_written_file_says_the_same_when_it_is_read()
    {
        ClusterFile made = Made();

        ClusterFile read = ClusterFile.Parse(made.ToYaml(), "cluster.yaml");

        Assert.Equal(made.Genesis.Cluster, read.Genesis.Cluster);
        Assert.Equal(made.Witnesses, read.Witnesses);
        Assert.Equal(made.Clients, read.Clients);
        Assert.Equal(made.ToYaml(), read.ToYaml());
    }

    [Fact]
    public void S2_what_a_witness_keeps_of_a_topic_is_read_and_written()
    {
        string text = Replaced(Made().ToYaml(), "\"*\":", "\"*\":\n    retainBytes: 1000000\n    retainAge: 36h\n    retainHistoryAge: 30d");

        ClusterFile read = ClusterFile.Parse(text, "cluster.yaml");

        TopicPolicy policy = read.PolicyFor(new Topic("any"))!;
        Assert.Equal((1_000_000L, TimeSpan.FromHours(36), TimeSpan.FromDays(30)), (policy.RetainBytes, policy.RetainAge, policy.RetainHistoryAge));
        Assert.Equal(Made().Genesis.Cluster, read.Genesis.Cluster);
        TopicPolicy again = ClusterFile.Parse(read.ToYaml(), "cluster.yaml").PolicyFor(new Topic("any"))!;
        Assert.Equal((policy.RetainBytes, policy.RetainAge, policy.RetainHistoryAge), (again.RetainBytes, again.RetainAge, again.RetainHistoryAge));
    }

    [Fact]
    public void Weights_and_rates_are_read_and_written()
    {
        string client = $"key: \"{Keys[4]}\"";
        string text = Replaced(Made().ToYaml(), client, client + "\n    weight: 1000\n    messagesPerSecond: 1\n    bytesPerSecond: 5000000")
            + "sharing:\n  by: messages\n  messagesPerSecond: 100000\n  bytesPerSecond: 90000000\n";

        ClusterFile read = ClusterFile.Parse(text, "cluster.yaml");

        ClientEntry weighty = new("alice", Keys[4]) { Weight = 1000, MessagesPerSecond = 1, BytesPerSecond = 5_000_000 };
        Assert.Equal([weighty, new ClientEntry("bob", Keys[5])], read.Clients);
        Assert.Equal(new SharingPolicy { By = ShareBy.Messages, MessagesPerSecond = 100_000, BytesPerSecond = 90_000_000 }, read.Sharing);
        Assert.Equal(Made().Genesis.Cluster, read.Genesis.Cluster);
        ClusterFile again = ClusterFile.Parse(read.ToYaml(), "cluster.yaml");
        Assert.Equal((read.Sharing, weighty), (again.Sharing, again.Clients[0]));
    }

    [Fact]
    public void What_the_edge_admits_is_read_and_written_and_no_part_of_the_cluster_id()
    {
        string text = Made().ToYaml() + "edge:\n  connectionsMax: 4096\n  connectionsPerAddressMax: 4000\n  strangersMax: 500\n  perKeyMax: 64\n  unreadBytesMax: 400000000\n";

        ClusterFile read = ClusterFile.Parse(text, "cluster.yaml");

        EdgePolicy edge = new() { ConnectionsMax = 4096, ConnectionsPerAddressMax = 4000, StrangersMax = 500, PerKeyMax = 64, UnreadBytesMax = 400_000_000 };
        Assert.Equal(edge, read.Edge);
        Assert.Equal(Made().Genesis.Cluster, read.Genesis.Cluster);
        Assert.Equal(edge, ClusterFile.Parse(read.ToYaml(), "cluster.yaml").Edge);
        Assert.Equal(new EdgePolicy(), Made().Edge);
    }

    [Fact]
    public void A_Unix_socket_is_read_and_written_and_no_part_of_the_cluster_id()
    {
        string longest = "/" + new string('é', 53);
        string text = Replaced(Replaced(Made().ToYaml(), "https://127.0.0.1:7000", "https://127.0.0.1:7000\n    unix: /run/bft/w0.sock"), "https://127.0.0.1:7002", $"https://127.0.0.1:7002\n    unix: \"{longest}\"");

        ClusterFile read = ClusterFile.Parse(text, "cluster.yaml");

        Assert.Equal(["/run/bft/w0.sock", null, longest, null], read.Witnesses.Take(4).Select(witness => witness.Socket));
        Assert.Equal(WitnessEntry.SocketBytesMax, System.Text.Encoding.UTF8.GetByteCount(longest));
        Assert.Equal(Made().Genesis.Cluster, read.Genesis.Cluster);
        Assert.Equal(read.Witnesses, ClusterFile.Parse(read.ToYaml(), "cluster.yaml").Witnesses);
    }

    [Fact]
    public void The_pin_of_a_TLS_key_to_come_is_read_and_written()
    {
        string next = Sha256.Hash("next"u8).ToString();

        ClusterFile read = ClusterFile.Parse(Replaced(Made().ToYaml(), "    pin:", $"    nextPin: {next}\n    pin:"), "cluster.yaml");

        Assert.Equal(next, read.Witnesses[0].NextPin?.ToString());
        Assert.Equal(read.Witnesses, ClusterFile.Parse(read.ToYaml(), "cluster.yaml").Witnesses);
    }

    [Fact]
    public void An_operator_keeps_its_name_and_leaves_the_cluster_the_same()
    {
        ClusterFile plain = Made();
        ClusterFile Read(string name) =>
            ClusterFile.Parse(Replaced(plain.ToYaml(), "    pin:", $"    operator: {name}\n    pin:"), "cluster.yaml");

        ClusterFile read = Read("' Zürich \"Clearing\": #1 '");

        Assert.Equal("Zürich \"Clearing\": #1", read.Witnesses[0].Operator);
        Assert.Equal(plain.Committee.Cluster, read.Committee.Cluster);
        Assert.Equal(read.Witnesses, ClusterFile.Parse(read.ToYaml(), "cluster.yaml").Witnesses);
        Assert.All(["' '", "\"two\\nlines\"", new string('x', 256)], name => Assert.Throws<ClusterFileException>(() => Read(name)));
    }

    [Theory]
    [InlineData("90s", 90)]
    [InlineData("90m", 5400)]
    [InlineData("2h", 7200)]
    [InlineData("36500d", 36500 * 86400L)]
    public void A_duration_has_a_unit_and_history_may_go_with_the_bodies(string duration, long seconds)
    {
        ClusterFile read = ClusterFile.Parse(Replaced(Made().ToYaml(), "\"*\":", $"\"*\":\n    retainAge: {duration}\n    retainHistoryAge: {duration}"), "cluster.yaml");

        TopicPolicy policy = read.PolicyFor(new Topic("any"))!;
        Assert.Equal((TimeSpan.FromSeconds(seconds), policy.RetainAge), (policy.RetainAge!.Value, policy.RetainHistoryAge));
    }

    [Theory]
    [InlineData("cluster: \"demo\"", "cluster: \"other\"")]
    [InlineData("windowSlots: 256", "windowSlots: 255")]
    public void Another_name_or_limit_makes_another_cluster(string old, string changed)
    {
        ClusterFile made = Made();

        Assert.NotEqual(made.Genesis.Cluster, ClusterFile.Parse(Replaced(made.ToYaml(), old, changed), "x").Genesis.Cluster);
    }

    [Fact]
    public void A_file_without_clients_and_topics_says_the_same_when_it_is_read_again()
    {
        string text = Made().ToYaml();
        ClusterFile read = ClusterFile.Parse(text[..text.IndexOf("clients:", StringComparison.Ordinal)], "x");

        ClusterFile again = ClusterFile.Parse(read.ToYaml(), "again");

        Assert.Empty(again.Clients);
        Assert.Empty(again.Topics);
        Assert.Equal(read.ToYaml(), again.ToYaml());
    }

    [Theory]
    [InlineData("utf-8", true)]
    [InlineData("utf-16", true)]
    [InlineData("utf-16BE", true)]
    [InlineData("utf-8", false)]
    [InlineData("utf-16", false)]
    [InlineData("latin1", false)]
    public void Text_is_UTF_8_or_what_its_mark_says_and_nothing_is_guessed(string encoding, bool hasMark)
    {
        string text = Made().ToYaml().Replace("\"demo\"", "\"Börse\"", StringComparison.Ordinal).Replace("\n", "\r\n", StringComparison.Ordinal);
        Encoding writer = Encoding.GetEncoding(encoding);
        string path = Path.GetTempFileName();
        try
        {
            File.WriteAllBytes(path, [.. hasMark ? writer.GetPreamble() : [], .. writer.GetBytes(text)]);
            if (hasMark || encoding == "utf-8")
            {
                Assert.Equal(ClusterFile.Parse(text, "x").Genesis.Cluster, ClusterFile.Load(path).Genesis.Cluster);
                return;
            }

            ClusterFileException error = Assert.Throws<ClusterFileException>(() => ClusterFile.Load(path));
            Assert.Contains("not valid UTF-8", error.Message, StringComparison.Ordinal);
            Assert.Equal(encoding == "latin1" ? 4 : 1, error.Line);
        }
        finally
        {
            File.Delete(path);
        }
    }

    [Fact]
    public void A_pipe_is_read_no_further_than_a_file_may_be_long()
    {
        // It has no length to ask for, and no end.
        ClusterFileException error = Assert.Throws<ClusterFileException>(() => ClusterFile.Load("/dev/zero"));

        Assert.Contains("larger than 1048576 bytes", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_name_that_looks_like_a_line_break_is_the_same_when_it_is_read_again()
    {
        string text = Made().ToYaml().Replace("\"demo\"", "\"de\\u2028mo\\ufeff\\ufffd\"", StringComparison.Ordinal);

        ClusterFile read = ClusterFile.Parse(text, "x");

        Assert.Equal("de\u2028mo\ufeff\ufffd", read.Genesis.Name);
        Assert.DoesNotContain('\ufffd', read.ToYaml()); // a file is refused for it: it stands for bytes that are no UTF-8
        Assert.Equal(read.Genesis.Cluster, ClusterFile.Parse(read.ToYaml(), "again").Genesis.Cluster);
    }

    [Fact]
    public void Addresses_and_topics_are_no_part_of_the_cluster_id()
    {
        ClusterFile made = Made();

        ClusterFile moved = ClusterFile.Parse(Replaced(made.ToYaml(), "127.0.0.1:7000", "10.0.0.1:7000"), "x");

        Assert.Equal(made.Genesis.Cluster, moved.Genesis.Cluster);
    }

    [Theory]
    [InlineData("cluster: \"demo\"", "cluster: \"demo\"\ncolour: red", "unknown key 'colour'")]
    [InlineData("name: \"bob\"", "name: \"bob\"\n    weight: 0", "from 1 to 1000")]
    [InlineData("name: \"bob\"", "name: \"bob\"\n    messagesPerSecond: fast", "messagesPerSecond must be a whole number")]
    [InlineData("topics:", "sharing:\n  by: hours\ntopics:", "must be bytes or messages")]
    [InlineData("topics:", "edge:\n  connections: 1000\ntopics:", "unknown key 'connections'")]
    [InlineData("topics:", "edge:\n  connectionsMax: 15\ntopics:", "from 16 to 65536")]
    [InlineData("topics:", "edge:\n  connectionsMax: 100000\ntopics:", "from 16 to 65536")]
    [InlineData("topics:", "edge:\n  connectionsMax: 100\n  connectionsPerAddressMax: 101\ntopics:", "from 1 to 100")]
    [InlineData("topics:", "edge:\n  strangersMax: 513\ntopics:", "from 1 to 512")]
    [InlineData("topics:", "edge:\n  perKeyMax: 1\ntopics:", "from 2 to 16384")]
    [InlineData("topics:", "edge:\n  unreadBytesMax: 1000\ntopics:", "at least 33554432")]
    [InlineData("cluster: \"demo\"", "cluster: \"demo\"\ncluster: \"demo\"", "'cluster' appears twice")]
    [InlineData("  windowSlots: 256", "\twindowSlots: 256", "indented with a tab")]
    [InlineData("  windowSlots: 256", "\u00a0 windowSlots: 256", "contains a no-break space")]
    [InlineData("windowSlots: 256", "windowSlots:\u00a0256", "contains a no-break space")]
    [InlineData("  windowSlots: 256", "   windowSlots: 256", "Check the indentation")]
    [InlineData("publish: [\"alice\"", "publish: [*, \"alice\"", "invalid YAML")]
    [InlineData("cluster: \"demo\"", "cluster: ", "expected a single, non-empty value")]
    [InlineData("windowSlots: 256", "windowSlots: many", "windowSlots must be a whole number")]
    [InlineData("windowSlots: 256", "windowSlots: 0", "windowSlots must be from")]
    [InlineData("https://127.0.0.1:7000", "http://127.0.0.1:7000", "Write https://")]
    [InlineData("https://127.0.0.1:7000", "nowhere", "Write https://")]
    [InlineData("https://127.0.0.1:7000", "https://127.0.0.1:7000/path", "Write https://")]
    [InlineData("https://127.0.0.1:7001", "https://127.0.0.1:7000", "appears twice")]
    [InlineData("name: \"bob\"", "name: \"alice\"", "the client name 'alice' appears twice")]
    [InlineData("name: \"bob\"", "name: \"*\"", "means all clients")]
    [InlineData("https://127.0.0.1:7001", "unix:/run/bft/w1.sock", "A Unix socket goes under 'unix'")]
    [InlineData("https://127.0.0.1:7001", "https://127.0.0.1:7001\n    unix: w1.sock", "not an absolute path")]
    [InlineData("https://127.0.0.1:7001", "https://127.0.0.1:7001\n    unix: /run/../w1.sock", "not an absolute path")]
    [InlineData("https://127.0.0.1:7001", "https://127.0.0.1:7001\n    unix: /run//w1.sock", "not an absolute path")]
    [InlineData("https://127.0.0.1:7001", "https://127.0.0.1:7001\n    unix: /run/bft/", "not an absolute path")]
    [InlineData("https://127.0.0.1:7001", "https://127.0.0.1:7001\n    unix: \"/run/\\u0000w1.sock\"", "no control characters")]
    [InlineData("https://127.0.0.1:7001", "https://127.0.0.1:7001\n    unix: /123456789/123456789/123456789/123456789/123456789/123456789/123456789/123456789/123456789/123456789/1234567", "at most 107 bytes, but this one has 108")]
    [InlineData("publish: [\"alice\"", "publish: [\"mallory\"", "unknown client 'mallory'")]
    [InlineData("\"*\":", "\"a*b\":", "is not a valid topic pattern")]
    [InlineData("\"*\":", "\"\":", "expected a single, non-empty value")]
    [InlineData("\"*\":", "\"a\\u0000*\":", "is not a valid topic pattern")]
    [InlineData("\"*\":", "\"*\":\n    retainBytes: much", "'much' is not a size")]
    [InlineData("\"*\":", "\"*\":\n    retainAge: 30", "not a valid duration")]
    [InlineData("\"*\":", "\"*\":\n    retainAge: 5 months", "not a valid duration")]
    [InlineData("\"*\":", "\"*\":\n    retainAge: 2d\n    retainHistoryAge: 1d", "at least retainAge")]
    [InlineData("\"*\":", "\"*\":\n    retainHistoryAge: 1d", "Add retainAge or retainBytes")]
    [InlineData("- name: \"alice\"", "- name: &a \"alice\"", "anchors and aliases")]
    [InlineData("pin: \"", "pin: \"zz", "hexadecimal digits")]
    [InlineData("nonce: \"00", "nonce: \"zz", "64 hexadecimal digits")]
    [InlineData("nonce: \"00", "nonce: \"", "64 hexadecimal digits")]
    [InlineData("- name: \"alice\"", "- name: *a", "anchors and aliases")]
    [InlineData("cluster: \"demo\"", "cluster: !!str demo", "tags are not supported")]
    [InlineData("limits:", "limits: !limits", "tags are not supported")]
    [InlineData("\"*\":", "<<: {publish: []}\n  \"*\":", "merge keys are not supported")]
    [InlineData("topics:", "---\ntopics:", "a second YAML document starts here")]
    [InlineData("\"*\":", "\"*\":\n    retainAge: 2147483647d", "at most 36500d")]
    [InlineData("- name: \"alice\"", "- name: \"al\\u0000ice\"", "no control characters")]
    [InlineData("windowSlots: 256", "windowSlots: [[[[[[[[[[[[256]]]]]]]]]]]]", "nested too deeply")]
    public void What_is_wrong_is_named_with_its_line(string old, string changed, string problem)
    {
        ClusterFileException error = Assert.Throws<ClusterFileException>(
            () => ClusterFile.Parse(Replaced(Made().ToYaml(), old, changed), "c.yaml"));

        Assert.Contains(problem, error.Message, StringComparison.Ordinal);
        Assert.StartsWith("c.yaml:", error.Message, StringComparison.Ordinal);
        Assert.True(error.Line > 0);
    }

    [Fact]
    public void A_witness_key_that_anybody_can_sign_for_is_refused()
    {
        // The neutral element: a small-order key.
        string smallOrder = "01" + new string('0', 62);

        ClusterFileException error = Assert.Throws<ClusterFileException>(
            () => ClusterFile.Parse(Replaced(Made().ToYaml(), Keys[0].ToString(), smallOrder), "x"));

        Assert.Contains("not a valid Ed25519 public key", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(4, 5)]
    public void A_key_that_stands_twice_is_refused(int first, int second)
    {
        ClusterFileException error = Assert.Throws<ClusterFileException>(
            () => ClusterFile.Parse(Replaced(Made().ToYaml(), Keys[second].ToString(), Keys[first].ToString()), "x"));

        Assert.Contains("appears twice", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_Unix_socket_that_stands_twice_is_refused()
    {
        string text = Made().ToYaml();
        foreach (int port in new[] { 7000, 7001 })
        {
            text = Replaced(text, $"https://127.0.0.1:{port}", $"https://127.0.0.1:{port}\n    unix: /run/bft/w0.sock");
        }

        ClusterFileException error = Assert.Throws<ClusterFileException>(() => ClusterFile.Parse(text, "x"));

        Assert.Contains("the Unix socket '/run/bft/w0.sock' appears twice", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Sixty_four_witnesses_can_be_and_no_more()
    {
        string text = NewCluster.Create(
            "demo",
            new byte[Genesis.NonceLength],
            [.. Enumerable.Range(0, 64).Select(index => Witness(index, KeyOf(10 + index)))],
            [],
            ClusterLimits.Default).ToYaml();
        Assert.Equal(64, ClusterFile.Parse(text, "cluster.yaml").Witnesses.Count);

        string one = text[text.IndexOf("  - address", StringComparison.Ordinal)..];
        one = one[..one.IndexOf("  - address", 10, StringComparison.Ordinal)];

        Assert.Contains("at most 64 witnesses", Assert.Throws<ClusterFileException>(() => ClusterFile.Parse(Replaced(text, one, one + one), "cluster.yaml")).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Three_witnesses_are_too_few()
    {
        Assert.Throws<ArgumentException>(() => NewCluster.Create("demo", new byte[32], [.. Made().Witnesses.Take(3)], [], ClusterLimits.Default));
    }

    [Theory]
    [InlineData("")]
    [InlineData("[]")]
    [InlineData("just words")]
    [InlineData("a: [b")]
    [InlineData("\0\u0001")]
    [InlineData("a: {a: {a: {a: {a: {a: {a: {a: {a: 1}}}}}}}}")]
    public void What_is_no_cluster_file_is_an_error_and_nothing_else(string text)
    {
        Assert.Throws<ClusterFileException>(() => ClusterFile.Parse(text, "x"));
    }

    [Fact]
    public void The_best_fit_decides()
    {
        string yaml = Replaced(Made().ToYaml(), "topics:\n", "topics:\n  \"rates.*\":\n    publish: [bob]\n    read: [\"*\"]\n  rates.eur:\n    publish: [alice]\n");
        ClusterFile file = ClusterFile.Parse(yaml, "x");

        Assert.True(file.MayPublish(new Topic("rates.usd"), Keys[5]));
        Assert.False(file.MayPublish(new Topic("rates.usd"), Keys[4]));
        Assert.True(file.MayRead(new Topic("rates.usd"), Keys[4]));
        Assert.True(file.MayPublish(new Topic("rates.eur"), Keys[4]));
        Assert.False(file.MayRead(new Topic("rates.eur"), Keys[4]));
        Assert.False(file.MayPublish(new Topic("rates.usd"), Keys[6]));
        Assert.True(file.MayPublish(new Topic("news"), Keys[4]), "what the other patterns do not cover is left to *");
    }

    [Theory]
    [InlineData("rates*", "rates")]
    [InlineData("rates", "rates*")]
    public void A_whole_name_fits_better_than_the_same_beginning(string first, string second)
    {
        string yaml = Replaced(Made().ToYaml(), "topics:\n", $"topics:\n  {first}:\n    publish: [{(first == "rates" ? "bob" : "alice")}]\n  {second}:\n    publish: [{(second == "rates" ? "bob" : "alice")}]\n");

        Assert.Equal("rates", ClusterFile.Parse(yaml, "x").PolicyFor(new Topic("rates"))?.Pattern);
    }

    [Theory]
    [InlineData("rates.*", "ra*")]
    [InlineData("ra*", "rates.*")]
    public void A_longer_beginning_fits_better_than_a_shorter_one(string first, string second)
    {
        string yaml = Replaced(Made().ToYaml(), "topics:\n", $"topics:\n  \"{first}\":\n    publish: [bob]\n  \"{second}\":\n    publish: [bob]\n");

        Assert.Equal("rates.*", ClusterFile.Parse(yaml, "x").PolicyFor(new Topic("rates.eur"))?.Pattern);
    }

    [Fact]
    public void Both_pins_count_while_a_TLS_key_is_replaced()
    {
        WitnessEntry witness = Made().Witnesses[0] with { NextPin = Sha256.Hash("next"u8) };

        Assert.True(witness.Accepts(witness.Pin));
        Assert.True(witness.Accepts(Sha256.Hash("next"u8)));
        Assert.False(witness.Accepts(Sha256.Hash("other"u8)));
        Assert.False((witness with { NextPin = null }).Accepts(Sha256.Hash("next"u8)));
    }

    [Fact]
    public void A_topic_without_a_policy_belongs_to_nobody()
    {
        ClusterFile file = ClusterFile.Parse(Replaced(Made().ToYaml(), "\"*\":", "\"news\":"), "x");

        Assert.True(file.HasPolicyFor(new Topic("news")));
        Assert.False(file.HasPolicyFor(new Topic("news2")));
        Assert.False(file.MayPublish(new Topic("news2"), Keys[4]));
    }

    [Fact]
    public void A_missing_file_says_how_to_make_one()
    {
        ClusterFileException error = Assert.Throws<ClusterFileException>(() => ClusterFile.Load("/nonexistent/cluster.yaml"));

        Assert.Contains("bft init", error.Message, StringComparison.Ordinal);
    }

    internal static ClusterFile Made() => NewCluster.Create(
        "demo",
        new byte[Genesis.NonceLength],
        [.. Enumerable.Range(0, 4).Select(index => Witness(index, Keys[index]))],
        [new ClientEntry("alice", Keys[4]), new ClientEntry("bob", Keys[5])],
        ClusterLimits.Default);

    private static WitnessEntry Witness(int index, PublicKey key) => new(new WitnessIndex(index), new Uri($"https://127.0.0.1:{7000 + index}"), key, Sha256.Hash([(byte)index]));

    internal static string Replaced(string text, string old, string changed)
    {
        Assert.Contains(old, text, StringComparison.Ordinal);
        int at = text.IndexOf(old, StringComparison.Ordinal);
        return string.Concat(text.AsSpan(0, at), changed, text.AsSpan(at + old.Length));
    }

    private static PublicKey KeyOf(int number)
    {
        byte[] seed = new byte[Ed25519Signer.SeedLength];
        seed[0] = (byte)number;
        using Ed25519Signer signer = new(seed);
        return signer.PublicKey;
    }
}
