namespace Bft.Node;

/// <summary>Measures a connection's round trip with HTTP/2 pings. Thread-safe.</summary>
/// <remarks>A busy caller answers late and would seem distant, so the shortest of several samples counts.</remarks>
internal sealed class RoundTripProbe
{
    private const int SamplesMax = 32;

    private readonly Lock _lock = new();
    private long _sentAt;
    private int _samples;

    public TimeSpan Shortest { get; private set; } = TimeSpan.MaxValue;

    /// <summary>Returns true if a ping shall be sent now.</summary>
    public bool TryBegin()
    {
        lock (_lock)
        {
            bool isDue = _sentAt == 0 && _samples < SamplesMax;
            _sentAt = isDue ? TimeProvider.System.GetTimestamp() : _sentAt;
            return isDue;
        }
    }

    public void OnAnswer()
    {
        lock (_lock)
        {
            if (_sentAt != 0)
            {
                TimeSpan sample = TimeProvider.System.GetElapsedTime(_sentAt);
                (Shortest, _sentAt, _samples) = (sample < Shortest ? sample : Shortest, 0, _samples + 1);
            }
        }
    }
}
