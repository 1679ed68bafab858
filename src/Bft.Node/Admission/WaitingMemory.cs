using Grpc.Core;

namespace Bft.Node;

/// <summary>Bounds the memory of the frames that wait for admission, over all publish calls. Thread-safe.</summary>
/// <remarks>
/// A frame is already in memory when its size is known, so the only way to free it is to end its call. The publisher
/// then reconnects and sends it again. Small frames are always accepted, so that large ones cannot keep them out.
/// </remarks>
/// <param name="bytesMax">At least the largest message.</param>
/// <param name="share">D8: the share of one party, which then replaces the bound for all calls.</param>
internal sealed class WaitingMemory(long bytesMax, SharedLimit.Share? share = null)
{
    public const int SmallBytesMax = 16 * 1024;

    private long _bytes;

    /// <summary>While this is false, a call that has a frame waiting should not read another.</summary>
    public bool HasRoom => share?.HasPlenty ?? Volatile.Read(ref _bytes) < bytesMax / 2;

    /// <exception cref="RpcException">The frame does not fit.</exception>
    public void Take(long bytes)
    {
        share?.Add(bytes);
        long all = Interlocked.Add(ref _bytes, bytes);
        if ((share?.IsExceededBy(bytes) ?? all > bytesMax) && bytes > SmallBytesMax)
        {
            Free(bytes);
            string why = share?.Refusal ?? "The witness has no memory for more batches that wait for admission.";
            throw new RpcException(new Status(StatusCode.Unavailable, $"{why} Open the call again."));
        }
    }

    public void Free(long bytes)
    {
        share?.Add(-bytes);
        Interlocked.Add(ref _bytes, -bytes);
    }
}
