using System.Collections.Concurrent;
using System.Net;
using System.Text;
using Bft.Cli.Processes;
using Bft.Node.Tests.Support;

namespace Bft.Node.Tests.Diagnostics;

public sealed class LogQueueTests : IDisposable
{
    private readonly Sink _sink = new();

    public void Dispose()
    {
        _sink.Unblocked.TrySetResult();
        _sink.Dispose();
    }

    [Fact]
    public async Task A_blocked_destination_loses_the_lines_that_do_not_fit_and_is_told_how_many()
    {
        await using (LogQueue queue = NewQueue())
        {
            queue.WriteLine("first");
            await _sink.Entered.Task.WaitAsync(LocalCluster.Patience);
            for (int i = 0; i < LogQueue.LinesMax + 7; i++)
            {
                queue.WriteLine($"{i}");
            }

            Assert.Equal(7, queue.Dropped);
            _sink.Unblocked.SetResult();
            await Eventually.TrueAsync(() => _sink.Lines.Count == LogQueue.LinesMax + 2);
        }

        Assert.Equal(["first", "dropped 7", .. Enumerable.Range(0, LogQueue.LinesMax).Select(i => $"{i}")], _sink.Lines);
    }

    [Fact]
    public async Task A_destination_that_works_again_is_told_of_the_loss_although_nothing_else_is_logged()
    {
        _sink.IsFull = true;
        _sink.Unblocked.SetResult();
        await using LogQueue queue = NewQueue();
        queue.WriteLine("one");
        queue.WriteLine("two");
        await Eventually.TrueAsync(() => queue.Dropped == 2);

        _sink.IsFull = false;

        await Eventually.TrueAsync(() => !_sink.Lines.IsEmpty);
        Assert.Equal(["dropped 2"], _sink.Lines);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "CI")]
    public async Task A_witness_whose_log_is_blocked_or_full_serves_and_stops(bool isFull)
    {
        _sink.IsFull = isFull;
        if (isFull)
        {
            _sink.Unblocked.SetResult();
        }

        await using LocalCluster cluster = new();
        await Task.WhenAll(cluster.StartAsync(1), cluster.StartAsync(2), cluster.StartAsync(3));
        IPEndPoint metrics = new(IPAddress.Loopback, FreePorts.Take(1)[0]);
        using CancellationTokenSource stop = new();
        Task witness = Task.Run(() => NodeHost.RunAsync(cluster.OptionsOf(0) with { Log = _sink, Metrics = metrics }, stop.Token));
        await cluster[1].WhenLogged("Connected to peer 0");

        using TestPublisher publisher = await new TestPublisher(cluster).ConnectAsync(0);
        await publisher.SendAsync(publisher.Append());
        await publisher.AcksAsync(publisher.Calls[0]);
        await Eventually.TrueAsync(async () => await Scraped.ValueAsync(metrics, "bft_log_dropped_lines_total") is { } dropped && dropped > 0 == isFull);
        await stop.CancelAsync();

        await witness.WaitAsync(LocalCluster.Patience);
        Assert.Empty(_sink.Lines);
    }

    private LogQueue NewQueue() => new(_sink, (output, count) => output.WriteLine($"dropped {count}"));

    private sealed class Sink : TextWriter
    {
        public volatile bool IsFull;

        public TaskCompletionSource Entered { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Unblocked { get; } = new();

        public ConcurrentQueue<string> Lines { get; } = new();

        public override Encoding Encoding => Encoding.UTF8;

        public override void WriteLine(string? value)
        {
            Entered.TrySetResult();
            Unblocked.Task.Wait();
            Lines.Enqueue(IsFull ? throw new IOException("No space left on device") : value!);
        }
    }
}
