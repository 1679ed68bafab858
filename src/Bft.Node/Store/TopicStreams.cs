using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>The streams of a topic of which something is stored, oldest first, and what retention has to know of them together (S2).</summary>
/// <remarks>Any thread reads the list; all else is for the thread that owns the journal.</remarks>
internal sealed class TopicStreams
{
    /// <summary>Of so few streams no order is kept: each is looked at, which costs less than an order for every idle topic.</summary>
    public const int FewMax = 8;

    private AppendList<StreamLog> _streams = new();
    private RisenStreams? _risen;
    private Orders? _orders;
    private ushort _runningAgeSeconds; // 0 for none; each idle topic has these fields, so they are kept small

    public long Count => _streams.Count;

    /// <summary>Of all of them; there is one at least.</summary>
    public Topic Topic => this[0].Header.Topic;

    /// <summary>Body bytes of all streams from their planned floors up.</summary>
    public long BodyBytes { get; set; }

    /// <summary>Something was stored since retention looked last.</summary>
    public bool IsTouched { get; set; }

    /// <summary>The number of the look at which retention decided here last.</summary>
    public uint Look { get; set; }

    /// <summary>Retention has nothing to do here up to this time, unless something is stored or the policy changes.</summary>
    public long QuietUntil { get; set; } = long.MinValue;

    /// <summary>The age limit that its data was approaching at the last look, if any. More than 18 hours count as that.</summary>
    public TimeSpan? RunningAge
    {
        get => _runningAgeSeconds == 0 ? null : TimeSpan.FromSeconds(_runningAgeSeconds);
        set => _runningAgeSeconds = value is { } age ? (ushort)Math.Clamp(age.TotalSeconds, 1, ushort.MaxValue) : default;
    }

    /// <summary>By the lowest range whose bodies are kept; null while the topic keeps all, or has few streams.</summary>
    public AgeOrder? Bodies => _orders?.Bodies;

    /// <summary>By the lowest range of which statements and certificate alone are kept, but for the one that proves the floor; null like the other.</summary>
    public AgeOrder? History => _orders?.History;

    /// <summary>Whose tips rose last; null while there are few streams. Any thread reads it.</summary>
    public RisenStreams? Risen => Volatile.Read(ref _risen);

    public StreamLog this[long index] => _streams[index];

    public void Add(StreamLog log) => _streams.Add(log);

    /// <summary>Puts all streams in their order, if they are in none yet.</summary>
    public void Order()
    {
        if (Bodies is not null)
        {
            return;
        }

        _orders = new Orders(new AgeOrder(1), new AgeOrder(2));
        for (int i = 0; i < Count; i++)
        {
            OnStored(this[i]);
        }
    }

    /// <summary>Keeps no order of few streams.</summary>
    public void Settle()
    {
        if (Count <= FewMax)
        {
            ForgetOrder();
        }
    }

    public void ForgetOrder()
    {
        _orders = null;
        for (int i = 0; i < Count; i++)
        {
            this[i].Orders = 0;
        }
    }

    /// <summary>A stream's tip rose: it is news for who reads, and what may be deleted of it is new perhaps.</summary>
    public void OnStored(StreamLog log)
    {
        if (Count > FewMax)
        {
            if (_risen is null)
            {
                Volatile.Write(ref _risen, new RisenStreams());
            }

            _risen.Add(log.Place);
        }

        if (Bodies is not null)
        {
            DeletionPlan stream = new(log);
            Bodies.Add(log, stream.OldestAt);
            History!.Add(log, stream.HistoryAt);
        }
    }

    private sealed record Orders(AgeOrder Bodies, AgeOrder History);
}
