namespace Bft.Bench.Planning;

/// <summary>Something that does one job after the other: processors, a link, a disk.</summary>
/// <remarks>The oldest batch goes first, because a real party finishes what it has admitted before it reads on.</remarks>
/// <param name="line">The time.</param>
/// <param name="servers">Jobs at a time; a fraction is rounded up, and makes all of them slower.</param>
/// <param name="commits">Waiting jobs go together, and cost this once (a disk's flush); null when each job goes alone.</param>
internal sealed class Station(EventLine line, double servers, double? commits = null)
{
    /// <summary>A commit takes no further job once it lasts as long as this many flushes.</summary>
    private const int FlushesPerCommitMax = 10;

    private readonly PriorityQueue<(Func<double> Seconds, Action Done), (long Batch, long Arrival)> _waiting = new();
    private readonly int _places = (int)Math.Ceiling(servers);
    private readonly double _speed = servers / Math.Ceiling(servers);
    private long _arrivals;
    private int _busy;
    private double _since;
    private double _area; // batches and seconds

    /// <summary>Waiting or served, now.</summary>
    public int Count { get; private set; }

    /// <summary>The same on average since the start.</summary>
    public double Mean => line.Now > 0 ? (_area + (Count * (line.Now - _since))) / line.Now : 0;

    /// <summary>Queues a job, whose duration is asked for when it begins.</summary>
    public void Do(long batch, Func<double> seconds, Action done)
    {
        Counted(1);
        _waiting.Enqueue((seconds, done), (batch, _arrivals++));
        Begin();
    }

    private void Begin()
    {
        while (_busy < _places && _waiting.Count > 0)
        {
            List<Action> done = [];
            double time = commits ?? 0;
            do
            {
                (Func<double> seconds, Action one) = _waiting.Dequeue();
                time += seconds() / _speed;
                done.Add(one);
            }
            while (time < commits * FlushesPerCommitMax && _waiting.Count > 0);

            _busy++;
            line.After(time, () =>
            {
                _busy--;
                Counted(-done.Count);
                done.ForEach(one => one());
                Begin();
            });
        }
    }

    private void Counted(int change)
    {
        _area += Count * (line.Now - _since);
        _since = line.Now;
        Count += change;
    }
}
