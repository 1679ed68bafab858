using System.Threading.Channels;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Model;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node.Tests.Server;

public sealed class OutboxTests
{
    private static readonly StreamId Stream = new(Sha256.Hash("a stream"u8));
    private static readonly StreamId Other = new(Sha256.Hash("another"u8));
    private readonly Outbox<IExchangeRequest> _outbox = new(bytesMax: 100, TimeProvider.System);

    [Fact]
    public void A_tip_for_an_outbox_that_overflowed_is_dropped_again_and_again()
    {
        _outbox.PostTip(Stream, Tip(), bytes: 101);
        Assert.True(_outbox.Over.IsCancellationRequested);

        // The core's thread posts these until the call has ended: nothing may be thrown there.
        _outbox.PostTip(Stream, Tip(), bytes: 1);
        _outbox.PostTip(Stream, Tip(), bytes: 1);
        _outbox.PostTip(Other, Tip(), bytes: 1);
        _outbox.PostTip(Other, Tip(), bytes: 1);
    }

    [Fact]
    public void A_tip_for_a_closed_outbox_is_dropped_again_and_again()
    {
        _outbox.Close();
        _outbox.PostTip(Stream, Tip(), bytes: 1);
        _outbox.PostTip(Stream, Tip(), bytes: 1);
        Assert.False(_outbox.Over.IsCancellationRequested);
    }

    [Fact]
    public void Only_the_last_tip_of_a_stream_waits_and_counts_once()
    {
        for (int i = 0; i < 100; i++)
        {
            _outbox.PostTip(Stream, Tip(), bytes: 60);
        }

        Assert.False(_outbox.Over.IsCancellationRequested);
        _outbox.PostTip(Other, Tip(), bytes: 60);
        Assert.True(_outbox.Over.IsCancellationRequested);
    }

    [Fact]
    public async Task The_last_tip_is_written_and_what_was_written_counts_no_more()
    {
        Written written = new();
        TipFrame last = Tip();
        _outbox.PostTip(Stream, Tip(), bytes: 60);
        _outbox.PostTip(Stream, last, bytes: 60);
        Task writing = _outbox.WriteAllAsync(written, new HeartbeatFrame(), TimeSpan.FromHours(1));
        Assert.Same(last, await written.NextAsync());

        _outbox.PostTip(Stream, last = Tip(), bytes: 60);
        Assert.Same(last, await written.NextAsync());
        Assert.False(_outbox.Over.IsCancellationRequested);

        _outbox.Close();
        await writing.WaitAsync(LocalCluster.Patience);
    }

    [Fact]
    public async Task A_heartbeat_is_written_when_nothing_comes_and_closing_ends_the_wait()
    {
        Written written = new();
        HeartbeatFrame heartbeat = new();
        Task beating = _outbox.WriteAllAsync(written, heartbeat, TimeSpan.FromMilliseconds(1));
        Assert.Same(heartbeat, await written.NextAsync());
        _outbox.Close();
        await beating.WaitAsync(LocalCluster.Patience);

        Outbox<IExchangeRequest> silent = new(bytesMax: 100, TimeProvider.System);
        Task waiting = silent.WriteAllAsync(written, heartbeat, TimeSpan.FromHours(1));
        Assert.False(waiting.IsCompleted);
        silent.Close();
        await waiting.WaitAsync(LocalCluster.Patience);
    }

