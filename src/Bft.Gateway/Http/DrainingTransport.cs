using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace Bft.Gateway;

/// <summary>A transport for Kestrel that passes on all that it has received before a connection was reset.</summary>
/// <remarks>Kestrel's own discards that, and with it the last messages of a WebSocket that closes with unread input.</remarks>
#pragma warning disable CA1812 // The host creates it.
internal sealed class DrainingTransport(IMemoryPoolFactory<byte> pools) : IConnectionListenerFactory
#pragma warning restore CA1812
{
    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) =>
        new(new Listener(Sockets.Listen((IPEndPoint)endpoint), pools.Create()));

    private sealed class Listener(Socket socket, MemoryPool<byte> pool) : IConnectionListener
    {
        public EndPoint EndPoint { get; } = socket.LocalEndPoint!;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default) =>
            await Sockets.AcceptAsync(socket, cancellationToken) is { } accepted ? new Connection(accepted, pool) : null;

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

        public ValueTask DisposeAsync()
        {
            socket.Dispose();
            return ValueTask.CompletedTask;
        }
    }

    private sealed class Connection : DefaultConnectionContext, IConnectionSocketFeature, IMemoryPoolFeature, IDuplexPipe
    {
        private const int BufferBytes = 64 * 1024;

        private readonly Pipe _input;
        private readonly Pipe _output;
        private readonly CancellationTokenSource _closed = new();
        private readonly Task _receiving;
        private readonly Task _sending;
        private volatile bool _isBroken;

        public Connection(Socket socket, MemoryPool<byte> pool)
        {
            PipeOptions options = new(pool, pauseWriterThreshold: BufferBytes, resumeWriterThreshold: BufferBytes / 2, useSynchronizationContext: false);
            (_input, _output, MemoryPool) = (new(options), new(options), pool);
            (Socket, LocalEndPoint, RemoteEndPoint) = (socket, socket.LocalEndPoint, socket.RemoteEndPoint);
            (Transport, ConnectionClosed) = (this, _closed.Token);
            Features.Set<IConnectionSocketFeature>(this);
            Features.Set<IMemoryPoolFeature>(this);
            (_receiving, _sending) = (Task.Run(ReceiveAsync), SendAsync());
        }

        public Socket Socket { get; }

        public MemoryPool<byte> MemoryPool { get; }

        public PipeReader Input => _input.Reader;

        public PipeWriter Output => _output.Writer;

        /// <summary>After a failed write, the socket stays open until its input is read, which then ends by itself.</summary>
        public override void Abort(ConnectionAbortedException abortReason) => (_isBroken ? null : Socket)?.Dispose();

        public override async ValueTask DisposeAsync()
        {
            await Input.CompleteAsync();
            await Output.CompleteAsync();
            await _sending;
            Sockets.IfOpen(() => Socket.Shutdown(SocketShutdown.Send));
            Socket.Dispose();
            await _receiving;
            _closed.Dispose();
            await base.DisposeAsync();
        }

        private async Task ReceiveAsync()
        {
            try
            {
                for (int read = 1; read > 0 && !(await _input.Writer.FlushAsync(CancellationToken.None)).IsCompleted; _input.Writer.Advance(read))
                {
                    await Socket.ReceiveAsync(Memory<byte>.Empty, CancellationToken.None); // An idle connection holds no buffer.
                    read = await Socket.ReceiveAsync(_input.Writer.GetMemory(), CancellationToken.None);
                }
            }
            catch (Exception error) when (error is SocketException or ObjectDisposedException)
            {
                // The input ends here, and the reader still gets what came before.
            }

            await _input.Writer.CompleteAsync();
            await _closed.CancelAsync();
        }

        private async Task SendAsync()
        {
            try
            {
                await using NetworkStream stream = new(Socket);
                await _output.Reader.CopyToAsync(stream, CancellationToken.None);
            }
            catch (Exception error) when (error is IOException or ObjectDisposedException)
            {
                _isBroken = true;
            }

            await _output.Reader.CompleteAsync();
        }
    }
}
