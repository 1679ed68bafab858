using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Client;

// What a purge of its topic means to a publisher. Rule X5.
internal sealed partial class PublisherDriver
{
    private const int IdleTicks = 25;

    private PurgeClaims _purges = new();
    private long? _certifiedAt;

    /// <summary>Tells whether the cluster has a directory.</summary>
    public Func<bool>? MayBePurged { get; set; }

    /// <summary>After a crash and a purge, a batch without its certificate would be published again.</summary>
    private bool MustSaveCertificates => _ticks - _certifiedAt >= IdleTicks && MayBePurged?.Invoke() == true;

    private void OnPurge(WitnessIndex witness, ulong counter)
    {
        _purges.Set(witness, counter);
        if (IsEnded || _purges.BelievedBy(_committee) is not (> 0 and var believed))
        {
            return;
        }

        _recovery.OnPurged(believed);
        if (_role is { } role && _recovery.IsPurged(role.Header.Incarnation))
        {
            // Unlike after "full", a new incarnation is sure to help, so it does not wait for a timeout.
            (_callForNew, _newNotBefore) = (RefusalReason.Retired, 0);
            BeginAgain();
            _recovery.OnPurged(believed);
        }
    }
}
