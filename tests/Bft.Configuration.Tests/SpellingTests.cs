using System.Text.RegularExpressions;
using static Bft.Configuration.Tests.ClusterFileTests;

namespace Bft.Configuration.Tests;

/// <summary>Other spellings of a cluster.yaml give the same settings and the same cluster id.</summary>
public sealed class SpellingTests
{
    private static readonly string Example = File.ReadAllText(Path.Combine(AppContext.BaseDirectory, "cluster.yaml"));

    [Theory]
    [InlineData(@"batchBytesMax: [^#\n]+", "batchBytesMax: 4MiB ")]
    [InlineData(@"messageBytesMax: [^#\n]+", "messageBytesMax: 2 MiB ")]
    [InlineData(@"tableBytesMax: [^#\n]+", "tableBytesMax: 256Ki ")]
    [InlineData(@"windowBytes: [^#\n]+", "windowBytes: 33_554_432 ")]
    [InlineData(@"messageCountMax: [^#\n]+", "messageCountMax: 65,536 ")]
    [InlineData(@"unreadBytesMax: [^#\n]+", "unreadBytesMax: 196608 KiB ")]
    [InlineData(@"retainBytes: [^#\n]+", "retainBytes: 10 gb ")]
    [InlineData(@"(?<=  )bytesPerSecond: 20MB", "bytesPerSecond: 20_000 kB/s")]
    [InlineData("retainAge: 30d", "retainAge: 30 days")]
    [InlineData("retainHistoryAge: 365d", "retainHistoryAge: 1 year")]
    [InlineData("retainAge:", "retain_age:")]
    [InlineData("by: bytes", "by: Bytes")]
    [InlineData("https://", "")]
    [InlineData("https://", "HTTPS://")]
    [InlineData("key: \"", "key: \"0x")]
    public void A_value_may_be_written_in_another_way(string pattern, string written) =>
        AssertSameAsExample(Regex.Replace(Example, pattern, written));

    [Fact]
    public void Hexadecimal_values_may_have_colons_and_capitals() => AssertSameAsExample(
        Regex.Replace(Example, "[0-9a-f]{64}", hex => BitConverter.ToString(Convert.FromHexString(hex.Value)).Replace('-', ':')));

    [Fact]
    public void Keys_may_have_another_letter_case() =>
        AssertSameAsExample(Regex.Replace(Example, @"(?m)^[ -]*\w+:", key => key.Value.ToUpperInvariant()));

    [Theory]
    [InlineData("localhost:7000", "https://localhost:7000/")]
    [InlineData("10.0.0.1:7000", "https://10.0.0.1:7000/")]
    [InlineData("[::1]:7000", "https://[::1]:7000/")]
    [InlineData("https://w0.example", "https://w0.example/")]
    [InlineData("w0.example", null)]
    [InlineData("7000", null)]
    [InlineData(":7000", null)]
    [InlineData("::1:7000", null)]
    [InlineData("w0.example:70000", null)]
    [InlineData("http://w0.example:7000", null)]
    public void An_address_needs_a_scheme_or_a_port(string text, string? address) =>
        Assert.Equal(address, WitnessAddress.Parse(text)?.ToString());

    [Fact]
    public void Topics_and_clients_that_differ_in_letter_case_stay_distinct()
    {
        string text = Made().ToYaml().Replace("\"bob\"", "\"Alice\"", StringComparison.Ordinal)
            + "  news:\n    read: [alice]\n  News:\n    read: [Alice]\n";

        ClusterFile file = ClusterFile.Parse(text, "x");

        Assert.Equal([file.Clients[0].Key], file.PolicyFor(new("news"))!.Readers);
        Assert.Equal([file.Clients[1].Key], file.PolicyFor(new("News"))!.Readers);
        Assert.Empty(file.Warnings);
    }

    [Theory]
    [InlineData("    read: [", "    Read: []\n    read: [", "'read' appears twice")]
    [InlineData("read: [\"alice\"", "read: [\"ALICE\"", "Did you mean 'alice'?")]
    [InlineData("read: [\"alice\"", "read: [“alice”", "straight quotes")]
    [InlineData("\"*\":", "“orders.*”:", "straight quotes")]
    [InlineData("\"*\":", "\"*\":\n    retainBytes: 1,5GB", "write 1500 or 1.5")]
    [InlineData("\"*\":", "\"*\":\n    retainBytes: -1", "remove the line")]
    [InlineData("pin: \"", "pin: “", "straight quotes")]
    [InlineData("# A Bft", "```yaml\n# A Bft", "Markdown code fence")]
    [InlineData("batchBytesMax: 4194304", "batchBytesMax: 10GB", "from 64 KiB to 16 MiB")]
    [InlineData("https://127.0.0.1:7001", "127.0.0.1:7000", "appears twice")]
    [InlineData("limits:", "\"\\e[2J\\n\\u202e\": 1\nlimits:", @"unknown key '\x1b[2J\x0a\u202e'")]
    [InlineData("https://127.0.0.1:7001", "bft-ed25519-seed-v1 00", "contains a private key")]
    public void What_cannot_be_read_as_meant_is_explained(string old, string changed, string problem)
    {
        ClusterFileException error = Assert.Throws<ClusterFileException>(
            () => ClusterFile.Parse(Replaced(Made().ToYaml(), old, changed), "x"));

        Assert.Contains(problem, error.Message, StringComparison.Ordinal);
    }

    private static void AssertSameAsExample(string text)
    {
        Assert.NotEqual(Example, text);

        // The written form has every setting and the cluster id.
        Assert.Equal(ClusterFile.Parse(Example, "x").ToYaml(), ClusterFile.Parse(text, "x").ToYaml());
    }
}
