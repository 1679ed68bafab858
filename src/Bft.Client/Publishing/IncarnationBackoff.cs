using Bft.Protocol.Publishing;

namespace Bft.Client;

/// <summary>P6: spaces the new incarnations of a publisher that the witnesses refuse. Times are in ticks.</summary>
/// <remarks>
/// W11: full witnesses make room at different moments within 30 s. A publisher with a shorter timeout could get each
/// witness's acks in another incarnation for ever, so its wait doubles up to the default.
/// </remarks>
internal sealed class IncarnationBackoff(int timeoutTicks)
{
    private long _notBefore;
    private int _fullWaitTicks; // 0 unless "full" has caused a new incarnation since the last covered batch

    /// <summary>Returns whether a new incarnation may begin now, and if so starts the wait for the next.</summary>
    public bool TryBegin(long now, bool isFull)
    {
        if (now < _notBefore)
        {
            return false;
        }

        if (isFull)
        {
            _fullWaitTicks = Math.Min(Math.Max(2 * _fullWaitTicks, timeoutTicks), PublisherTimeouts.Default.RetiredTicks);
        }

        _notBefore = now + Math.Max(timeoutTicks, isFull ? _fullWaitTicks : 0);
        return true;
    }

    public void EndWait() => _notBefore = 0;

    public void OnCovered() => _fullWaitTicks = 0;
}
