using System.Collections.Concurrent;
using Bft.Client;
using Bft.Configuration;
using Bft.Hosting;
using Bft.Protocol.Bodies;
using Bft.Protocol.Ordering;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace Bft.Messaging.Tests;

/// <summary>The bus, tables and projections on an ordered topic.</summary>
public sealed class OrderedTopicTests : ClusterTest
{
    private const string Ships = "ships";

    private readonly Store _store = new();

    protected override TestClusterOptions Options => new() { OrderedTopics = [Ships] };

    private MessageBus Alice => field ??= Cluster.CreateBus("alice");

    private MessageBus Bob => field ??= Cluster.CreateBus("bob");

    private MessageBus Carol => field ??= Cluster.CreateBus("carol");

    public override ValueTask DisposeAsync()
    {
        Environment.ExitCode = 0;
        return base.DisposeAsync();
    }

    [Fact]
    public async Task The_bus_gives_each_reader_the_same_list_whatever_has_expired_or_is_unreadable()
    {
        await Bob.Encryption.PublishKeyAsync(rotate: false, Limit);
        await PlaceAsync(() => Alice.PublishAsync(Ships, Text("first"), new() { MsgId = "1" }, Limit));
        await PlaceAsync(() => Bob.PublishAsync(Ships, Text("late"), new() { TimeToLive = TimeSpan.FromTicks(1) }, Limit));
        await PlaceAsync(() => Alice.PublishAsync(Ships, Text("first"), new() { MsgId = "1" }, Limit));
        await PlaceAsync(() => Alice.PublishAsync(Ships, Text("secret"), new() { EncryptTo = ["bob"] }, Limit));
        await PlaceAsync(() => Bob.PublishAsync(Ships, Text("last"), null, Limit));

        List<ReceivedMessage> all = await Carol.ReadAsync(Ships, new() { UntilEnd = true, DuplicateWindow = 10 }, Limit).ToListAsync(Limit);

        Assert.Equal(
            [(0, null), (1, MessageErrorKind.Expired), (3, MessageErrorKind.NotARecipient), (4, null)],
            all.Select(message => ((int)message.OrderPosition!.Value.Batch, message.Error?.Kind)));
        Assert.Equal("late", all[1].GetText());
    }

    [Fact]
    public async Task In_a_table_the_last_write_in_the_order_wins_whatever_the_clocks_say()
    {
        await using LastValueTable live = await Carol.OpenTableAsync(Ships, Limit);
        await PlaceAsync(() => WriteAsync(Alice, "eta", "ahead", TimeSpan.FromSeconds(50)));
        await PlaceAsync(() => WriteAsync(Bob, "eta", "last", TimeSpan.FromHours(-1)));
        await PlaceAsync(() => Alice.PutAsync(Ships, "berth", Text("7"), Limit));
        await PlaceAsync(() => Bob.DeleteAsync(Ships, "berth", Limit));

        await using LastValueTable fresh = await Carol.OpenTableAsync(Ships, Limit);
        await UntilAsync(() => live.Get("eta")?.GetText() == "last" && live.Entries.Count == 1 && live.Get("berth") is null);
        Assert.Equal("last", fresh.Get("eta")?.GetText());
        Assert.Null(fresh.Get("berth"));
        Assert.Equal(["last"], fresh.Entries.Select(entry => entry.GetText()));
        Assert.Equal("ahead", fresh.Get(Alice.Client.Identity, "eta"u8)?.GetText());

        await PlaceAsync(() => Bob.PutAsync(Ships, "berth", Text("9"), Limit));
        await UntilAsync(() => live.Get("berth") is not null);
        Assert.Equal(["last", "9"], live.Entries.Select(entry => entry.GetText()));

        Task<PublishedMessage> WriteAsync(MessageBus bus, string key, string value, TimeSpan skew) =>
            bus.Publishers.PublishAsync(new(Ships), new Envelope { Time = DateTimeOffset.UtcNow + skew }.Wrap(Text(value, key)), Limit);
    }

