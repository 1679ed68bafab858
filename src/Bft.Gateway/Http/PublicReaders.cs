using System.Net;
using System.Threading.RateLimiting;

namespace Bft.Gateway;

/// <summary>Bounds the requests that need no login, for each address and in all. Thread-safe.</summary>
internal sealed class PublicReaders(Limits limits) : IDisposable
{
    private readonly PartitionedRateLimiter<IPAddress> _open = PartitionedRateLimiter.Create<IPAddress, string>(address =>
        RateLimitPartition.GetConcurrencyLimiter(NetworkOf(address), _ => new() { PermitLimit = limits.PublicPerAddress }));

    private readonly PartitionedRateLimiter<IPAddress> _rate = PartitionedRateLimiter.Create<IPAddress, string>(address =>
        RateLimitPartition.GetTokenBucketLimiter(NetworkOf(address), _ => new()
        {
            TokenLimit = 4 * limits.PublicPerAddress,
            TokensPerPeriod = limits.PublicPerAddress,
            ReplenishmentPeriod = TimeSpan.FromSeconds(1),
        }));

    private readonly ConcurrencyLimiter _all = new(new() { PermitLimit = limits.PublicReaders });

    /// <exception cref="Problem">A limit is reached.</exception>
    public async Task RunAsync(IPAddress address, Func<Task> request)
    {
        using RateLimitLease rate = _rate.AttemptAcquire(address), open = _open.AttemptAcquire(address);
        if (!rate.IsAcquired || !open.IsAcquired)
        {
            throw new Problem(429, $"One address may have {limits.PublicPerAddress} requests open, and begin as many a second. "
                + "That is the limit public-per-address.");
        }

        using RateLimitLease all = _all.AttemptAcquire();
        await (all.IsAcquired ? request() : throw new Problem(503, "The gateway is at its limit public-readers. Try again later."));
    }

    public void Dispose()
    {
        _open.Dispose();
        _rate.Dispose();
        _all.Dispose();
    }

    /// <summary>One host can have all addresses of an IPv6 /64.</summary>
    public static string NetworkOf(IPAddress address)
    {
        byte[] bytes = (address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address).GetAddressBytes();
        return Convert.ToHexString(bytes.AsSpan(0, Math.Min(bytes.Length, 8)));
    }
}
