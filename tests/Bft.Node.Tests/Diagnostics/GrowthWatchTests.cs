using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;
using Microsoft.Extensions.Logging;

namespace Bft.Node.Tests.Diagnostics;

public sealed class GrowthWatchTests
{
    [Fact]
    public void A_share_is_logged_once_for_each_tenth_from_a_half_on_until_it_is_relieved()
    {
        using StringWriter lines = new();
        ShareUse use = new("orders", "acme", "", null, 0, 100);
        GrowthWatch watch = new(() => [], new NodeLog(lines, null, default, LogLevel.Information)) { Shares = () => [use] };

        foreach (long used in (long[])[49, 50, 45, 55, 100, 99, 120, 10, 51])
        {
            use = use with { UsedBytes = used };
            for (int tick = 0; tick < 250; tick++)
            {
                watch.OnTick();
            }
        }

        Assert.Equal(["50", "100", "51"], lines.ToString().TrimEnd().Split('\n').Select(line => line.Split(" %")[0].Split(' ')[^1]));
        Assert.Empty(watch.Warning);
    }

    [Fact]
    public void A_key_that_has_used_half_of_its_streams_is_named_once_in_the_log_and_not_in_the_status()
    {
        using TestCluster cluster = new();
        using StringWriter lines = new();
        NodeLimits limits = NodeLimits.Default with { StreamsPerPublisherMax = 4 };
        WitnessRole witness = new(cluster.Committee, default, cluster.SignerOf(default(WitnessIndex)), limits);
        WitnessEffects effects = new();
        witness.Start(new Run(1), effects);
        GrowthWatch watch = new(witness.UsedLimits, new NodeLog(lines, null, default, LogLevel.Information));
        witness.OnBatch(cluster.Stream(publisher: 1).Append(), effects);
        witness.OnBatch(cluster.Stream().Append(), effects);
        watch.OnTick();
        Assert.Equal([1, 2, 0], watch.Uses.Select(use => use.Used));
        Assert.Empty(watch.Warning + lines);

        witness.OnBatch(cluster.Stream(topic: "other").Append(), effects);
        for (int tick = 0; tick < 1000; tick++)
        {
            watch.OnTick();
        }

        string key = cluster.Stream().Header.Publisher.ToString();
        string line = Assert.Single(lines.ToString().TrimEnd().Split('\n'));
        Assert.Contains($"{key} has 2 of the 4 streams", line, StringComparison.Ordinal);
        Assert.Contains("2 of the 4 streams", watch.Warning, StringComparison.Ordinal);
        Assert.DoesNotContain(key, watch.Warning, StringComparison.Ordinal);
    }
}
