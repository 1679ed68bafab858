using System.Security.Cryptography;
using System.Threading.Channels;
using Bft.Bench.Measuring;
using Bft.Bench.Running;
using Grpc.Core;

namespace Bft.Bench.Floors;

/// <summary>How fast the run's bytes go through the same gRPC, with TLS or over Unix sockets as the run's did, between as many processes.</summary>
/// <remarks>Those that take them hash, write and flush as often as witnesses did, and look at nothing.</remarks>
internal sealed class TransportFloor : IAsyncDisposable
{
    private const int BatchesAhead = 16; // of a publisher, for each witness

    private readonly BatchWork _work;
    private readonly BareCluster _parties;
    private readonly CancellationTokenSource _stop;
    private readonly List<Task> _running = [];
    private readonly Piece _piece;
    private long _durable; // pieces, of all witnesses together
    private long _taken; // pieces, of all receivers together

    private TransportFloor(BatchWork work, string folder, BenchCluster cluster, CancellationToken cancellationToken)
    {
        _work = work;
        _stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        _piece = new Piece(RandomNumberGenerator.GetBytes(work.BodyBytes));
        _parties = new BareCluster(cluster, folder, work.WitnessFlushes);
    }

    /// <summary>Measures it.</summary>
    /// <param name="work">Per batch.</param>
    /// <param name="publishers">Each with connections and a journal of its own.</param>
    /// <param name="folder">For the files that are written; deleted with what is in it by whoever owns it.</param>
    /// <param name="cluster">Whose TLS keys, or beside whose sockets.</param>
    /// <param name="isWarmedFirst">As <see cref="BenchOptions.IsWarmedFirst"/> says.</param>
    /// <param name="warmUp">Not counted.</param>
    /// <param name="time">Counted.</param>
    /// <param name="cancellationToken">Gives up.</param>
    /// <returns>By which all witnesses and receivers advance.</returns>
    public static async Task<FloorRate> MeasureAsync(
        BatchWork work, int publishers, string folder, BenchCluster cluster, bool isWarmedFirst, TimeSpan warmUp, TimeSpan time, CancellationToken cancellationToken)
    {
        await using TransportFloor floor = new(work, folder, cluster, cancellationToken);
        await floor._parties.WhenReadyAsync(cancellationToken);
        for (int receiver = 0; receiver < work.Receivers; receiver++)
        {
            floor._running.Add(floor.TakeAsync(receiver % work.Witnesses));
        }

        for (int publisher = 0; publisher < publishers; publisher++)
        {
            floor.Publish(Path.Combine(folder, $"publisher-{publisher}"), work.PublisherFlushes);
        }

        if (isWarmedFirst)
        {
            await Warmth.ReachAsync(floor._parties.Ids, floor.DelayAsync);
        }

        await floor.DelayAsync(warmUp);
        (long begin, long durable, long taken, double cpu) = (Monotonic.Now, Interlocked.Read(ref floor._durable), Interlocked.Read(ref floor._taken), floor.CpuSeconds);
        await floor.DelayAsync(time);
        (double seconds, double cpuSeconds) = (Monotonic.SecondsSince(begin), floor.CpuSeconds - cpu);
        double stored = (double)(Interlocked.Read(ref floor._durable) - durable) / work.Witnesses;
        double delivered = work.Receivers == 0 ? stored : (double)(Interlocked.Read(ref floor._taken) - taken) / work.Receivers;
        return FloorRate.Of(Math.Min(stored, delivered) * work.Messages, seconds, cpuSeconds);
    }

    private double CpuSeconds => FloorRate.CpuSecondsOf(_parties.Ids);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _parties.DisposeAsync();
        _stop.Dispose();
    }

    /// <summary>Waits, and fails at once when a party does.</summary>
    private async Task DelayAsync(TimeSpan time) => await await Task.WhenAny([Task.Delay(time, Monotonic.Time, _stop.Token), .. _running]);

    private void Publish(string folder, double flushes)
    {
        Channel<Piece>[] links = [.. _parties.Addresses.Select(_ => Channel.CreateBounded<Piece>(BatchesAhead))];
        foreach ((string address, Channel<Piece> link) in _parties.Addresses.Zip(links))
        {
            AsyncDuplexStreamingCall<Piece, Piece> call = _parties.Connect(address).AsyncDuplexStreamingCall(DiscardService.SendMethod, null, new CallOptions(cancellationToken: _stop.Token));
            _running.Add(SendAsync(link.Reader, call));
            _running.Add(CountAsync(call));
        }

        _running.Add(Task.Factory.StartNew(() => Seal(folder, flushes, links), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default));
    }

    /// <summary>What a publisher does for a batch before it leaves: one hash pass, and its journal (P2).</summary>
    private void Seal(string folder, double flushes, Channel<Piece>[] links)
    {
        using BareJournal journal = new(folder, flushes);
        while (!_stop.IsCancellationRequested)
        {
            BodyHash.Of(_piece.Bytes.Span);
            journal.Write(_piece.Bytes);
            foreach (Channel<Piece> link in links)
            {
                while (!link.Writer.TryWrite(_piece) && link.Writer.WaitToWriteAsync(_stop.Token).AsTask().GetAwaiter().GetResult())
                {
                }
            }
        }
    }

    private async Task SendAsync(ChannelReader<Piece> pieces, AsyncDuplexStreamingCall<Piece, Piece> call)
    {
        await foreach (Piece piece in pieces.ReadAllAsync(_stop.Token))
        {
            await call.RequestStream.WriteAsync(piece, _stop.Token);
        }
    }

    private async Task CountAsync(AsyncDuplexStreamingCall<Piece, Piece> call)
    {
        using (call)
        {
            while (await call.ResponseStream.MoveNext(_stop.Token))
            {
                Interlocked.Add(ref _durable, DiscardService.CountOf(call.ResponseStream.Current));
                call.ResponseStream.Current.Return();
            }
        }
    }

    private async Task TakeAsync(int witness)
    {
        using AsyncDuplexStreamingCall<Piece, Piece> call = _parties.Connect(_parties.Addresses[witness]).AsyncDuplexStreamingCall(DiscardService.TakeMethod, null, new CallOptions(cancellationToken: _stop.Token));
        while (await call.ResponseStream.MoveNext(_stop.Token))
        {
            Interlocked.Increment(ref _taken);
            call.ResponseStream.Current.Return();
        }
    }
}
