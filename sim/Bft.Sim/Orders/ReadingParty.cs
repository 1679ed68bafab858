using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Sim.Orders;

/// <summary>Hosts a reader of the order. It continues on the run's thread, whenever the run wakes it.</summary>
internal abstract class ReadingParty(OrdersRun run) : IOrderHost
{
    private const int CallsPerStepMax = 200_000;

    private readonly bool _hasTinyLimits = run.Random.Next(2) == 0;
    private TaskCompletionSource? _sleep;
    private Task? _reading;
    private int _calls;

    public Line Line { get; } = new(run);

    public bool HasEnded => _reading?.IsCompleted == true;

    public long NowMs => run.NowMs;

    public ulong ClosedUpTo => run.Topic.ClosedUpTo;

    protected OrdersRun Run => run;

    public void Step()
    {
        _calls = 0;
        TaskCompletionSource? sleep = _sleep;
        _sleep = null;
        sleep?.SetResult();
        if (_reading?.Exception?.InnerException is { } error)
        {
            run.Ledger.Fail(error is OrderException ? "one-order" : "exception", $"A reader has failed: {error}");
        }
    }

    public async Task<TopicEnd> GetHeadAsync(Topic topic)
    {
        do
        {
            await SleepAsync().ConfigureAwait(false);
        }
        while (Line.IsCut);

        return TopicOf(topic).Head;
    }

    public async Task<Cursor> GetFloorsAsync(Cursor from)
    {
        Cursor floors = new(from.Topic);
        Cursor head = (await GetHeadAsync(from.Topic).ConfigureAwait(false)).Positions;
        foreach (StoredStream stream in run.Topic.Streams.Where(stream => head.Positions.ContainsKey(stream.Header.Id)))
        {
            floors.Set(stream.Header.Id, new CursorPosition(new Sequence((ulong)stream.Floor)));
        }

        return floors;
    }

    public async Task<IOrderFeed> OpenAsync(Cursor start, Cursor? end)
    {
        if (run.Random.Next(4) == 0)
        {
            await SleepAsync().ConfigureAwait(false);
        }

        return new Feed(this, new TopicFeed(run, TopicOf(start.Topic), Line, start.Copy()));
    }

    /// <summary>Drops the present reading, as a crash would, and begins another.</summary>
    protected void Begin(Func<Task> read)
    {
        _sleep = null;
        _reading = read();
    }

    protected CutReader NewCutReader() => _hasTinyLimits ? new(this, run.Chain) { RunsMax = 40, SearchSlack = 2 } : new(this, run.Chain);

    protected long NewBufferBytes() => _hasTinyLimits ? run.Random.Next(1, 6) : 1000;

    private OrderTopic TopicOf(Topic name) => name == run.Topic.Name ? run.Topic : run.Records;

    private Task SleepAsync() => (_sleep = new TaskCompletionSource()).Task;

    private sealed class Feed(ReadingParty reader, TopicFeed feed) : IOrderFeed
    {
        public async ValueTask<FeedItem?> NextAsync(long timeoutMs)
        {
            if (++reader._calls > CallsPerStepMax)
            {
                throw new InvalidOperationException("The reader spins without waiting.");
            }

            long untilMs = reader.NowMs + timeoutMs;
            FeedItem? item;
            while ((item = feed.TryRead()) is null && reader.NowMs < untilMs)
            {
                await reader.SleepAsync().ConfigureAwait(false);
            }

            return item;
        }

        public ValueTask DisposeAsync() => default;
    }
}
