using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Client;

// What a purge of its topic means to a publisher. Rule X5.
internal sealed partial class PublisherDriver
{
    private PurgeClaims _purges = new();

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
