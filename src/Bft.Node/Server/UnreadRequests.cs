namespace Bft.Node;

/// <summary>Counts, for each call of a connection, the body bytes that arrived and were not taken, and its credit.</summary>
/// <param name="streamsMax">The most calls that are counted.</param>
/// <param name="initialCredit">What a call may send before it is granted more.</param>
internal sealed class UnreadRequests(int streamsMax, int initialCredit)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<int, Counts> _streams = []; // bound: streamsMax
    private long _bytes;
    private int _highestBegun;
    private bool _isClosed;

    /// <summary>Unit: bytes.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>A request is served.</summary>
    public void Begin(int stream)
    {
        lock (_lock)
        {
            _highestBegun = Math.Max(_highestBegun, stream);
            if (!_isClosed)
            {
                _streams.TryAdd(stream, new Counts());
            }
        }
    }

    /// <returns>What it adds; 0 for a stream that has ended, whose rest is dropped as it comes. Null when there are too many streams.</returns>
    public long? Add(int stream, int bytes, out bool isBeyondWindow)
    {
        lock (_lock)
        {
            isBeyondWindow = false;
            if (!_streams.TryGetValue(stream, out Counts? counts))
            {
                if (_isClosed || stream <= _highestBegun)
                {
                    return 0;
                }

                if (_streams.Count >= streamsMax)
                {
                    return null;
                }

                _streams[stream] = counts = new Counts();
            }

            counts.Unread += bytes;
            counts.BeyondGrants += bytes;
            isBeyondWindow = counts.BeyondGrants > initialCredit;
            _bytes += bytes;
            return bytes;
        }
    }

    /// <returns>False if the call has ended.</returns>
    public bool TryGrant(int stream, int bytes)
    {
        lock (_lock)
        {
            Counts? counts = _streams.GetValueOrDefault(stream);
            counts?.BeyondGrants -= bytes;
            return counts is not null;
        }
    }

    /// <returns>What it gives back.</returns>
    public long Take(int stream, long bytes)
    {
        lock (_lock)
        {
            if (!_streams.TryGetValue(stream, out Counts? counts))
            {
                return 0;
            }

            long taken = Math.Min(bytes, counts.Unread);
            counts.Unread -= taken;
            _bytes -= taken;
            return taken;
        }
    }

    /// <summary>Nobody reads the stream any more.</summary>
    /// <returns>What it gives back.</returns>
    public long End(int stream)
    {
        lock (_lock)
        {
            long unread = _streams.Remove(stream, out Counts? counts) ? counts.Unread : 0;
            _bytes -= unread;
            return unread;
        }
    }

    /// <summary>The connection is over.</summary>
    /// <returns>What it gives back.</returns>
    public long Close()
    {
        lock (_lock)
        {
            long bytes = _bytes;
            _streams.Clear();
            _bytes = 0;
            _isClosed = true;
            return bytes;
        }
    }

    private sealed class Counts
    {
        public long Unread { get; set; }

        /// <summary>What arrived, less what was granted.</summary>
        public long BeyondGrants { get; set; }
    }
}
