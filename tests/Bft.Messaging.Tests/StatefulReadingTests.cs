using System.Security.Cryptography;
using Bft.Client;

namespace Bft.Messaging.Tests;

/// <summary>Duplicates, tables and large messages.</summary>
public sealed class StatefulReadingTests : ClusterTest
{
    [Fact]
    public async Task Duplicates_are_dropped_across_a_restart_but_not_those_of_another_sender_or_payload()
    {
        (MessageBus alice, MessageBus bob) = (Cluster.CreateBus("alice"), Cluster.CreateBus("bob"));
        (SendOptions id, ReadOptions options) = (new() { MsgId = "7" }, new() { CursorName = "c", DuplicateWindow = 10 });
        await alice.PublishAsync("orders", Text("one"), id);
        await foreach (ReceivedMessage first in bob.ReadAsync("orders", options, Limit).Take(1))
        {
            await first.AckAsync();
        }

        await alice.PublishAsync("orders", Text("one"), id);
        await alice.PublishAsync("orders", Text("two"), id);
        await Cluster.CreateBus("carol").PublishAsync("orders", Text("one"), id);

        ReceivedMessage[] rest = await bob.ReadAsync("orders", options).Take(2).ToArrayAsync(Limit);
        Assert.Equal([("alice", "two", true), ("carol", "one", false)], rest.Select(message => (message.SenderName!, message.GetText(), message.IsIdReused)).Order());
    }

    [Fact]
    public async Task A_table_has_the_last_value_of_each_key_and_follows_changes()
    {
        MessageBus alice = Cluster.CreateBus("alice");
        await alice.PutAsync("rates", "a", Text("1"));
        await alice.PutAsync("rates", "b", Text("2"));
        await alice.PutAsync("rates", "a", Text("3"));
        await using LastValueTable table = await Cluster.CreateBus("bob").OpenTableAsync("rates", Limit);
        await alice.DeleteAsync("rates", "b");
        await alice.PutAsync("rates", "c", Text("4"));

        await table.WatchAsync().FirstAsync(row => row.GetText() == "4", Limit);

        Assert.Equal(("3", null, 2, true), (table.Get("a")?.GetText(), table.Get("b"), table.Entries.Count, table.IsComplete));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_quiet_key_outlives_retention_while_its_writer_runs()
    {
        await Cluster.CreateBus("alice").PutAsync("short", "quiet", Text("1"));
        await Task.Delay(TimeSpan.FromSeconds(8), Limit);

        await using LastValueTable table = await Cluster.CreateBus("bob").OpenTableAsync("short", Limit);
        while (!table.IsComplete)
        {
            await Task.Delay(50, Limit);
        }

        Assert.Equal("1", table.Get("quiet")?.GetText());
    }

    [Theory]
    [InlineData(0)]
    [InlineData((3 << 20) + 5)]
    public async Task A_large_message_arrives_whole_until_it_is_acknowledged(int length)
    {
        byte[] content = RandomNumberGenerator.GetBytes(length);
        (MessageBus alice, MessageBus bob) = (Cluster.CreateBus("alice"), Cluster.CreateBus("bob"));
        await alice.PublishLargeAsync("docs", new MemoryStream(content));
        await alice.PublishAsync("docs", Text("after"));
        ReadOptions options = new() { CursorName = "c" };

        foreach (bool acks in (bool[])[false, true])
        {
            await foreach (ReceivedMessage message in bob.ReadAsync("docs", options, Limit).Take(1))
            {
                Assert.Equal(SHA256.HashData(content), await HashAsync(message));
                await (acks ? message.AckAsync() : Task.CompletedTask);
            }
        }

        Assert.Equal("after", (await bob.ReadAsync("docs", options).FirstAsync(Limit)).GetText());
        Assert.DoesNotContain(
            new DirectoryInfo(Path.GetDirectoryName(Cluster.KeyFileOf("bob"))!).GetDirectories("spool").SelectMany(spool => spool.GetFiles("*", SearchOption.AllDirectories)),
            file => file.Length > 0);
    }

    [Fact]
    public async Task A_large_job_is_assembled_again_by_the_member_that_takes_over()
    {
        byte[] content = RandomNumberGenerator.GetBytes(2_500_000);
        await Cluster.CreateBus("alice").PublishLargeAsync("jobs", new MemoryStream(content));

        foreach (string member in (string[])["bob", "carol"])
        {
            await using Consumer consumer = await Cluster.CreateBus(member).OpenConsumerAsync("jobs", new ConsumeOptions { Group = "workers" });
            Assert.Equal(SHA256.HashData(content), await HashAsync((await consumer.FetchAsync(1, Limit))[0]));
        }
    }

    [Fact]
    public async Task Missing_parts_and_a_full_spool_are_errors_of_that_message()
    {
        await using (Publisher publisher = await Cluster.Connect("alice").OpenPublisherAsync("docs"))
        {
            await publisher.PublishAsync(new Envelope { Transfer = "t" }.Wrap(new(new Manifest(5, 5, new byte[32]).Encode())));
        }

        MessageBus alice = Cluster.CreateBus("alice");
        await alice.PublishLargeAsync("docs", new MemoryStream(new byte[3 << 20]));
        await alice.PublishLargeAsync("docs", new MemoryStream(new byte[100]));

        ReceivedMessage[] read = await Cluster.CreateBus("bob", new BusOptions { SpoolBytesPerSenderMax = 2 << 20 }).ReadAsync("docs").Take(3).ToArrayAsync(Limit);
        Assert.Equal([MessageErrorKind.IncompleteParts, MessageErrorKind.IncompleteParts, null], read.Select(message => message.Error?.Kind));
    }

    [Fact]
    public async Task A_cursor_with_a_larger_spool_gets_the_message_whose_parts_it_had_no_room_for()
    {
        byte[] content = RandomNumberGenerator.GetBytes(3 << 20);
        await Cluster.CreateBus("alice").PublishLargeAsync("docs", new MemoryStream(content));
        BftClient bob = Cluster.Connect("bob");
        ReadOptions saved = new() { CursorName = "c" };
        await using MessageBus small = bob.CreateBus(new BusOptions { SpoolBytesPerSenderMax = 2 << 20 });
        await using MessageBus large = bob.CreateBus();

        ReceivedMessage stopped = await small.ReadAsync("docs", saved).FirstAsync(Limit);
        await using IAsyncEnumerator<ReceivedMessage> again = large.ReadAsync("docs", saved).GetAsyncEnumerator(Limit);

        Assert.Contains($"--spool-bytes {content.Length}", stopped.Error!.Description, StringComparison.Ordinal);
        Assert.True(await again.MoveNextAsync());
        Assert.Equal(SHA256.HashData(content), await HashAsync(again.Current));
    }

    private static async Task<byte[]> HashAsync(ReceivedMessage message)
    {
        await using Stream content = message.OpenRead();
        return await SHA256.HashDataAsync(content);
    }
}
