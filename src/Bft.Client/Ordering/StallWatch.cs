using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>Tells the application why it waits for an order, after some seconds and then less and less often.</summary>
internal sealed class StallWatch(BftClient client, Topic topic) : IDisposable
{
    /// <summary>The orderers replace a failed leader within this time.</summary>
    private const long FirstMs = 5000;

    private const long IntervalMaxMs = 300_000;

    private long? _dueMs;
    private long _intervalMs;
    private bool _hasReported;

    /// <summary>Returns the notice that it has given, if any.</summary>
    /// <param name="isWaiting">Whether a batch seems to have no position.</param>
    /// <param name="lacksCut">Whether the reader has found a later cut, and not the next one.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async ValueTask<OrderStalled?> CheckAsync(bool isWaiting, bool lacksCut, CancellationToken cancellationToken)
    {
        if (!isWaiting && !lacksCut)
        {
            OnProgress();
            return null;
        }

        long nowMs = client.Time.MonotonicMs;
        if (_dueMs is null)
        {
            _intervalMs = FirstMs;
            _dueMs = nowMs + FirstMs - OrderedReader.IdleMs;
        }

        if (nowMs < _dueMs)
        {
            return null;
        }

        _intervalMs = Math.Min(4 * _intervalMs, IntervalMaxMs);
        _dueMs = nowMs + _intervalMs;
        if (await FindReasonAsync(lacksCut, cancellationToken).ConfigureAwait(false) is not { } reason)
        {
            return null;
        }

        OrderStalled stall = new(topic, reason);
        _hasReported = true;
        client.Stalls[this] = stall;
        client.Notify(stall);
        return stall;
    }

    /// <summary>The caller has got what it waited for.</summary>
    public void OnProgress()
    {
        _dueMs = null;
        if (_hasReported)
        {
            Dispose();
            client.Notify(new OrderResumed(topic));
        }
    }

    public void Dispose()
    {
        _hasReported = false;
        client.Stalls.TryRemove(this, out _);
    }

    private async Task<string?> FindReasonAsync(bool lacksCut, CancellationToken cancellationToken)
    {
        try
        {
            return lacksCut
                ? "Its records lack the next cut, which an orderer that is down may still publish."
                : (await OrderSurvey.TakeAsync(client, topic, hasWaited: true, cancellationToken).ConfigureAwait(false)).WhyStalled;
        }
        catch (TooFewAnswersException)
        {
            return null; // The client reports the missing witnesses itself.
        }
    }
}
