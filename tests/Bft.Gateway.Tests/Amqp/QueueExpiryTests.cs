using Bft.Gateway.Amqp;

namespace Bft.Gateway.Tests.Amqp;

/// <summary>x-expires waits for what clients have sent in time, but it still ends a queue in a busy or full gateway.</summary>
public sealed class QueueExpiryTests
{
    private readonly SimulatedHost _simulated = new(new(1), new Limits { IndexBytes = 1000 }) { Dropped = [] };

    private VirtualHost Host => _simulated.Host;

    [Theory]
    [InlineData(70, 1050, 1150)]
    [InlineData(3000, 3000, 3500)]
    public void A_queue_ends_beside_endless_requests_once_those_from_before_its_end_are_finished(int requestMs, int min, int max)
    {
        (MessageQueue queue, long start) = (Declare("q"), _simulated.Now);
        PendingRequests.Request request = Host.Pending.Begin(start);

        for (int ms = 10; ms < 20_000 && !queue.IsDeleted; ms += 10)
        {
            _simulated.Now = start + ms;
            if (ms % requestMs == 0)
            {
                Host.Pending.End(request);
                request = Host.Pending.Begin(_simulated.Now);
            }

            _simulated.Settle();
        }

        Assert.InRange(_simulated.Now - start, min, max);
    }

    [Fact]
    public void A_queue_that_fills_the_index_does_not_wait_for_the_messages_that_need_its_room()
    {
        (MessageQueue empty, MessageQueue full) = (Declare("empty"), Declare("full"));
        _simulated.Fill(full.Name, 100);
        Host.Pending.Begin(_simulated.Now);

        _simulated.Now += 1000;
        _simulated.Settle();

        Assert.Equal((false, true, 100), (empty.IsDeleted, full.IsDeleted, Assert.Single(_simulated.Dropped!).Value));
    }

    private MessageQueue Declare(string name) => _simulated.Declare(name, ("x-expires", FieldValue.Of(1000)));
}
