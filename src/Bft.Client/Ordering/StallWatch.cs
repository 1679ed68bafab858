using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>Tells the application why it waits for an order, after some seconds and then less and less often.</summary>
internal sealed class StallWatch(BftClient client, Topic topic)
{
    /// <summary>The orderers replace a failed leader within this time.</summary>
    private const long FirstMs = 5000;

    private const long IntervalMaxMs = 300_000;

    private long? _dueMs;
    private long _intervalMs;

    /// <param name="isWaiting">Whether a batch seems to have no position.</param>
    /// <param name="lacksCut">Whether the reader has found a later cut, and not the next one.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async ValueTask CheckAsync(bool isWaiting, bool lacksCut, CancellationToken cancellationToken)
    {
        long nowMs = client.Time.MonotonicMs;
        isWaiting |= lacksCut;
        if (!isWaiting || _dueMs is null)
        {
            _intervalMs = FirstMs;
            _dueMs = isWaiting ? nowMs + FirstMs - OrderedReader.IdleMs : null;
        }
        else if (nowMs >= _dueMs)
        {
            _intervalMs = Math.Min(4 * _intervalMs, IntervalMaxMs);
            _dueMs = nowMs + _intervalMs;
            try
            {
                string? reason = lacksCut
                    ? "Its records lack the next cut, which an orderer that is down may still publish."
                    : (await OrderSurvey.TakeAsync(client, topic, hasWaited: true, cancellationToken).ConfigureAwait(false)).WhyStalled;
                if (reason is not null)
                {
                    client.Notify(new OrderStalled(topic, reason));
                }
            }
            catch (TooFewAnswersException)
            {
                // The client reports the missing witnesses itself.
            }
        }
    }
}
