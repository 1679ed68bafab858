namespace Bft.Node;

/// <summary>Tokens for frames that carry nothing. Time earns them, and so does the data that the witness sends.</summary>
internal sealed class FrameBudget(EdgeLimits limits)
{
    /// <summary>A reader may answer one DATA frame with a ping and with updates of both windows. One more is spare.</summary>
    private const int TokensPerDataFrame = 4;

    private double _used;
    private long _at;
    private long _earned;
    private long _sentFrames;

    /// <param name="isKnown">Whether the connection has authenticated. Only then does data earn tokens.</param>
    /// <param name="sentFrames">The filled DATA frames that the witness has sent on the connection so far.</param>
    /// <param name="nowMs">A clock that only rises.</param>
    public bool TryTake(bool isKnown, long sentFrames, long nowMs)
    {
        int perSecond = isKnown ? limits.FramesPerSecond : limits.UnauthenticatedFramesPerSecond;
        long burst = (long)perSecond * EdgeLimits.FrameBurstSeconds;

        // The savings are limited, or one long download would pay for a long flood.
        _earned = isKnown ? Math.Min(burst, _earned + ((sentFrames - _sentFrames) * TokensPerDataFrame)) : 0;
        _sentFrames = sentFrames;
        if (_earned > 0)
        {
            _earned--;
            return true;
        }

        _used = Math.Max(0, _used - ((nowMs - _at) * perSecond / 1000.0)) + 1;
        _at = nowMs;
        return _used <= burst;
    }
}
