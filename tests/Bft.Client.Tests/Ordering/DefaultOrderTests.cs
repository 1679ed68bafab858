using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;

namespace Bft.Client.Tests;

/// <summary>Readers that set no option for the order, on real witnesses with an orderer in this process.</summary>
public sealed class DefaultOrderTests : DirectoryCluster
{
    private const string Ships = "acme/ships";

    private static readonly SubscriptionOptions All = new() { UntilEnd = true };
    private static readonly Topic Topic = new(Ships);

    private readonly List<string> _placed = [];
    private BftClient[] _publishers = [];
    private BftClient _orderer = null!;

    [Fact]
    public async Task O13_each_start_and_filter_gives_a_part_of_the_one_order()
    {
        await using Ordering ordering = await BeginAsync();
        await PlaceAsync(6);
        await Task.Delay(TimeSpan.FromSeconds(2), Token);
        DateTimeOffset since = DateTimeOffset.UtcNow;
        await PlaceAsync(4);

        // This client has never read the directory, so it learns of the order only from the witnesses' first answers.
        BftClient reader = Cluster.Connect("listed");
        await using (Subscription all = await reader.SubscribeAsync(Ships, All, Token))
        {
            Assert.Equal(
                _placed.Select((text, batch) => (text, (OrderPosition?)new OrderPosition(batch))),
                await all.Select(one => (one.GetText(), one.OrderPosition)).ToListAsync(Token));
        }

        foreach (bool demands in (bool[])[false, true])
        {
            SubscriptionOptions options = All with { Ordered = demands };
            Assert.Equal(_placed[^3..], await ReadAsync(reader, Ships, options with { Tail = 3 }));
            Assert.Equal(_placed, await ReadAsync(reader, Ships, options with { Tail = 100 }));
            Assert.Empty(await ReadAsync(reader, Ships, options with { Tail = 0 }));
            Assert.Equal(_placed[^4..], await ReadAsync(reader, Ships, options with { Since = since }));
            Assert.Equal([_placed[7], _placed[9]], await ReadAsync(reader, Ships, options with { Tail = 2, Subjects = ["p1"] }));
            Assert.Empty(await ReadAsync(reader, Ships, options with { From = StartFrom.Latest }));
        }

        Assert.Equal(_placed[4..], await ReadAsync(reader, Ships, All with { StartAtPosition = new OrderPosition(4) }));
        Assert.Equal(_placed.Order(), (await ReadAsync(reader, Ships, All with { IgnoreOrder = true })).Order());
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task O13_a_reader_learns_of_the_order_however_long_it_takes_to_read_the_directory()
    {
        await PrepareAsync();
        using ManualResetEventSlim release = new();
        TaskCompletionSource held = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using BftClient reader = BftClient.Connect(Cluster.Connect("listed").Options with { OnNotice = HoldFirstReading });
        Task refreshing = Task.Run(() => reader.Directory.RefreshAsync(Token), Token);
        await held.Task.WaitAsync(Token);
        await using Ordering ordering = await OrderAsync();
        await PlaceAsync(2);

        await using Subscription all = await reader.SubscribeAsync(Ships, null, Token);
        Task<Delivery> first = all.FirstAsync(Token).AsTask();
        await Task.Delay(TimeSpan.FromSeconds(7), Token);
        release.Set();

        Assert.Equal(new OrderPosition(0), (await first).OrderPosition);
        await refreshing;

        // The next reading of the directory cannot begin before this callback has returned.
        void HoldFirstReading(ClientNotice notice)
        {
            if (notice is DirectoryChanged && held.TrySetResult())
            {
                release.Wait(Token);
            }
        }
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task O13_a_reader_that_has_missed_a_change_waits_for_a_quorum_unless_it_ignores_the_order()
    {
        await PrepareAsync();
        BftClient reader = Cluster.Connect("listed");
        await reader.Directory.RefreshAsync(Token);
        await using Ordering ordering = await OrderAsync();
        await PlaceAsync(1);
        await Task.WhenAll(Cluster.StopWitnessAsync(2), Cluster.StopWitnessAsync(3));

        await using Subscription all = await reader.SubscribeAsync(Ships, null, Token);
        Task<Delivery> first = all.FirstAsync(Token).AsTask();
        await using Subscription unordered = await reader.SubscribeAsync(Ships, new() { IgnoreOrder = true }, Token);
        Assert.Equal(_placed[0], (await unordered.FirstAsync(Token)).GetText());
        Assert.Null(reader.Cluster.OrderOf(Topic));
        await Task.Delay(TimeSpan.FromSeconds(2), Token);
        await Task.WhenAll(Cluster.StartWitnessAsync(2, Token), Cluster.StartWitnessAsync(3, Token));

        Assert.Equal(new OrderPosition(0), (await first).OrderPosition);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task O13_the_last_messages_are_counted_when_a_stall_is_over()
    {
        await PrepareAsync();
        await ChangeAsync(edit => edit.SetOrderers(Ships, ["orderer@acme"]));
        for (int number = 0; number < 8; number++)
        {
            await PublishAsync(_publishers[number % 2], Ships, $"event {number}");
        }

        BftClient reader = Cluster.Connect("listed");
        Task<string[]> last = ReadAsync(reader, Ships, All with { Tail = 2 });
        await UntilAsync(() => Task.FromResult(reader.Orders.Stalled.Count > 0));
        await using Ordering ordering = new(_orderer);

        Assert.Equal((await ReadAsync(reader, Ships, All))[^2..], await last);
        Assert.Empty(reader.Orders.Stalled);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task O13_a_cursor_that_has_read_without_the_order_goes_on_in_it(bool demands)
    {
        await using Ordering ordering = await BeginAsync();
        await PlaceAsync(10);
        BftClient reader = Cluster.Connect("listed");
        SubscriptionOptions saved = All with { CursorName = "books" };
        string[] done = [_placed[0], _placed[1], _placed[3], _placed[5]];
        await using (Subscription plain = await reader.SubscribeAsync(Ships, saved with { IgnoreOrder = true }, Token))
        {
            await foreach (Delivery delivery in plain.Where(one => done.Contains(one.GetText())))
            {
                await plain.CommitAsync(delivery, Token);
            }
        }

        await using (Subscription first = await reader.SubscribeAsync(Ships, saved with { Ordered = demands }, Token))
        {
            Delivery next = await first.FirstAsync(Token);
            Assert.Equal((_placed[2], true), (next.GetText(), next.IsRedelivery));
            await first.CommitAsync(next, Token);
        }

        Assert.Equal(5, (await reader.GetStreamsAsync(Topic, reader.Cursors.Read(Topic, "books"), Token)).Sum(stream => stream.Messages));
        Assert.Equal(_placed[3..].Except(done), await ReadAsync(reader, Ships, saved));
        Assert.Empty(await ReadAsync(reader, Ships, saved));
    }

    [Fact]
    public async Task O13_a_commit_covers_only_its_own_stream_as_in_any_topic()
    {
        await using Ordering ordering = await BeginAsync();
        await PlaceAsync(6);
        BftClient reader = Cluster.Connect("listed");
        await reader.Directory.RefreshAsync(Token);
        SubscriptionOptions saved = All with { CursorName = "books" };
        await using (Subscription first = await reader.SubscribeAsync(Ships, saved, Token))
        {
            List<Delivery> all = await first.ToListAsync(Token);
            await first.CommitAsync(all[0], Token);
            await first.CommitAsync(all[5], Token);
        }

        Assert.InRange(reader.Cursors.Read(Topic, "books")!.Mark!.Value.Position, 0, 2);
        Assert.Equal([_placed[2], _placed[4]], await ReadAsync(reader, Ships, saved));
        Assert.Empty(await ReadAsync(reader, Ships, saved with { IgnoreOrder = true }));
    }

    [Fact]
    public async Task O13_a_reader_loses_and_repeats_nothing_when_its_topic_gets_and_loses_an_order()
    {
        await PrepareAsync();
        BftClient reader = Cluster.Connect("listed");
        await using Subscription live = await reader.SubscribeAsync(Ships, new() { CursorName = "books" }, Token);
        await using IAsyncEnumerator<Delivery> deliveries = live.GetAsyncEnumerator(Token);
        await PublishAsync(_publishers[0], Ships, "before");
        Assert.Equal(("before", null), await NextAsync());

        await using Ordering ordering = await OrderAsync();
        await UntilAsync(() => Task.FromResult(reader.Cluster.OrderOf(Topic) is not null));
        await PlaceAsync(4);
        foreach ((string text, int batch) in _placed.Zip([1, 2, 3, 4]))
        {
            Assert.Equal((text, batch), await NextAsync());
        }

        await ChangeAsync(edit => edit.EndOrder(Ships));
        await PublishAsync(_publishers[1], Ships, "after");
        Assert.Equal(("after", null), await NextAsync());

        async Task<(string, long?)> NextAsync()
        {
            Assert.True(await deliveries.MoveNextAsync());
            Assert.False(deliveries.Current.IsRedelivery);
            return (deliveries.Current.GetText(), deliveries.Current.OrderPosition?.Batch);
        }
    }

    [Fact]
    public async Task O13_messages_whose_positions_are_lost_come_first_and_stop_a_cursor_that_demands_the_order()
    {
        await using Ordering ordering = await BeginAsync();
        await PlaceAsync(1);
        BftClient reader = Connect();
        await ChangeAsync(edit => edit.AddClient(EntryOf(reader, "reader@acme")));
        SubscriptionOptions strict = All with { Ordered = true, CursorName = "strict" };
        Assert.Equal(_placed, await ReadAsync(reader, Ships, strict));
        await PlaceAsync(5);
        await ChangeAsync(edit => edit.PurgeTopic(CutReader.TopicOf(Topic).Name));
        await PlaceAsync(1);

        await using (Subscription all = await reader.SubscribeAsync(Ships, All, Token))
        {
            List<Delivery> read = await all.ToListAsync(Token);
            Assert.Equal(_placed.Order(), read.Select(one => one.GetText()).Order());
            Assert.Null(read[0].OrderPosition);
            Assert.Equal(read.Select(one => one.OrderPosition).Order(), read.Select(one => one.OrderPosition));
            Assert.Equal(new OrderPosition(6), read[^1].OrderPosition);
        }

        Assert.Contains(Notices, one => one.Notice is PositionsLost);
        Assert.True((await Assert.ThrowsAsync<CursorGapException>(() => ReadAsync(reader, Ships, strict))).Gap.IsOfOrder);
        Assert.NotEmpty(await reader.Cursors.AcceptGapsAsync(Topic, "strict", null, Token));
        Assert.Equal(_placed[^1], (await ReadAsync(reader, Ships, strict))[^1]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task R12_a_cursor_in_the_order_stops_at_deleted_messages_and_not_at_a_purge(bool demands)
    {
        await using Ordering ordering = await BeginAsync();
        await PlaceAsync(2);
        BftClient reader = Cluster.Connect("listed");
        SubscriptionOptions saved = All with { Ordered = demands, CursorName = "books" };
        Assert.Equal(_placed, await ReadAsync(reader, Ships, saved));
        await PlaceAsync(2);
        await ChangeAsync(edit => edit.PurgeTopic(Ships));
        await PlaceAsync(2);
        Assert.Equal(_placed[^2..], await ReadAsync(reader, Ships, saved));

        await PlaceAsync(2);
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Ships, ["*"], ["*"]) { RetainAge = TimeSpan.FromSeconds(1) }));
        await reader.UntilDeletedAsync(Ships, Token);
        await Assert.ThrowsAsync<CursorGapException>(() => ReadAsync(reader, Ships, saved));
        await reader.Cursors.AcceptGapsAsync(Topic, "books", null, Token);
        Assert.Empty(await ReadAsync(reader, Ships, saved));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task O7_a_reader_that_demands_the_order_waits_for_a_quorum_of_witnesses()
    {
        await using Ordering ordering = await BeginAsync();
        await PlaceAsync(2);
        await Task.WhenAll(Cluster.StopWitnessAsync(2), Cluster.StopWitnessAsync(3));

        Task<string[]> reading = ReadAsync(_publishers[0], Ships, All with { Ordered = true });
        await Task.WhenAny(reading, Task.Delay(TimeSpan.FromSeconds(7), Token));
        Assert.False(reading.IsCompleted);
        await Cluster.StartWitnessAsync(2, Token);

        Assert.Equal(_placed, await reading);
    }

    private async Task<Ordering> BeginAsync()
    {
        await PrepareAsync();
        return await OrderAsync();
    }

    private async Task PrepareAsync()
    {
        await OpenAsync(Ships);
        _publishers = [await AddAsync("north@acme"), await AddAsync("south@acme")];
        _orderer = await AddAsync("orderer@acme");
    }

    private async Task<Ordering> OrderAsync()
    {
        await ChangeAsync(edit => edit.SetOrderers(Ships, ["orderer@acme"]));
        return new Ordering(_orderer);
    }

    /// <summary>The two publishers take turns, and each waits for its position.</summary>
    private async Task PlaceAsync(int count)
    {
        await using OrderWatch order = await _publishers[0].Orders.WatchAsync(Ships, Token);
        await using Publisher north = await _publishers[0].OpenPublisherAsync(Ships, null, Token);
        await using Publisher south = await _publishers[1].OpenPublisherAsync(Ships, null, Token);
        for (int end = _placed.Count + count; _placed.Count < end;)
        {
            int turn = _placed.Count % 2;
            _placed.Add($"event {_placed.Count}");
            Message message = new(System.Text.Encoding.UTF8.GetBytes(_placed[^1])) { Subject = $"p{turn}" };
            await order.WaitAsync(await (turn == 0 ? north : south).PublishAsync(message, Token), Token);
        }
    }

    private sealed class Ordering : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private readonly Task _running;

        public Ordering(BftClient client) => _running = new OrdererService(client) { Pause = TimeSpan.Zero }.RunAsync(_stop.Token);

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _running);
            _stop.Dispose();
        }
    }
}
