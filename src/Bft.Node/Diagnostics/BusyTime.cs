namespace Bft.Node;

/// <summary>Adds up the time in which one thread does not wait for work. Any thread reads it.</summary>
internal sealed class BusyTime
{
    private long _ticks;

    public static long Now => TimeProvider.System.GetTimestamp();

    public double Seconds => (double)Volatile.Read(ref _ticks) / TimeProvider.System.TimestampFrequency;

    /// <param name="begun">The timestamp at which the thread took up the work that it has just finished.</param>
    public void Add(long begun) => Volatile.Write(ref _ticks, _ticks + Now - begun);
}
