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
        await Task.Delay(TimeSpan.FromMilliseconds(2 * Storage.WitnessJournal.ClockStep), Limit);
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

    /// <summary>Returns when every witness has deleted all but one batch of the topic.</summary>
    private async Task PublishAsync(MessageBus bus, params string[] texts)
    {
        foreach (string text in texts)
        {
            await bus.PublishAsync(Cut.Name, Text(text), null, Limit);
            await StoredEverywhereAsync(Cut.Name, ++_batches);
        }

        while ((await bus.Client.GetStatusAsync(Limit)).Any(witness =>
            witness.Status?.Streams.Where(stream => stream.Topic == Cut).Sum(stream => (long)stream.Floor.Value) != _batches - 1))
        {
            await Task.Delay(20, Limit);
        }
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
