using Bft.Client;

namespace Bft.Messaging.Tests;

public sealed class SlowDirectoryTests : DirectoryTest
{
    [Fact]
    public async Task A_responder_that_reads_the_directory_late_still_answers_a_new_client()
    {
        using ManualResetEventSlim mayRead = new(initialState: true);
        TaskCompletionSource stuck = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using BftClient client = BftClient.Connect(
            BftClientOptions.FromFiles(Cluster.ClusterFilePath, KeyOf("ben")) with { OnNotice = HoldUp });
        await using MessageBus ben = client.CreateBus();
        await client.Directory.RefreshAsync(Limit);
        Task answering = AnswerAsync(ben);
        mayRead.Reset();
        await ChangeAsync(edit => edit.AddClient(NewKey("dan")));
        await stuck.Task.WaitAsync(Limit);

        await ChangeAsync(edit => edit.AddClient(NewKey("cat")));
        Task<ReceivedMessage> asking = Start("cat").RequestAsync("ben", Text("ping"), Minute, null, Limit);
        await Task.Delay(TimeSpan.FromSeconds(7), Limit); // A subscription waits 5 s for a name.
        mayRead.Set();

        Assert.Equal("pong", (await asking).GetText());
        await answering;

        void HoldUp(ClientNotice notice)
        {
            if (notice is DirectoryChanged && !mayRead.IsSet && stuck.TrySetResult())
            {
                mayRead.Wait(Limit);
            }
        }
    }

    private async Task AnswerAsync(MessageBus bus)
    {
        await using IAsyncEnumerator<ReceivedMessage> requests = bus.ServeAsync(null, null, Limit).GetAsyncEnumerator(Limit);
        await requests.MoveNextAsync();
        await requests.Current.ReplyAsync(Text("pong"), Limit);
    }
}
