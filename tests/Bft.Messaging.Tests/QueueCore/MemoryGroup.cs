namespace Bft.Messaging.Tests;

/// <summary>A group's topic in memory, with a retention by bytes. A test decides when each member reads and writes.</summary>
internal sealed class MemoryGroup(long retainBytes)
{
    /// <summary>What a message counts beside its payload. It is generous, so that a short test fills the retention.</summary>
    private const int OverheadBytes = 3000;

    private readonly List<GroupMessage> _messages = [];
    private int _floor;
    private long _bytes;
    private ulong _runs;

    public long NowMs { get; set; }

    public bool AllowsGaps { get; init; }

    public bool IsolatesSuspects { get; init; } = true;

    public int Written => _messages.Count;

    public bool HasDeleted => _floor > 0;

    public Host Join(char topic = 'a') => new(this, ++_runs, new string(topic, 32), retainBytes);

    /// <summary>Lets the members exchange records until none has more to say.</summary>
    public void Settle(params Host[] hosts)
    {
        for (int before = -1; before != Written;)
        {
            before = Written;
            Array.ForEach(hosts, host => host.Step());
        }
    }

    private void ApplyRetention()
    {
        while (_bytes > retainBytes)
        {
            _bytes -= _messages[_floor++].Bytes;
        }
    }

    internal sealed class Host
    {
        private readonly MemoryGroup _group;
        private readonly StreamKey _stream;
        private readonly string _subject;
        private ulong _sequence;
        private int _next;

        public Host(MemoryGroup group, ulong run, string subject, long retainBytes)
        {
            (_group, _stream, _subject) = (group, new StreamKey(run, 0), subject);
            QueueSettings settings = new(MaxAckPending: 256, MaxDeliver: 3, AckWaitMs: null, AwaitsHandlers: true)
            {
                PayloadBytesMax = 256 << 10,
                Retention = new GroupRetention(retainBytes, AgeMs: null),
                IsolatesSuspects = group.IsolatesSuspects,
                AllowsGaps = group.AllowsGaps,
            };
            Member = new QueueMember(run, subject, settings, isGroup: true);
            Member.Dispatcher.Demand = 256;
            Read(isLive: false);
            Member.OnHistoryRead(hasJobs: true);
        }

        public QueueMember Member { get; }

        public void Step()
        {
            Read(isLive: true);
            Member.OnCaughtUp(Member.CatchUps);
            Store(Next());
        }

        public OutgoingRecord? Next()
        {
            Member.SetTime(_group.NowMs, _group.NowMs);
            Member.OnTick();
            return Member.TryTakeRecord();
        }

        public void Store(OutgoingRecord? record)
        {
            foreach (byte[] part in record?.Parts ?? [])
            {
                _group._messages.Add(new GroupMessage(_stream, _sequence++, _subject, part, part.Length + OverheadBytes));
                _group._bytes += part.Length + OverheadBytes;
            }

            Member.OnStored();
            _group.ApplyRetention();
        }

        public void Read(bool isLive)
        {
            Member.SetTime(_group.NowMs, _group.NowMs);
            for (; _next < _group.Written; _next++)
            {
                GroupMessage message = _group._messages[_next];
                if (_next < _group._floor)
                {
                    Member.OnGap(message.Stream, message.Sequence + 1);
                }
                else
                {
                    Assert.True(Member.OnMessage(message, isLive));
                }
            }
        }
    }
}
