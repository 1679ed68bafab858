namespace Bft.Node;

/// <summary>Sizes the HTTP/2 receive window of one call by its bandwidth-delay product. One thread at a time uses it.</summary>
/// <remarks>
/// The window follows what the witness has read in a round trip, and not what the caller has sent. A call that waits
/// for admission therefore gets a small one. It shrinks when credit is withheld, because HTTP/2 cannot take any back.
/// </remarks>
internal sealed class ReceiveWindow(int bytesMin, int bytesMax)
{
    /// <summary>A call that is limited only by its window gets this many times as much in the next round trip.</summary>
    private const int Gain = 4;

    /// <summary>A caller can delay its hello to claim any distance.</summary>
    private static readonly TimeSpan RoundTripMax = TimeSpan.FromMilliseconds(600);

    private readonly int _updateBytesMin = bytesMin / 2;
    private long _credit = bytesMin; // granted and not read yet
    private long _readNow;
    private long _readBefore;
    private TimeSpan _periodBegun;

    /// <summary>The time from the challenge to the hello, or a shorter ping. Until it is set, the window stays at its minimum.</summary>
    public TimeSpan RoundTrip
    {
        get;
        set => field = value < RoundTripMax ? value : RoundTripMax;
    }

    /// <summary>Counts bytes that the witness has read, and returns the credit to send, which is often 0.</summary>
    /// <param name="bytes">How many were read.</param>
    /// <param name="now">A clock that only rises.</param>
    /// <param name="isMemoryShort">Whether so much lies unread on the witness that all windows must shrink.</param>
    public int OnRead(long bytes, TimeSpan now, bool isMemoryShort)
    {
        TimeSpan elapsed = now - _periodBegun;
        if (elapsed >= RoundTrip)
        {
            _readBefore = RoundTrip == TimeSpan.Zero ? 0 : (long)(_readNow * (RoundTrip / elapsed));
            (_readNow, _periodBegun) = (0, now);
        }

        _readNow += bytes;
        _credit -= bytes;
        long wanted = isMemoryShort || RoundTrip == TimeSpan.Zero ? 0 : Gain * Math.Max(_readNow, _readBefore);
        long more = Math.Max(bytesMin, Math.Min(wanted, bytesMax)) - _credit;
        if (more < _updateBytesMin)
        {
            return 0;
        }

        _credit += more;
        return (int)more;
    }
}
