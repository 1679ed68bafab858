namespace Bft.Wire.Dialing;

/// <summary>A timeout that begins again for as long as its connection keeps moving bytes, a limited number of times.</summary>
/// <remarks>A short message can wait behind a batch on a slow line, and a large one takes long by itself.</remarks>
internal sealed class ProgressTimeout : IDisposable
{
    /// <summary>Heartbeats and pings stay below this rate.</summary>
    private const int BytesPerSecondMin = 4 * 1024;

    private readonly Lock _gate = new();
    private readonly Traffic _traffic;
    private readonly TimeSpan _period;
    private readonly int _periodsMax;
    private readonly CancellationTokenSource _source;
    private readonly ITimer _timer;
    private long _bytes;
    private int _periods;
    private bool _isOver;

    /// <param name="traffic">The channel's byte counts.</param>
    /// <param name="period">How long to wait without progress.</param>
    /// <param name="cancellationToken">Also cancels <see cref="Token"/>.</param>
    /// <param name="periodsMax">How many periods it lasts at most, so that a witness cannot prolong it for ever.</param>
    /// <param name="time">The clock; null means the system's.</param>
    public ProgressTimeout(
        Traffic traffic, TimeSpan period, CancellationToken cancellationToken, int periodsMax = 6, TimeProvider? time = null)
    {
        (_traffic, _period, _periodsMax) = (traffic, period, periodsMax);
        _source = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Token = _source.Token;
        _timer = (time ?? TimeProvider.System).CreateTimer(_ => OnPeriod(), null, Timeout.InfiniteTimeSpan, period);
        Restart();
    }

    public CancellationToken Token { get; }

    /// <summary>Begins to wait for the next thing.</summary>
    public void Restart()
    {
        lock (_gate)
        {
            if (!_isOver)
            {
                (_bytes, _periods) = (_traffic.Total, 0);
                _timer.Change(_period, _period);
            }
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _isOver = true;
            _timer.Dispose();
            _source.Dispose();
        }
    }

    private void OnPeriod()
    {
        lock (_gate)
        {
            long moved = _traffic.Total - _bytes;
            _bytes += moved;
            if (!_isOver && (++_periods >= _periodsMax || moved < BytesPerSecondMin * _period.TotalSeconds))
            {
                _isOver = true;

                // The callbacks run on another thread, outside the lock.
                _ = _source.CancelAsync();
            }
        }
    }
}
