using Bft.Gateway.Amqp;

namespace Bft.Gateway.Tests.Amqp;

/// <summary>A durable queue's last dead letters reach their next queue, even if it is deleted and the gateway restarts.</summary>
public sealed class DeletedQueueTests
{
    private const int Rejected = 300;
    private const int Expired = 20;

    // No content fits this cache, so each dead letter waits for a fetch.
    private readonly SimulatedHost _simulated = new(new(1), new Limits { CachedBytes = 1024 }) { Dropped = [] };

    private VirtualHost Host => _simulated.Host;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_letters_keep_their_causes_over_restarts_beside_a_new_queue_of_that_name(bool isClean)
    {
        DeleteWithWaitingLetters();
        _simulated.Declare("work");

        Restart(isClean);
        _simulated.Fetch();
        Host.Pump();
        Assert.NotEmpty(Host.Topology.DeletedQueues);
        Restart(isClean);
        _simulated.Settle();

        QueuedMessage[] letters = [.. Host.Topology.FindQueue("dead")!.Store.Waiting];
        Assert.Equal(
            [new(DeathCause.Rejected, Rejected), new(DeathCause.Expired, Expired)],
            letters.CountBy(letter => Assert.Single(letter.Deaths!.Deaths).Cause).OrderBy(pair => pair.Key));
        Assert.All(letters, letter => Assert.Equal(!isClean, letter.IsRedelivered));
        Assert.Equal((0, 0), (Host.Topology.FindQueue("work")!.Store.Ready, _simulated.Dropped!.Count));
        AssertNothingRemains();
    }

    [Fact]
    public void A_queue_whose_letters_have_all_become_unreadable_ends_at_the_next_start()
    {
        DeleteWithWaitingLetters();
        MessageQueue hidden = Assert.Single(Host.Topology.DeletedQueues);
        hidden.DeadLetters.Store.Waiting.ToList().ForEach(letter => hidden.OnFetched(letter, content: null));

        Restart(isClean: false);
        _simulated.Settle();

        Assert.Equal(Rejected + Expired, Assert.Single(_simulated.Dropped!).Value);
        AssertNothingRemains();
    }

    /// <summary>Release 0.3.0 saved them as the messages of a queue, with their causes as priorities.</summary>
    [Fact]
    public void The_letters_of_a_queue_that_an_older_release_has_deleted_keep_their_causes()
    {
        _simulated.Declare("dead");
        MessageQueue work = _simulated.Declare(
            "work", ("x-dead-letter-exchange", FieldValue.Of("")), ("x-dead-letter-routing-key", FieldValue.Of("dead")));
        _simulated.Fill(work.Name, 1);
        QueuedMessage message = work.Store.Peek()!;
        work.Store.Add(new(message.Stream, message.Sequence, message.Index), priority: (int)DeathCause.TooLong);
        Host.Saved.Declare(SavedKind.Queue, work.Number, null);
        Host.Saved.Declare(SavedKind.DeletedQueue, work.Number, writer => SavedTopology.Write(writer, work));

        Restart(isClean: true);
        _simulated.Settle();

        Assert.Equal(
            [DeathCause.TooLong, DeathCause.Rejected],
            Host.Topology.FindQueue("dead")!.Store.Waiting.Select(letter => letter.Deaths!.Deaths[0].Cause));
        AssertNothingRemains();
    }

    private void DeleteWithWaitingLetters()
    {
        _simulated.Declare("dead");
        MessageQueue work = _simulated.Declare(
            "work", ("x-dead-letter-exchange", FieldValue.Of("")), ("x-dead-letter-routing-key", FieldValue.Of("dead")),
            ("x-message-ttl", FieldValue.Of(1000)));
        _simulated.Fill(work.Name, Rejected + Expired);
        foreach (QueuedMessage message in work.Store.Waiting.Take(Rejected).ToList())
        {
            work.OnDelivered(message, needsAck: true);
            work.Settle(message, Settlement.Reject);
        }

        _simulated.Now += 1000;
        Host.Pump();
        Host.Topology.Delete(work);
        Assert.Equal(Rejected + Expired, Host.WaitingLetters);
    }

    private void Restart(bool isClean)
    {
        if (isClean)
        {
            Host.OnStopped();
        }

        _simulated.Commit();
        _simulated.Start();
    }

    private void AssertNothingRemains()
    {
        Host.Topology.AllQueues.ToList().ForEach(Host.Topology.Delete);
        _simulated.Commit();
        Assert.Equal((0, 0, 0), (Host.Budget.DeclaredBytes, Host.Budget.SavedDeclaredBytes, Host.Budget.IndexBytes));
        Assert.Equal([SavedKind.Host, SavedKind.Stream], Host.Saved.Load().Select(kind => kind.Key).Order());
    }
}
