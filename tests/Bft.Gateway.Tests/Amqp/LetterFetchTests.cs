using Bft.Gateway.Amqp;

namespace Bft.Gateway.Tests.Amqp;

/// <summary>A queue's count waits only for the dead letters that may reach it, and only briefly.</summary>
public sealed class LetterFetchTests
{
    // No content fits this cache, so each dead letter waits for a fetch.
    private readonly SimulatedHost _simulated = new(new(1), new Limits { CachedBytes = 1024 });

    private VirtualHost Host => _simulated.Host;

    [Fact]
    public void Only_the_queues_on_the_way_of_a_letter_wait_for_it()
    {
        MessageQueue dead = _simulated.Declare("dead"), between = DeclareExpiring("between", "", "dead");
        MessageQueue source = DeclareExpiring("source", "unbound", "any"), other = _simulated.Declare("other");
        Host.Topology.Add(
            new Exchange(Host.Saved.NextNumber(), "unbound", new(ExchangeType.Direct, true, false, false, "amq.fanout")));
        Host.Topology.Add(
            new Binding(Host.Saved.NextNumber(), Host.Topology.FindExchange("amq.fanout")!, between, "", default));
        _simulated.Fill(source.Name, 1);

        Func<bool>[] watches = [.. new[] { between, dead, source, other, null }.Select(Host.LetterFetches.WatchFor)];

        Assert.Equal([false, false, true, true, true], watches.Select(isOver => isOver()));
        _simulated.Fetch();
        Host.Pump();
        Assert.Equal([true, false], watches[..2].Select(isOver => isOver())); // The queue between must fetch it again.
        _simulated.Settle();
        Assert.Equal((1, true), (dead.Store.Ready, watches.All(isOver => isOver())));
    }

    [Fact]
    public void A_slow_fetch_ends_the_wait_for_itself_and_a_later_fetch_does_not_extend_it()
    {
        MessageQueue dead = _simulated.Declare("dead");
        _simulated.Fill(DeclareExpiring("slow", "", "dead").Name, 1);
        Func<bool> first = Host.LetterFetches.WatchFor(dead);

        _simulated.Now += LetterFetches.WaitMs;
        _simulated.Fill(DeclareExpiring("later", "", "dead").Name, 1);

        Assert.Equal((true, false), (first(), Host.LetterFetches.WatchFor(dead)()));
    }

    private MessageQueue DeclareExpiring(string name, string exchange, string key) => _simulated.Declare(
        name,
        ("x-message-ttl", FieldValue.Of(0)),
        ("x-dead-letter-exchange", FieldValue.Of(exchange)),
        ("x-dead-letter-routing-key", FieldValue.Of(key)));
}
