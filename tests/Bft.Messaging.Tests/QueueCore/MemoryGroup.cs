namespace Bft.Messaging.Tests;

/// <summary>A group's topic in memory, with a retention by bytes. A test decides who leads, and which workers reach that leader.</summary>
internal sealed class MemoryGroup(long retainBytes = 4_000_000)
{
    /// <summary>What a message counts beside its payload. It is generous, so that a short test fills the retention.</summary>
    private const int OverheadBytes = 3000;

    private static readonly string Subject = new('a', 32);

    private readonly List<GroupMessage> _messages = [];
    private readonly MemberClock _clock = new();
    private int _floor;
    private long _bytes;
    private ulong _runs;

    public QueueSettings Settings { get; init; } = Usual;

    public static QueueSettings Usual { get; } =
        new(MaxAckPending: 256, MaxDeliver: 3, AckWaitMs: null, AwaitsHandlers: true) { IsGroup = true, PayloadBytesMax = 256 << 10 };

    public bool HasDeleted => _floor > 0;

    /// <summary>The last message that was written.</summary>
    public GroupMessage Last => _messages[^1];

    public Host Elect() => new(this, ++_runs, Settings with { Retention = new GroupRetention(retainBytes, AgeMs: null) });

    public Worker Hire(int handlers = 256) => new(++_runs, Settings, _clock) { Demand = handlers };

    /// <summary>Lets a leader and some workers act until they have nothing more to say, and then for so long.</summary>
    public void Run(Host host, long milliseconds, params Worker[] workers)
    {
        for (long endMs = _clock.NowMs + milliseconds; ; Pass(100))
        {
            for (int quiet = 0; quiet < 3;)
            {
                quiet = host.Step(workers) ? 0 : quiet + 1;
            }

            if (_clock.NowMs >= endMs)
            {
                return;
            }
        }
    }

    public void Pass(long milliseconds)
    {
        _clock.NowMs += milliseconds;
        _clock.WallMs += milliseconds;
    }

    private void Append(GroupMessage message)
    {
        _messages.Add(message);
        _bytes += message.Bytes;
        while (_bytes > retainBytes)
        {
            _bytes -= _messages[_floor++].Bytes;
        }
    }

    internal sealed class Host
    {
        private readonly MemoryGroup _group;
        private readonly StreamKey _stream;
        private ulong _sequence;
        private int _next;

        public Host(MemoryGroup group, ulong run, QueueSettings settings)
        {
            _group = group;
            _stream = new StreamKey(run, 0);
            Leader = new Leader(run, Subject, settings, group._clock) { MayClaim = true };
            Read(isLive: false);
            Leader.OnHistoryRead(hasJobs: true);
            Leader.Advance();
        }

        public Leader Leader { get; }

        /// <summary>Whether it can neither read nor search, although it still reaches its workers.</summary>
        public bool IsDeaf { get; set; }

        /// <summary>Adds a record to the group's topic, and returns whether there was one.</summary>
        public bool Store(OutgoingRecord? record)
        {
            foreach (byte[] part in record?.Parts ?? [])
            {
                _group.Append(new GroupMessage(_stream, _sequence++, Subject, part, part.Length + OverheadBytes, Term: record!.Term));
            }

            Leader.OnStored();
            return record is not null;
        }

        /// <summary>Returns true if a frame or a record was sent.</summary>
        public bool Step(Worker[] workers)
        {
            Leader.OnTimePassed();
            if (!IsDeaf)
            {
                Read(isLive: true);
                Leader.OnSearched(Leader.Term.Searches);
            }

            Leader.Advance();
            bool hasSent = Array.FindAll(workers, Exchange).Length > 0;
            while (Leader.Workers.TryTakeFrame() is var (_, frame))
            {
                hasSent |= workers.Any(worker => frame is Greeting greeting ? worker.OnGreeting(greeting, default) : worker.OnAnswer((Answer)frame));
            }

            return Store(Leader.TryTakeRecord()) || hasSent;
        }

        private bool Exchange(Worker worker)
        {
            worker.OnTick();
            if (worker.Session.TakeLateness() || (worker.Session.Route is not null && worker.Session.Term != Leader.Term.Id))
            {
                worker.EndSession();
            }

            GroupFrame? frame = worker.Session.Route is null ? worker.Session.Knock : worker.TryTakeReport();
            return frame is not null && Leader.Workers.OnFrame(default, default, frame) && frame is Report;
        }

        private void Read(bool isLive)
        {
            for (; _next < _group._messages.Count; _next++)
            {
                GroupMessage message = _group._messages[_next];
                if (_next < _group._floor)
                {
                    Leader.OnGap(message.Stream, message.Sequence + 1);
                }
                else
                {
                    Assert.True(Leader.OnMessage(message, isLive));
                }
            }
        }
    }
}