    [Fact]
    public async Task An_overflow_ends_a_write_that_makes_no_progress()
    {
        _outbox.Post(Tip(), bytes: 100);
        Task writing = _outbox.WriteAllAsync(new Written(isStuck: true), new HeartbeatFrame(), TimeSpan.FromHours(1));
        Assert.False(writing.IsCompleted);

        _outbox.Post(Tip(), bytes: 101);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => writing.WaitAsync(LocalCluster.Patience));
    }

    [Fact]
    public async Task An_overflow_ends_a_writer_that_waits_for_frames_as_one()
    {
        Task writing = _outbox.WriteAllAsync(new Written(), new HeartbeatFrame(), TimeSpan.FromHours(1));

        _outbox.Post(Tip(), bytes: 101);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => writing.WaitAsync(LocalCluster.Patience));
    }

    /// <summary>Whoever reads nothing holds what is under way to it, too.</summary>
    [Fact]
    public async Task What_is_under_way_counts_for_all_calls_together_until_the_writer_comes_back()
    {
        OutboxTotal all = new(bytesMax: 100);
        Outbox<IExchangeRequest> stuck = new(bytesMax: 1000, TimeProvider.System, all);
        stuck.Post(Tip(), bytes: 101);
        Task writing = stuck.WriteAllAsync(new Written(isStuck: true), new HeartbeatFrame(), TimeSpan.FromHours(1));
        Assert.True(all.Add(0));
        stuck.Post(Tip(), bytes: 50);

        stuck.Close();
        stuck.Close();
        stuck.Post(Tip(), bytes: 50);
        Assert.True(all.Add(0)); // still on its way
        stuck.Over.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => writing);
        AssertNothingCounts(all);

        Outbox<IExchangeRequest> read = new(bytesMax: 1000, TimeProvider.System, all);
        read.Post(Tip(), bytes: 101);
        _ = read.WriteAllAsync(new Written(), new HeartbeatFrame(), TimeSpan.FromHours(1));
        AssertNothingCounts(all);
        read.Close();
        AssertNothingCounts(all);
    }

    [Fact]
    public void Frames_that_come_together_leave_together_with_the_last()
    {
        Written written = new();
        for (int i = 0; i < 3; i++)
        {
            _outbox.Post(Tip(), bytes: 1);
        }

        _ = _outbox.WriteAllAsync(written, new HeartbeatFrame(), TimeSpan.FromHours(1));
        Assert.Equal([WriteFlags.BufferHint, WriteFlags.BufferHint, default], written.Flags);
        _outbox.Close();
    }

    [Theory]
    [InlineData(50, false)]
    [InlineData(3_600_000, true)]
    public async Task A_tip_soon_after_another_waits_for_its_time_or_for_the_next_frame(int intervalMs, bool isFollowed)
    {
        Written written = new();
        Outbox<IExchangeRequest> outbox = new(bytesMax: 100, TimeProvider.System) { TipInterval = TimeSpan.FromMilliseconds(intervalMs) };
        outbox.PostTip(Stream, Tip(), bytes: 1);
        Task writing = outbox.WriteAllAsync(written, new HeartbeatFrame(), TimeSpan.FromHours(1));
        await written.NextAsync();

        TipFrame last = Tip();
        outbox.PostTip(Stream, last, bytes: 1);
        if (isFollowed)
        {
            await Task.Delay(100);
            outbox.PostTip(Stream, last = Tip(), bytes: 1);
            outbox.Post(new HeartbeatFrame(), bytes: 1);
        }

        Assert.Same(last, await written.NextAsync());
        outbox.Close();
        await writing.WaitAsync(LocalCluster.Patience);
    }

    private static void AssertNothingCounts(OutboxTotal all)
    {
        Assert.False(all.Add(100));
        Assert.True(all.Add(1));
        all.Add(-101);
    }

    private static TipFrame Tip() => new(new byte[10]);

    private sealed class Written(bool isStuck = false) : IAsyncStreamWriter<IExchangeRequest>
    {
        private readonly Channel<IExchangeRequest> _frames = Channel.CreateUnbounded<IExchangeRequest>();

        /// <summary>Of the writes so far.</summary>
        public List<WriteFlags> Flags { get; } = [];

        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(IExchangeRequest message)
        {
            Flags.Add(WriteOptions?.Flags ?? default);
            return isStuck ? new TaskCompletionSource().Task : _frames.Writer.WriteAsync(message).AsTask();
        }

        public Task WriteAsync(IExchangeRequest message, CancellationToken cancellationToken) => WriteAsync(message);

        public Task<IExchangeRequest> NextAsync() => _frames.Reader.ReadAsync().AsTask().WaitAsync(LocalCluster.Patience);
    }
}
