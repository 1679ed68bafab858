using System.Threading.RateLimiting;

namespace Bft.Gateway;

/// <summary>Bounds the memory of the large packets and bodies that are being received. Thread-safe.</summary>
/// <remarks>
/// Only bytes that have arrived count, so slow senders take little. When the memory is used up, a few uploads at a time
/// go on, because all might otherwise wait for each other.
/// </remarks>
internal sealed class UploadBudget(Limits limits) : IDisposable
{
    private const int BeyondBudget = 16;

    private readonly ConcurrencyLimiter _beyond =
        new(new() { PermitLimit = (int)limits.Scaled(BeyondBudget), QueueLimit = int.MaxValue }); // bound: the connections
    private readonly long _bytesMax = limits.UploadBytes;
    private long _bytes;

    public void Dispose() => _beyond.Dispose();

    /// <summary>One packet or body. It is not thread-safe.</summary>
    internal sealed class Upload(UploadBudget budget) : IDisposable
    {
        private RateLimitLease? _permit;
        private long _bytes;

        /// <summary>Notes how many bytes have arrived, and waits until more may be received.</summary>
        public async ValueTask OnReceivedAsync(long bytes, CancellationToken cancellationToken)
        {
            long total = Interlocked.Add(ref budget._bytes, bytes - Interlocked.Exchange(ref _bytes, bytes));
            if (bytes > Limits.GuaranteedBytes && total > budget._bytesMax)
            {
                _permit ??= await budget._beyond.AcquireAsync(1, cancellationToken);
            }
        }

        public void Dispose()
        {
            Interlocked.Add(ref budget._bytes, -Interlocked.Exchange(ref _bytes, 0));
            _permit?.Dispose();
        }
    }
}
