using Bft.Client;

namespace Bft.Messaging.Tests;

public sealed class HeldDuplicateTests : ClusterTest
{
    [Theory]
    [InlineData(false, 2)]
    [InlineData(true, 0)]
    public async Task A_cursor_passes_a_duplicate_in_another_stream_only_when_the_first_copy_is_acknowledged(bool isAcked, int left)
    {
        for (int stream = 0; stream < 2; stream++)
        {
            PublisherOptions restarted = new() { KeepJournal = false, ReuseStreams = false };
            await using Publisher publisher = await Cluster.Connect("alice").OpenPublisherAsync("orders", restarted, Limit);
            await publisher.PublishAsync(new Envelope { Id = "7" }.Wrap(Text("order")), Limit);
        }

        TaskCompletionSource dropped = new(TaskCreationOptions.RunContinuationsAsynchronously);
        MessageBus bob = Cluster.CreateBus("bob", new BusOptions { OnNotice = _ => dropped.TrySetResult() });
        await using (IAsyncEnumerator<ReceivedMessage> reading =
            bob.ReadAsync("orders", new() { CursorName = "c", DuplicateWindow = 10 }, Limit).GetAsyncEnumerator(Limit))
        {
            await reading.MoveNextAsync();
            ReceivedMessage first = reading.Current;
            Task<bool> next = reading.MoveNextAsync().AsTask();
            await dropped.Task.WaitAsync(Limit);
            await Cluster.CreateBus("carol").PublishAsync("orders", Text("last"), cancellationToken: Limit);
            await next;
            await reading.Current.AckAsync(Limit);
            await (isAcked ? first.AckAsync(Limit) : Task.CompletedTask);
        }

        Assert.Equal(left, await bob.ReadAsync("orders", new() { CursorName = "c", UntilEnd = true }, Limit).CountAsync(Limit));
    }
}