    [Fact]
    public async Task A_keys_newest_write_or_deletion_wins_when_its_topic_gets_an_order_and_when_that_ends()
    {
        const string Berths = "berths";
        BftClient admin = Cluster.Connect("admin@default");
        await admin.Directory.ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Berths, ["*"], ["*"])), Limit);

        // Whichever stream is ordered first has the newer value of one key.
        await Alice.PutAsync(Berths, "x", Text("old"), Limit);
        await Bob.PutAsync(Berths, "y", Text("old"), Limit);
        await Alice.PutAsync(Berths, "z", Text("own"), Limit);
        await Bob.PutAsync(Berths, "x", Text("new"), Limit);
        await Alice.PutAsync(Berths, "y", Text("new"), Limit);
        await Bob.DeleteAsync(Berths, "z", Limit);
        Assert.Equal("new new own", await ValuesAsync());

        await using LastValueTable live = await Carol.OpenTableAsync(Berths, Limit);
        ValueTask<ReceivedMessage> removed = live.WatchAsync(Limit).FirstAsync(message => message.Envelope.IsDelete, Limit);
        await admin.Directory.ChangeAsync(edit => edit.SetOrderers(Berths), Limit);
        Assert.Equal("z"u8.ToArray(), (await removed).Key.ToArray());
        await PlaceAsync(() => Carol.PutAsync(Berths, "other", Text("1"), Limit), Berths);
        Assert.Equal("new new -", await ValuesAsync());

        // A program without the bus deletes in the same way.
        Message deletion = new Envelope { IsDelete = true, Time = DateTimeOffset.UtcNow }.Wrap(Text("", "x"));
        await PlaceAsync(() => Carol.Publishers.PublishAsync(new(Berths), deletion, Limit), Berths);
        await PlaceAsync(() => Alice.PutAsync(Berths, "y", Text("later"), Limit), Berths);
        Assert.Equal("- later -", await ValuesAsync());

        await admin.Directory.ChangeAsync(edit => edit.EndOrder(Berths), Limit);
        Assert.Equal("- later -", await ValuesAsync());

        async Task<string> ValuesAsync()
        {
            await Carol.Client.Directory.RefreshAsync(Limit);
            await using LastValueTable table = await Carol.OpenTableAsync(Berths, Limit);
            return string.Join(' ', "xyz".Select(key => table.Get($"{key}")?.GetText() ?? "-"));
        }
    }

    [Fact]
    public async Task A_cursor_that_begins_inside_a_large_message_gets_that_in_a_later_run()
    {
        System.IO.Pipelines.Pipe content = new(new(pauseWriterThreshold: 0));
        Task<PublishedMessage> large = Alice.PublishLargeAsync(Ships, content.Reader.AsStream(), null, null, Limit);
        await content.Writer.WriteAsync(new byte[3 << 20], Limit);
        while ((await Bob.Client.Orders.GetStatusAsync(Ships, Limit)).OrderedBatches == 0)
        {
            await Task.Delay(20, Limit);
        }

        OrderPosition start = await PlaceAsync(() => Bob.PublishAsync(Ships, Text("small"), null, Limit));
        await Carol.Client.Cursors.ResetAsync(new(Ships), new() { CursorName = "books", StartAtPosition = start }, Limit);
        await content.Writer.CompleteAsync();
        await large;

        IAsyncEnumerable<ReceivedMessage> read = Carol.ReadAsync(Ships, new() { CursorName = "books", UntilEnd = true }, Limit);
        Assert.Equal(
            ["small", $"{3 << 20}"],
            await read.Select(one => one.Error?.Description ?? (one.IsLarge ? $"{one.Length}" : one.GetText())).ToListAsync(Limit));
    }

    [Fact]
    public async Task The_lag_of_a_cursor_in_an_ended_order_is_an_error_that_says_so()
    {
        OrderPosition first = await PlaceAsync(() => Alice.PublishAsync(Ships, Text("one"), null, Limit));
        BftClient client = Carol.Client;
        await client.Cursors.ResetAsync(new(Ships), new() { CursorName = "books", StartAtPosition = new(first.Batch + 1) }, Limit);
        await Cluster.Connect("admin@default").Directory.ChangeAsync(edit => edit.EndOrder(Ships), Limit);
        await client.Directory.RefreshAsync(Limit);

        OrderException error = await Assert.ThrowsAsync<OrderException>(
            () => client.GetStreamsAsync(new(Ships), client.Cursors.Read(new(Ships), "books"), Limit));
        Assert.Contains("an order that has ended", error.Message, StringComparison.Ordinal);
        OrderException reading = await Assert.ThrowsAsync<OrderException>(() => client.SubscribeAsync(Ships, new() { CursorName = "books" }, Limit));
        Assert.Equal(error.Message, reading.Message);

        await client.Cursors.ResetAsync(new(Ships), new() { CursorName = "books" }, Limit);
        Assert.Equal(1, (await client.GetStreamsAsync(new(Ships), client.Cursors.Read(new(Ships), "books"), Limit)).Single().Messages);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_stalled_order_names_its_silent_orderer_and_can_be_exported_up_to_its_last_position()
    {
        await PlaceAsync(() => Alice.PublishAsync(Ships, Text("agreed"), null, Limit));
        await Cluster.StopOrderersAsync();
        await Bob.PublishAsync(Ships, Text("waits"), null, Limit);

        OrderStatus status = await OrderSurvey.TakeAsync(Carol.Client, new(Ships), hasWaited: true, Limit);
        Assert.Matches(@"Start `bft order run` for (\S+), or .* The last record of \1 is \d+ s old\.", status.WhyStalled);

        using MemoryStream file = new();
        await new TopicExport(Carol.Client) { IncludesHeads = false }.WriteAsync(Ships, file, new() { Ordered = true }, Limit);
        ExportReader reader = new(new MemoryStream(file.ToArray()), Carol.Client.Cluster.Committee);
        Assert.Equal(new OrderPosition(0), reader.ReadNext()!.OrderPosition);
        Assert.Null(reader.ReadNext());
        Assert.Empty(reader.Problems);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_value_that_is_published_again_before_it_expires_keeps_its_place_in_the_order()
    {
        await Cluster.Connect("admin@default").Directory.ChangeAsync(
            edit => edit.SetTopic(new DirectoryTopic(Ships, ["*"], ["*"]) { RetainAge = TimeSpan.FromSeconds(8) }), Limit);
        await PlaceAsync(() => Alice.PutAsync(Ships, "eta", Text("old"), Limit));
        await PlaceAsync(() => Bob.PutAsync(Ships, "eta", Text("new"), Limit));
        await using LastValueTable live = await Carol.OpenTableAsync(Ships, Limit);
        Task<List<string>> watched = live.WatchAsync(Limit).Select(message => message.GetText()).ToListAsync(Limit).AsTask();

        for (int copies = 0; copies < 2; copies++)
        {
            await Carol.ReadAsync(Ships, new() { From = StartFrom.Latest }, Limit).FirstAsync(message => message.GetText() == "old", Limit);
            await using LastValueTable fresh = await Carol.OpenTableAsync(Ships, Limit);
            Assert.Equal(("new", "new"), (live.Get("eta")?.GetText(), fresh.Get("eta")?.GetText()));
            Assert.Equal("old", live.Get(Alice.Client.Identity, "eta"u8)?.GetText());
        }

        // A watcher applies changes as they come, so a copy of the old value would bring that back.
        await live.DisposeAsync();
        Assert.Equal(["new"], (await watched).Distinct());
    }

    [Fact]
    public async Task A_projection_applies_each_message_once_across_failures_and_restarts()
    {
        await PlaceAsync(() => Alice.PublishAsync(Ships, Text("one"), null, Limit));
        await PlaceAsync(() => Bob.PublishAsync(Ships, Text("two"), null, Limit));
        _store.FailsAfter = "one";
        await RunUntilAsync(2);

        // The position lies past the finished batch, so retention may delete that.
        Assert.EndsWith("/2:0", _store.Position, StringComparison.Ordinal);

        // The first part of this message comes before the position at which the projection stops.
        System.IO.Pipelines.Pipe content = new(new(pauseWriterThreshold: 0));
        Task<PublishedMessage> large = Alice.PublishLargeAsync(Ships, content.Reader.AsStream(), null, null, Limit);
        await content.Writer.WriteAsync(new byte[3 << 20], Limit);
        while ((await Bob.Client.Orders.GetStatusAsync(Ships, Limit)).OrderedBatches == 2)
        {
            await Task.Delay(20, Limit);
        }

        // It passes parts too, or their deletion would stop it if the upload were abandoned.
        await RunUntilAsync(() => !_store.Position!.EndsWith("/2:0", StringComparison.Ordinal));
        await PlaceAsync(() => Bob.PublishAsync(Ships, Text("three"), null, Limit));
        await RunUntilAsync(3);
        await content.Writer.CompleteAsync();
        await large;
        await RunUntilAsync(4);

        Assert.Equal(["one", "two", "three", $"{3 << 20} bytes"], _store.Applied);
        Assert.Equal(0, Environment.ExitCode);
    }

    [Fact]
    public async Task A_projection_with_the_position_of_another_order_stops_the_host()
    {
        await PlaceAsync(() => Alice.PublishAsync(Ships, Text("one"), null, Limit));
        _store.Position = "0123456789abcdef/0:0";
        using IHost host = Build();
        await host.StartAsync(Limit);

        Task running = host.Services.GetServices<IHostedService>().OfType<HostedProjection>().Single().ExecuteTask!;
        Assert.Contains("none of this topic's present order", (await Assert.ThrowsAsync<OrderException>(() => running)).Message, StringComparison.Ordinal);
        Assert.Empty(_store.Applied);
        Assert.Equal(1, Environment.ExitCode);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task The_health_check_fails_while_the_order_is_stalled()
    {
        using IHost host = Build();
        await host.StartAsync(Limit);
        HealthCheckService health = host.Services.GetRequiredService<HealthCheckService>();
        await Cluster.StopOrderersAsync();
        await Alice.PublishAsync(Ships, Text("one"), null, Limit);

        HealthReportEntry check;
        while ((check = (await health.CheckHealthAsync(Limit)).Entries["bft"]).Status != HealthStatus.Unhealthy)
        {
            await Task.Delay(200, Limit);
        }

        Assert.Contains("The order of 'ships' is stalled.", check.Description, StringComparison.Ordinal);
        Cluster.StartOrderers();
        await UntilAsync(() => _store.Applied.Count == 1);
        Assert.Equal(HealthStatus.Healthy, (await health.CheckHealthAsync(Limit)).Status);
        await host.StopAsync(Limit);
    }

    private async Task<OrderPosition> PlaceAsync(Func<Task<PublishedMessage>> publish, string topic = Ships)
    {
        await using OrderWatch order = await Carol.Client.Orders.WatchAsync(topic, Limit);
        return await order.WaitAsync(await publish(), Limit);
    }

    private async Task UntilAsync(Func<bool> isMet)
    {
        while (!isMet())
        {
            await Task.Delay(10, Limit);
        }
    }

    private Task RunUntilAsync(int applied) => RunUntilAsync(() => _store.Applied.Count >= applied);

    private async Task RunUntilAsync(Func<bool> isMet)
    {
        using IHost host = Build();
        await host.StartAsync(Limit);
        await UntilAsync(isMet);
        await host.StopAsync(Limit);
    }

    private IHost Build()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddBft(options => (options.ClusterFile, options.KeyFile) = (Cluster.ClusterFilePath, Cluster.KeyFileOf("carol")))
            .AddSingleton(_store).AddBftProjection<Ledger>(Ships).AddHealthChecks().AddBft();
        return builder.Build();
    }

    private sealed class Store
    {
        public ConcurrentQueue<string> Applied { get; } = new();

        public string? Position { get; set; }

        /// <summary>The commit of this message succeeds, and its caller sees a failure.</summary>
        public string? FailsAfter { get; set; }
    }

    private sealed class Ledger(Store store) : IProjection
    {
        public Task<string?> LoadPositionAsync(CancellationToken cancellationToken) => Task.FromResult(store.Position);

        public Task ApplyAsync(ReceivedMessage? message, PositionChange position, CancellationToken cancellationToken)
        {
            bool isNext = position.From == store.Position;
            store.Position = position.To;
            if (message is null)
            {
                return Task.CompletedTask;
            }

            string text = message.Error?.Description ?? (message.IsLarge ? $"{message.Length} bytes" : message.GetText());
            store.Applied.Enqueue(isNext ? text : $"{text} from {position.From}");
            return text == store.FailsAfter ? throw new TimeoutException("The database has not answered.") : Task.CompletedTask;
        }
    }
}
