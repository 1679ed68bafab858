using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Tests.Witnessing;

public sealed class PurgeExchangeTests
{
    [Fact]
    public void X3_a_low_counter_of_a_liar_does_not_erase_the_claim_of_a_correct_peer()
    {
        using TestCluster cluster = new();
        (PurgedTopics purged, Topic topic) = (new(), new("orders"));
        PurgeExchange exchange = new(purged);
        foreach ((int peer, ulong counter) in new (int, ulong)[] { (1, 1000), (3, 1), (3, 2), (2, 1000) })
        {
            exchange.OnReport(new WitnessIndex(peer), new PurgeMark(topic, counter), [cluster.Committee]);
            foreach (PurgeMark believed in exchange.OnTick(new WitnessEffects()))
            {
                purged.Raise(believed);
                exchange.OnPurged(believed);
            }
        }

        Assert.Equal((1000UL, false), (purged.CounterOf(topic), exchange.HasReports));
    }
}
