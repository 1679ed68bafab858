using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging.Tests;

/// <summary>R12, with witnesses that keep only a topic's newest batch.</summary>
public sealed class GapTests : ClusterTest
{
    private static readonly Topic Cut = new("cut");
    private static readonly ReadOptions Ledger = new() { CursorName = "ledger", UntilEnd = true };
    private int _batches;

    protected override TestClusterOptions Options => new() { Topics = ["cut: {publish: ['*'], read: ['*'], retainBytes: 1}"] };

    private MessageBus Alice => field ??= Cluster.CreateBus("alice");

    private MessageBus Bob => field ??= Cluster.CreateBus("bob");

    [Fact]
    [Trait("Category", "CI")]
    public async Task R12_a_gap_stops_a_cursor_until_it_is_accepted_and_the_next_one_stops_it_again()
    {
        await PublishAsync(Alice, "read");
        Assert.Equal(["read"], await ReadAsync(Ledger));
        Cursor own = Bob.Client.Cursors.Read(Cut, "ledger")!;
        await PublishAsync(Alice, "deleted", "kept");

        CursorGapException stopped = await Assert.ThrowsAsync<CursorGapException>(() => ReadAsync(Ledger));
        await Assert.ThrowsAsync<CursorGapException>(() => ReadAsync(Ledger));
        await using Subscription fromOwn = await Bob.Client.SubscribeAsync(Cut, new() { StartAt = own }, Limit);
        await Assert.ThrowsAsync<CursorGapException>(async () => await fromOwn.FirstAsync(Limit));
        Assert.Contains("`bft cursors accept-gaps cut ledger`", stopped.Message, StringComparison.Ordinal);
        Assert.Equal([stopped.Gap], await Bob.Client.Cursors.AcceptGapsAsync(Cut, "ledger", null, Limit));
        Assert.Equal(["kept"], await ReadAsync(Ledger));

        await PublishAsync(Alice, "deleted too", "newest");
        await Assert.ThrowsAsync<CursorGapException>(() => ReadAsync(Ledger));
        Assert.Equal(["newest"], await ReadAsync(Ledger with { AllowGaps = true }));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task R12_what_was_gone_when_a_cursor_began_is_no_gap_but_a_later_stream_is()
    {
        // Retention cannot tell which of two streams is older within one step of a witness's clock.
        await PublishAsync(Cluster.CreateBus("carol"), "gone with its stream");
        await Task.Delay(TimeSpan.FromMilliseconds(2 * Node.WitnessJournal.ClockStep), Limit);
        await PublishAsync(Alice, "gone", "first");
        await (await Bob.Client.SubscribeAsync(Cut, new() { CursorName = "ledger" }, Limit)).DisposeAsync();
        Assert.Equal(["first"], await ReadAsync(Ledger));
        Assert.Empty(await ReadAsync(Ledger));
        Assert.Equal(["first"], await ReadAsync(new() { UntilEnd = true }));

        await PublishAsync(Bob, "never seen", "last");
        await Assert.ThrowsAsync<CursorGapException>(() => ReadAsync(Ledger));
        await Bob.ResetCursorAsync(Cut, new() { CursorName = "ledger" }, Limit);
        Assert.Single(await ReadAsync(Ledger));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task R12_a_gap_stops_a_consumer_until_it_is_accepted_but_what_was_gone_before_it_began_does_not()
    {
        await PublishAsync(Alice, "gone before", "first");
        Assert.Equal("first", await WorkAsync(new()));
        await PublishAsync(Alice, "deleted", "kept");

        CursorGapException stopped = await Assert.ThrowsAsync<CursorGapException>(() => WorkAsync(new()));
        await Assert.ThrowsAsync<CursorGapException>(() => WorkAsync(new()));
        Assert.Contains("`bft cursors accept-gaps cut --name consume`", stopped.Message, StringComparison.Ordinal);
        Assert.Null(await Bob.AcceptGapsAsync(Cut.Name, new() { Name = "mistyped" }, Limit));
        Assert.Equal([stopped.Gap], await Bob.AcceptGapsAsync(Cut.Name, new(), Limit));
        Assert.Equal("kept", await WorkAsync(new()));

        await PublishAsync(Alice, "deleted too", "newest");
        await Assert.ThrowsAsync<CursorGapException>(() => WorkAsync(new()));
        Assert.Equal("newest", await WorkAsync(new() { AllowGaps = true }));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task R12_a_consumer_that_began_before_the_first_job_stops_at_a_gap()
    {
        await using (Consumer idle = await Bob.OpenConsumerAsync(Cut.Name))
        {
            while (await Bob.GetConsumerLagAsync(Cut.Name, "consume", Limit) is null)
            {
                await Task.Delay(20, Limit);
            }
        }

        await PublishAsync(Alice, "deleted", "kept");

        await Assert.ThrowsAsync<CursorGapException>(() => WorkAsync(new()));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task R12_a_job_that_is_deleted_while_it_waits_in_a_running_consumer_stops_it()
    {
        await using Consumer consumer = await Bob.OpenConsumerAsync(Cut.Name);
        await Alice.PublishAsync(Cut.Name, Text("later"), new() { DeliverAfter = TimeSpan.FromSeconds(15) }, Limit);
        _batches++;
        await PublishAsync(Alice, "now");

        await Assert.ThrowsAsync<CursorGapException>(async () =>
        {
            await (await consumer.FetchAsync(1, Limit))[0].AckAsync(Limit);
            await consumer.FetchAsync(1, Limit);
        });
    }

    private async Task<string?> WorkAsync(ConsumeOptions options)
    {
        string? text = null;
        await Bob.ConsumeAsync(Cut.Name, (job, _) => Task.FromResult(text = job.GetText()), options with { StopAfter = 1 }, Limit);
        return text;
    }

    /// <summary>Returns when every witness has deleted all but one batch of the topic.</summary>
    private async Task PublishAsync(MessageBus bus, params string[] texts)
    {
        foreach (string text in texts)
        {
            await bus.PublishAsync(Cut.Name, Text(text), null, Limit);
            await StoredEverywhereAsync(Cut.Name, ++_batches);
        }

        await bus.Client.UntilDeletedAsync(Cut.Name, _batches - 1, Limit);
    }

    private async Task<List<string>> ReadAsync(ReadOptions options)
    {
        List<string> texts = [];
        await foreach (ReceivedMessage message in Bob.ReadAsync(Cut.Name, options, Limit))
        {
            texts.Add(message.GetText());
            await message.AckAsync(Limit);
        }

        return texts;
    }
}
