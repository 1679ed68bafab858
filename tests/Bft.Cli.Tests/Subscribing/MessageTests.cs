using System.Text.Json;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Subscribing;

/// <summary>Subjects, keys, headers and ids on the command line.</summary>
[Collection(RunningClusterCollection.Name)]
public sealed class MessageTests(RunningCluster running)
{
    private readonly TestCluster _cluster = running.Cluster;

    [Fact]
    public async Task What_publish_sets_is_shown_by_subscribe_which_filters_and_resumes_by_subject()
    {
        string[] read = ["subscribe", "quotes", "--subject", "fx/+/usd", "-s", "gold/#", "--cursor", "q", "--count", "1", "--json", "--timeout", "60"];
        await _cluster.RunAsync(
            "publish", "quotes", "-m", "1.08", "--subject", "fx/eur/usd", "--key", "EURUSD", "--id", "q-17", "--header", "source=a=b", "-H", "source: ecb");
        await _cluster.RunAsync("one\ntwo\n"u8.ToArray(), "publish", "quotes", "--lines", "-", "--subject", "fx/eur/gbp");
        await _cluster.RunAsync("publish", "quotes", "-m", "2400", "--subject", "gold");

        JsonElement first = (await _cluster.RunAsync(read)).Events[0];
        JsonElement second = (await _cluster.RunAsync(read)).Events[0];

        Assert.Equal(
            ["1.08", "fx/eur/usd", "EURUSD", "RVVSVVNE", "q-17"],
            ((string[])["payload", "subject", "key", "keyBase64", "id"]).Select(name => first.GetProperty(name).GetString()));
        Assert.Equal("""[{"name":"source","value":"a=b"},{"name":"source","value":"ecb"}]""", first.GetProperty("headers").GetRawText());
        Assert.Equal(("2400", false), (second.GetProperty("payload").GetString(), second.GetProperty("redelivery").GetBoolean()));
    }

    [Theory]
    [InlineData("NAME=VALUE", "publish", "t", "-m", "x", "--header", "lonely")]
    [InlineData("reserved", "publish", "t", "-m", "x", "--header", "bft-type=request")]
    [InlineData("--id must be", "publish", "t", "-m", "x", "--id", "")]
    [InlineData("--lines", "publish", "t", "--lines", "-", "--id", "1")]
    [InlineData("whole level", "subscribe", "t", "--subject", "fx.#")]
    public async Task A_bad_option_is_a_usage_error(string expected, params string[] arguments)
    {
        BftResult result = await _cluster.RunAsync(arguments);

        Assert.Equal(1, result.ExitCode);
        Assert.Contains(expected, result.Error, StringComparison.Ordinal);
    }
}
