using Bft.Client;

namespace Bft.Messaging.Tests;

/// <summary>A message arrives while its reader is held up in reading the change that names the sender.</summary>
[Trait("Category", "Long")]
public sealed class SlowDirectoryTests : DirectoryTest
{
    private readonly TaskCompletionSource _stuck = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile TaskCompletionSource? _mayRead;

    [Fact]
    public async Task A_responder_that_reads_the_directory_late_still_answers_a_new_client()
    {
        await using BftClient client = await ConnectSlowAsync("ben");
        await using MessageBus ben = client.CreateBus();
        Task answering = AnswerAsync(ben, topic: null);
        await HoldUpAsync();

        await ChangeAsync(edit => edit.AddClient(NewKey("cat")));
        Task<ReceivedMessage> asking = Start("cat").RequestAsync("ben", Text("ping"), Minute, null, Limit);
        await ReleaseLateAsync();

        Assert.Equal("pong", (await asking).GetText());
        await answering;
    }

    [Fact]
    public async Task A_requester_that_reads_the_directory_late_still_takes_a_rotated_responders_answer()
    {
        await using BftClient client = await ConnectSlowAsync("ann");
        await using MessageBus ann = client.CreateBus();
        Task<ReceivedMessage> asking = ann.RequestAsync(new Service(Jobs, "ben"), Text("ping"), Minute, null, Limit);
        await ann.ReadAsync(Jobs, null, Limit).FirstAsync(Limit);
        await HoldUpAsync();

        await RotateAsync("ben");
        await AnswerAsync(Start("ben"), Jobs);
        await ReleaseLateAsync();

        Assert.Equal("pong", (await asking).GetText());
    }

    [Fact]
    public async Task A_table_that_reads_the_directory_late_still_replaces_a_rotated_writers_value()
    {
        MessageBus ben = Start("ben");
        await ben.PutAsync(Jobs, "key", Text("old"), Limit);
        await StopAsync(ben);
        await using BftClient client = await ConnectSlowAsync("ann");
        await using MessageBus ann = client.CreateBus();
        await using LastValueTable table = await ann.OpenTableAsync(Jobs, Limit);
        await HoldUpAsync();

        await RotateAsync("ben");
        await Start("ben").PutAsync(Jobs, "key", Text("new"), Limit);
        await ReleaseLateAsync();

        await UntilAsync(() => table.Entries.Any(entry => entry.GetText() == "new"));
        Assert.Single(table.Entries);
    }

    private async Task<BftClient> ConnectSlowAsync(string name)
    {
        BftClient client = BftClient.Connect(
            BftClientOptions.FromFiles(Cluster.ClusterFilePath, KeyOf(name)) with { OnNotice = OnNotice });
        await client.Directory.RefreshAsync(Limit);
        return client;
    }

    private void OnNotice(ClientNotice notice)
    {
        if (notice is DirectoryChanged && _mayRead is { } mayRead && _stuck.TrySetResult())
        {
            mayRead.Task.Wait(Limit);
        }
    }

    private async Task HoldUpAsync()
    {
        _mayRead = new TaskCompletionSource();
        await ChangeAsync(edit => edit.AddClient(NewKey("dan")));
        await _stuck.Task.WaitAsync(Limit);
    }

    private async Task ReleaseLateAsync()
    {
        await Task.Delay(TimeSpan.FromSeconds(7), Limit); // A subscription waits 5 s for a name.
        _mayRead!.SetResult();
    }

    private async Task AnswerAsync(MessageBus bus, string? topic)
    {
        await using IAsyncEnumerator<ReceivedMessage> requests = bus.ServeAsync(topic, null, Limit).GetAsyncEnumerator(Limit);
        await requests.MoveNextAsync();
        await requests.Current.ReplyAsync(Text("pong"), Limit);
    }
}
