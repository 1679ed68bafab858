using Bft.Client.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Client.Tests.Connections;

[Collection(SharedClusterTests.Name)]
public sealed class QuestionTests(SharedCluster shared)
{
    [Fact]
    public async Task A_question_avoids_the_connection_on_which_batches_arrive()
    {
        Topic topic = Clients.NewTopic();
        await using BftClient writer = shared.Cluster.Connect();
        await using Publisher publisher = await writer.OpenPublisherAsync(topic);
        await publisher.PublishAsync(new Message(new byte[10]), Clients.Deadline);

        // With a timeout of its own, the reader shares no connection with other clients.
        await using BftClient reader = BftClient.Connect(writer.Options with { ConnectTimeout = TimeSpan.FromSeconds(59) });
        Assert.All(await reader.GetStatusAsync(Clients.Deadline), health => Assert.Null(health.Problem));
        Assert.Equal(0, BytesBesideBatches());

        await using Subscription subscription = await reader.SubscribeAsync(topic);
        await subscription.ReadAsync(1);
        Assert.All(await reader.GetStatusAsync(Clients.Deadline), health => Assert.Null(health.Problem));
        Assert.NotEqual(0, BytesBesideBatches());

        long BytesBesideBatches() => reader.Committees.Current.Connections.Sum(connection => connection.Publishing.Traffic.Total);
    }

    /// <summary>A caller gives up the other questions once it has enough answers, and a change of committee may end them just then.</summary>
    [Fact]
    public async Task A_session_that_ends_after_its_caller_has_given_up_is_a_cancellation()
    {
        await using BftClient client = shared.Cluster.Connect();
        using CancellationTokenSource caller = new();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => Question.AskAsync(client.Committees.Current.Connections[0], EndAsync, caller.Token));

        async Task<string?> EndAsync(Route route, CancellationToken cancellationToken)
        {
            await caller.CancelAsync();
            throw new SessionEndedException("The witness has left the committee.");
        }
    }
}
