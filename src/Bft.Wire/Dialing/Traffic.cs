using System.Runtime.CompilerServices;

namespace Bft.Wire.Dialing;

/// <summary>Counts the bytes on all connections of one channel, so that timeouts can measure progress.</summary>
internal sealed class Traffic
{
    private long _received;
    private long _sent;

    public long Received => Volatile.Read(ref _received);

    /// <summary>The bytes in both directions.</summary>
    public long Total => Received + Volatile.Read(ref _sent);

    /// <summary>Counts bytes that were not read through a stream of <see cref="Count"/>.</summary>
    public void OnReceived(int bytes) => Interlocked.Add(ref _received, bytes);

    /// <summary>Returns a stream that counts here and owns <paramref name="connection"/>.</summary>
    public Stream Count(Stream connection) => new CountingStream(connection, this);

    private sealed class CountingStream(Stream inner, Traffic traffic) : SequentialStream
    {
        public override bool CanRead => inner.CanRead;

        public override bool CanWrite => inner.CanWrite;

        public override int Read(byte[] buffer, int offset, int count) => OnRead(inner.Read(buffer, offset, count));

        public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
            ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

        [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            OnRead(await inner.ReadAsync(buffer, cancellationToken).ConfigureAwait(false));

        public override void Write(byte[] buffer, int offset, int count)
        {
            Interlocked.Add(ref traffic._sent, count);
            inner.Write(buffer, offset, count);
        }

        public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
            WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

        // A write is counted when it begins, which is after the previous one has ended.
        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            Interlocked.Add(ref traffic._sent, buffer.Length);
            return inner.WriteAsync(buffer, cancellationToken);
        }

        public override void Flush() => inner.Flush();

        public override Task FlushAsync(CancellationToken cancellationToken) => inner.FlushAsync(cancellationToken);

        protected override void Dispose(bool disposing)
        {
            if (disposing)
            {
                inner.Dispose();
            }

            base.Dispose(disposing);
        }

        private int OnRead(int count)
        {
            traffic.OnReceived(count);
            return count;
        }
    }
}
