using Bft.Crypto;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node;

/// <summary>Writes one call's replies, and ends it when its key makes the witness hold too much that it does not read.</summary>
/// <param name="writer">The call's.</param>
/// <param name="slow">Who waits for readers.</param>
/// <param name="reader">Whose call it is.</param>
/// <param name="abort">Ends the call without a word: a status would wait behind all that is not read, and that in memory.</param>
internal sealed class BoundedWriter<T>(IServerStreamWriter<T> writer, SlowReaders slow, PublicKey reader, Action abort) : IServerStreamWriter<T>
    where T : class, IFrame
{
    public WriteOptions? WriteOptions
    {
        get => writer.WriteOptions;
        set => writer.WriteOptions = value;
    }

    /// <exception cref="RpcException">The call ends.</exception>
    public Task WriteAsync(T message)
    {
        Task written = writer.WriteAsync(message);
        return written.IsCompletedSuccessfully ? written : WaitAsync(written, FrameBytes.Of(message));
    }

    public Task WriteAsync(T message, CancellationToken cancellationToken) => WriteAsync(message).WaitAsync(cancellationToken);

    private async Task WaitAsync(Task written, int bytes)
    {
        using SlowReaders.Wait wait = slow.Begin(reader, bytes);
        if (await Task.WhenAny(written, wait.Ended) != written)
        {
            abort();
            throw new RpcException(new Status(StatusCode.ResourceExhausted,
                "SLOW_CONSUMER: too much data is waiting for this key, or for its organisation, to read it."));
        }

        await written;
    }
}
