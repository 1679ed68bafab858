using Bft.Wire;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node;

/// <summary>Writes what is served to one call. A slow reader stops its own call and nobody else's.</summary>
/// <param name="writer">Of a subscription or a fetch.</param>
/// <param name="timeout">R6: a write that makes no progress for so long ends the call.</param>
/// <param name="time">The clock.</param>
/// <param name="progress">Changes whenever the reader has taken part of what was written.</param>
internal sealed class RangeWriter<T>(IServerStreamWriter<T> writer, TimeSpan timeout, TimeProvider time, Func<int>? progress = null)
    where T : class, IFrame
{
    /// <summary>One write lasts at most this many timeouts, because a reader can fake its progress.</summary>
    private const int TimeoutsMax = 8;

    private static readonly WriteOptions Gather = new(WriteFlags.BufferHint);
    private static readonly WriteOptions Send = new();

    /// <summary>Is told the size of each body that is written.</summary>
    public Action<int>? OnServed { get; init; }

    /// <summary>Returns the bytes that the object store has sent so far.</summary>
    public Func<long> StoreBytes { get; init; } = static () => 0;

    /// <returns>Whether there was anything.</returns>
    public async ValueTask<bool> WriteAsync(IEnumerable<Served<T>> frames, CancellationToken cancellationToken)
    {
        bool any = false;
        foreach (Served<T> served in frames)
        {
            any = true;
            cancellationToken.ThrowIfCancellationRequested();
            if (served.Pending is { } pending)
            {
                await WaitForStoreAsync(pending);
                continue;
            }

            // gRPC may read the body at any time until the write ends. The marshaller knows when it has been copied,
            // and releases it then, so that a slow reader does not hold it twice.
            PooledBuffer? body = PooledBuffer.Of(served.Frame);
            body?.ReleaseWhenEncoded = true;
            OnServed?.Invoke((served.Frame as BodyFrame)?.Body.Length ?? (served.Frame as BatchFrame)?.Batch.Body.Length ?? 0);
            await WriteAsync(served.Frame, served.IsLast);
            body?.Dispose();
        }

        return any;
    }

    /// <exception cref="RpcException">The reader is too slow.</exception>
    public async ValueTask WriteAsync(T frame, bool isLast = true)
    {
        writer.WriteOptions = isLast ? Send : Gather;
        Task written = writer.WriteAsync(frame);
        if (written.IsCompletedSuccessfully)
        {
            return;
        }

        try
        {
            await WaitWhileReadAsync(written);
        }
        catch (TimeoutException)
        {
            string why = $"the client read nothing for {timeout.TotalSeconds:0.#} s; resume from the cursor";
            await EndAsync(written, why);
            throw new RpcException(new Status(StatusCode.ResourceExhausted, $"SLOW_CONSUMER: {why}."));
        }
    }

    /// <summary>R4: tells the reader why nothing comes, or it would go from one slow store to the next.</summary>
    private async Task WaitForStoreAsync(Task read)
    {
        TimeSpan interval = TimeSpan.FromMilliseconds(HeartbeatFrame.StoreWaitMs);
        try
        {
            for (long told = StoreBytes(), now; ; told = now)
            {
                await read.WaitAsync(interval, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                now = StoreBytes();
                if (read.IsCompleted || new HeartbeatFrame { StoreBytes = (ulong)(now - told) } is not T heartbeat)
                {
                    return;
                }

                await WriteAsync(heartbeat);
            }
        }
        finally
        {
            // A cancelled call waits too, so that the limit on calls also bounds the reads. The enumerator throws.
            await read.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task WaitWhileReadAsync(Task written)
    {
        for (int timeouts = 1; ; timeouts++)
        {
            int? before = progress?.Invoke();
            try
            {
                await written.WaitAsync(timeout, time);
                return;
            }
            catch (TimeoutException) when (!written.IsFaulted && timeouts < TimeoutsMax && progress?.Invoke() != before)
            {
                // The reader is on a slow line.
            }
        }
    }

    /// <summary>The end frame waits behind what is not taken: a reader that comes back finds it there; one that does not only has the status.</summary>
    private async Task EndAsync(Task written, string why)
    {
        if ((object)new EndFrame(EndReason.SlowConsumer, why) is T end)
        {
            try
            {
                await written.WaitAsync(timeout, time);
                writer.WriteOptions = Send;
                await writer.WriteAsync(end).WaitAsync(timeout, time);
            }
            catch (TimeoutException)
            {
                // It never read.
            }
        }
    }
}
