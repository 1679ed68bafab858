using System.Buffers;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Bft.Bench.Measuring;

namespace Bft.Bench.Faults;

/// <summary>A TCP proxy that holds every byte back for a while, in both directions; the while can be changed as it runs. Order and bytes stay.</summary>
internal sealed class DelayProxy : IAsyncDisposable
{
    private const int ChunkBytes = 256 * 1024;
    private const int ChunksMax = 4096; // per direction; beyond it the sender waits, as on a long fat link

    private static readonly ArrayPool<byte> Pool = ArrayPool<byte>.Create(ChunkBytes, ChunksMax);

    private readonly TcpListener _listener;
    private readonly IPEndPoint _target;
    private readonly CancellationTokenSource _ending = new();
    private readonly Task _accepting;
    private long _delayNanoseconds;

    public DelayProxy(int port, int targetPort)
    {
        _target = new IPEndPoint(IPAddress.Loopback, targetPort);
        _listener = new TcpListener(IPAddress.Loopback, port);
        _listener.Start();
        _accepting = AcceptAsync();
    }

    /// <summary>Each way, for what arrives from now on.</summary>
    public TimeSpan Delay
    {
        get => TimeSpan.FromTicks(Volatile.Read(ref _delayNanoseconds) / TimeSpan.NanosecondsPerTick);
        set => Volatile.Write(ref _delayNanoseconds, value.Ticks * TimeSpan.NanosecondsPerTick);
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        _listener.Dispose();
        await _accepting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _ending.Dispose();
    }

    private async Task AcceptAsync()
    {
        List<Task> serving = [];
        try
        {
            while (true)
            {
                Socket near = await _listener.AcceptSocketAsync(_ending.Token);
                serving.RemoveAll(task => task.IsCompleted);
                serving.Add(ServeAsync(near));
            }
        }
        finally
        {
            await Task.WhenAll(serving);
        }
    }

    private async Task ServeAsync(Socket near)
    {
        using Socket far = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        using (near)
        {
            near.NoDelay = true;
            try
            {
                await far.ConnectAsync(_target, _ending.Token);
                using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(_ending.Token);
                Task[] both = [PumpAsync(near, far, over.Token), PumpAsync(far, near, over.Token)];
                await Task.WhenAny(both);

                // One side closed: what is under way in the other direction is of no use to HTTP/2.
                await over.CancelAsync();
                await Task.WhenAll(both).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (Exception error) when (error is SocketException or OperationCanceledException)
            {
                // The target is not there, or we end: the caller sees its connection close.
            }
        }
    }

    private async Task PumpAsync(Socket from, Socket to, CancellationToken cancellationToken)
    {
        Channel<(ArraySegment<byte> Bytes, long At)> delayed = Channel.CreateBounded<(ArraySegment<byte>, long)>(ChunksMax);
        Task writing = WriteAsync(delayed.Reader, to, cancellationToken);
        byte[] buffer = new byte[ChunkBytes];
        try
        {
            while (await from.ReceiveAsync(buffer, cancellationToken) is > 0 and int count)
            {
                ArraySegment<byte> bytes = new(Pool.Rent(count), 0, count);
                buffer.AsSpan(0, count).CopyTo(bytes);
                await delayed.Writer.WriteAsync((bytes, Monotonic.Now + Volatile.Read(ref _delayNanoseconds)), cancellationToken);
            }
        }
        finally
        {
            delayed.Writer.Complete();
            await writing;
        }
    }

    private static async Task WriteAsync(ChannelReader<(ArraySegment<byte> Bytes, long At)> delayed, Socket to, CancellationToken cancellationToken)
    {
        await foreach ((ArraySegment<byte> bytes, long at) in delayed.ReadAllAsync(cancellationToken))
        {
            if (at - Monotonic.Now is > 1_000_000 and long wait)
            {
                await Task.Delay(TimeSpan.FromTicks(wait / TimeSpan.NanosecondsPerTick), Monotonic.Time, cancellationToken);
            }

            for (int sent = 0; sent < bytes.Count;)
            {
                sent += await to.SendAsync(bytes.AsMemory(sent), cancellationToken);
            }

            Pool.Return(bytes.Array!);
        }
    }
}
