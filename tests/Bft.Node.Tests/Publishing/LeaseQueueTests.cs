using Bft.Wire.Frames;

namespace Bft.Node.Tests.Publishing;

public sealed class LeaseQueueTests
{
    private readonly LeaseQueue _queue = new(firstTerm: 100);

    [Fact]
    public void D10_the_lowest_ticket_wins_and_a_lease_that_comes_back_has_another_term()
    {
        Assert.Equal(101UL, _queue.Take(LeaseStep.Request, 2, 0));
        Assert.Equal(102UL, _queue.Take(LeaseStep.Request, 1, 0));
        Assert.Null(_queue.Take(LeaseStep.Renew, 2, 0));

        _queue.Take(LeaseStep.Release, 1, 0);

        Assert.Equal(103UL, _queue.Take(LeaseStep.Renew, 2, 0));
    }

    [Fact]
    public void D10_a_renewed_lease_gives_way_only_when_it_expires()
    {
        Assert.Equal(_queue.Take(LeaseStep.Request, 2, 0), _queue.Take(LeaseStep.Renew, 2, 1));

        Assert.Null(_queue.Take(LeaseStep.Request, 1, LeaseQueue.LifetimeMs));
        Assert.NotNull(_queue.Take(LeaseStep.Request, 1, LeaseQueue.LifetimeMs + 1));
    }

    [Fact]
    public void D10_a_question_that_its_release_has_overtaken_holds_up_nobody()
    {
        _queue.Take(LeaseStep.Release, 1, 0);

        Assert.Null(_queue.Take(LeaseStep.Renew, 1, 0));
        Assert.NotNull(_queue.Take(LeaseStep.Request, 2, 0));
    }

    [Fact]
    public void D10_a_ticket_beyond_the_bound_waits_for_room()
    {
        for (ulong ticket = 1; ticket <= LeaseQueue.TicketsMax; ticket++)
        {
            _queue.Take(LeaseStep.Request, ticket, 0);
        }

        Assert.Null(_queue.Take(LeaseStep.Request, 0, 0));
        Assert.NotNull(_queue.Take(LeaseStep.Request, 0, LeaseQueue.LifetimeMs));
    }
}
