using Bft.Configuration;
using Bft.Crypto;

namespace Bft.Node;

/// <summary>
/// D8: the rates and the weight that all clients of one organisation share, so that more keys gain it nothing.
/// </summary>
internal sealed class OrganisationQuota(TimeProvider clock)
{
    private readonly ClientQuota _rates = new(clock);
    private readonly Dictionary<PublicKey, (int Frames, int Weight)> _active = []; // bound: the open calls
    private long _weights;

    /// <inheritdoc cref="ClientQuota.PayAsync"/>
    public ValueTask<bool> PayAsync(PublishCost cost, Organisation limits, CancellationToken cancellationToken) =>
        _rates.PayAsync(
        cost,
        new ClientEntry(limits.Name, default)
        {
            MessagesPerSecond = limits.MessagesPerSecond,
            BytesPerSecond = limits.BytesPerSecond,
        },
        cancellationToken);

    /// <summary>
    /// Counts a key's frame, and returns the sum of the weights of all keys that have one. The caller holds the queue's
    /// lock.
    /// </summary>
    public long Enter(PublicKey key, int weight)
    {
        (int frames, int before) = _active.GetValueOrDefault(key);
        _active[key] = (frames + 1, weight);
        return _weights += weight - before;
    }

    public void Leave(PublicKey key)
    {
        (int frames, int weight) = _active[key];
        _active[key] = (frames - 1, weight);
        if (frames == 1)
        {
            _active.Remove(key);
            _weights -= weight;
        }
    }
}
