using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Client.Tests;

/// <summary>What real witnesses keep and show of an ordered topic.</summary>
public sealed class OrderOperationTests : DirectoryCluster
{
    private const string Jobs = "acme/jobs";
    private const string Worker = "worker@acme";

    /// <summary>Reports come, and retention looks, once a second.</summary>
    private static readonly TimeSpan SeveralLooks = TimeSpan.FromSeconds(3);

    private readonly List<BftClient> _orderers = [];
    private BftClient _worker = null!;

    private static Topic Topic => new(Jobs);

    private static Topic Records => new(BuiltInTopics.Order + Jobs);

    [Fact]
    public async Task O16_a_message_stays_until_a_correct_orderer_has_reported_its_position()
    {
        await BeginAsync(orderers: 4, hasConsumer: true);
        await PublishAsync(_worker, Jobs, "one", "two");
        Slot[] ends = await EndsAsync();
        await ReportAsync(_worker, Worker, ends);
        await ReportAsync(_worker, BuiltInTopics.OrderConsumer, ends);
        await ReportAsync(_orderers[3], BuiltInTopics.OrderConsumer, ends);
        await Task.Delay(SeveralLooks, Token);
        Assert.Equal(2, await CountAsync(Topic));

        await using RunningOrderers running = new(_orderers.Take(3), Token);
        await UntilAsync(async () => await CountAsync(Topic) == 0);
        Assert.Equal(2, (await _worker.Orders.GetStatusAsync(Jobs, Token)).OrderedBatches);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task O16_a_full_share_stops_the_order_and_takes_no_position_that_a_consumer_needs()
    {
        await LimitShareAsync("10KB");
        await BeginAsync(orderers: 1, hasConsumer: true);
        await using RunningOrderers running = new(_orderers, Token);
        await using OrderWatch order = await _worker.Orders.WatchAsync(Jobs, Token);
        await using Publisher publisher = await _worker.OpenPublisherAsync(Jobs, null, Token);
        List<string> placed = [];
        Task waiting;
        while (true)
        {
            Assert.InRange(placed.Count, 0, 200);
            waiting = order.WaitAsync(await publisher.PublishAsync($"{placed.Count}", Token), Token);
            if (await Task.WhenAny(waiting, Task.Delay(SeveralLooks, Token)) != waiting && (await ShareAsync(Acme, "needed_orders"))?.Ratio > 1)
            {
                break;
            }

            await waiting;
            placed.Add($"{placed.Count}");
        }

        await RestartAsync();
        await Task.Delay(SeveralLooks, Token);
        await using (Subscription reader = await _worker.SubscribeAsync(Jobs, new() { Ordered = true }, Token))
        {
            Assert.Equal(placed, await reader.Take(placed.Count).Select(one => one.GetText()).ToListAsync(Token));
        }

        Slot end = (await EndsAsync()).Single();
        await ReportAsync(_worker, Worker, [end with { Sequence = end.Sequence.Preceding }]);
        await waiting;
        await UntilAsync(async () => (await _worker.GetStreamsAsync(Records, null, Token)).Any(stream => !stream.Start.IsFirst));
    }

    [Fact]
    public async Task O16_a_consumer_that_is_reset_needs_the_records_again()
    {
        await LimitShareAsync("1MB");
        await BeginAsync(orderers: 1, hasConsumer: true, age: TimeSpan.FromHours(1));
        await using RunningOrderers running = new(_orderers, Token);
        await PublishAsync(_worker, Jobs, "one");
        Slot end = (await EndsAsync()).Single();
        await UntilAsync(async () => await ShareAsync(Acme, "needed_orders") is not null);

        await ReportAsync(_worker, Worker, [end]);
        await UntilAsync(async () => await ShareAsync(Acme, "needed_orders") is null && await ShareAsync(Acme, "needed_messages") is null);
        await ReportAsync(_worker, Worker, [end with { Sequence = Sequence.Zero }], generation: 1);

        await UntilAsync(async () => await ShareAsync(Acme, "needed_orders") is not null);
    }

    [Fact]
    public async Task D8_a_share_is_shown_only_to_those_who_may_know_and_is_logged_from_a_half_on()
    {
        await LimitShareAsync("10KB");
        await BeginAsync(orderers: 1, hasConsumer: false);
        await using RunningOrderers running = new(_orderers, Token);
        while (await ShareAsync(Acme, "orders") is not { IsHalfUsed: true })
        {
            await PublishAsync(_worker, Jobs, "one", "two");
        }

        Assert.Equal(10_000, (await ShareAsync(_worker, "orders"))?.LimitBytes);
        Assert.NotNull(await ShareAsync(Acme, "messages"));
        Assert.Null(await ShareAsync(_worker, "messages"));
        Assert.Empty((await StatusConsensus.AskAsync(Globex, Token)).Shares);
        await UntilAsync(() => Task.FromResult(Log.Any(line => line.Contains("used (acme: records of orders)", StringComparison.Ordinal))));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task O17_the_witnesses_show_a_stall_when_all_orderers_are_down()
    {
        await BeginAsync(orderers: 4, hasConsumer: false);
        await using (new RunningOrderers(_orderers, Token))
        {
            await PublishAsync(_worker, Jobs, "one");
            await UntilAsync(async () => (await _worker.Orders.GetStatusAsync(Jobs, Token)).OrderedBatches == 1);
        }

        // An order without work is not stalled, also for witnesses that must find its last cut anew.
        await RestartAsync();
        await Task.Delay(TimeSpan.FromSeconds(13), Token);
        Assert.Empty(await StalledAsync(_worker));

        await PublishAsync(_worker, Jobs, "two");
        await UntilAsync(async () => await StalledAsync(_worker) is [Jobs]);
        Assert.Equal([Jobs], await StalledAsync(Acme));
        Assert.Empty(await StalledAsync(Globex));

        await using RunningOrderers again = new(_orderers, Token);
        await UntilAsync(async () => await StalledAsync(_worker) is []);
    }

    private async Task BeginAsync(int orderers, bool hasConsumer, TimeSpan? age = null)
    {
        string[] names = [.. Enumerable.Range(0, orderers).Select(number => $"orderer{number}@acme")];
        _orderers.AddRange(names.Select(_ => Connect()));
        _worker = Connect();
        await ChangeAsync(edit =>
        {
            foreach ((BftClient client, string name) in _orderers.Zip(names).Append((_worker, Worker)))
            {
                edit.AddClient(EntryOf(client, name));
            }

            edit.SetTopic(new DirectoryTopic(Jobs, [Worker], [Worker]) { RetainAge = age });
            edit.SetOrderers(Jobs, names);
            edit.KeepUntilDone(Jobs, hasConsumer ? [Worker] : []);
        });
    }

    private Task LimitShareAsync(string bytes) =>
        RestartAsync(text => text.Replace("{name: \"acme\",", $"{{name: acme, retainBytes: {bytes},", StringComparison.Ordinal));

    private Task ReportAsync(BftClient client, string consumer, Slot[] ends, ulong generation = 0) =>
        client.ReportDoneAsync(Topic, consumer, generation, ends, () => { }, Token);

    private async Task<Slot[]> EndsAsync() =>
        [.. (await _worker.GetHeadAsync(Topic, Token)).Positions.Select(at => new Slot(at.Key, at.Value.Next))];

    private async Task<long> CountAsync(Topic topic) => (await _worker.GetStreamsAsync(topic, null, Token)).Sum(stream => stream.Messages);

    private async Task<ShareUse?> ShareAsync(BftClient client, string kind) =>
        (await StatusConsensus.AskAsync(client, Token)).Shares.Where(use => use.Kind == kind).Cast<ShareUse?>().SingleOrDefault();

    private async Task<string[]> StalledAsync(BftClient client) =>
        [.. (await StatusConsensus.AskAsync(client, Token)).StalledOrders.Select(order => order.Topic.Name)];

    private sealed class RunningOrderers : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop;
        private readonly Task _running;

        public RunningOrderers(IEnumerable<BftClient> clients, CancellationToken cancellationToken)
        {
            _stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            _running = Task.WhenAll(clients.Select(client => new OrdererService(client) { Pause = TimeSpan.Zero }.RunAsync(_stop.Token)));
        }

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _running);
            _stop.Dispose();
        }
    }
}
