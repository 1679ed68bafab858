using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>X3: tells the peers what is purged here, and finds what they have purged.</summary>
internal sealed class PurgeExchange(PurgedTopics purged)
{
    private const int PerTickMax = 32;
    private const int RepeatTicks = 50;
    private const int ReportsPerPeerMax = 16_384;

    private readonly Dictionary<Topic, PurgeReports> _reports = []; // bound: ReportsPerPeerMax for each peer
    private readonly int[] _reportCounts = new int[CommitteeSize.Max];
    private readonly int?[] _told = new int?[CommitteeSize.Max]; // null once a peer has been told all
    private readonly Queue<PurgeMark> _news = new(); // bound: the purges
    private readonly OrderedDictionary<Topic, ulong> _believed = []; // bound: the topics of the reports
    private long _tick;

    public bool HasReports => _reports.Count > 0;

    /// <summary>All that is left is the reminder each second.</summary>
    public bool IsIdle => !HasReports && _news.Count == 0 && (purged.Count == 0 || Array.TrueForAll(_told, static told => told is null));

    public ulong HighestIn(Topic topic, IEnumerable<Committee> committees) =>
        _reports.TryGetValue(topic, out PurgeReports? reports) ? committees.SelectMany(one => one.Members).Max(reports.Of) : 0;

    public void OnPeerConnected(WitnessIndex peer) => _told[peer.Value] = 0;

    public void OnPurged(PurgeMark mark)
    {
        _news.Enqueue(mark);
        Drop(mark);
    }

    /// <summary>A member that was faulty under its old key must not add to the faults of the new committee.</summary>
    public void OnCommittee()
    {
        _reports.Clear();
        Array.Clear(_reportCounts);
    }

    public void OnReport(WitnessIndex peer, PurgeMark mark, IEnumerable<Committee> committees)
    {
        PurgeReports reports = _reports.GetValueOrDefault(mark.Topic) ?? new PurgeReports();
        bool isFirst = reports.Of(peer) == 0;

        // A peer at its bound can still add its word to that of others, or two full lists would never agree.
        if (mark.Counter <= purged.CounterOf(mark.Topic)
            || (_reportCounts[peer.Value] >= ReportsPerPeerMax && !reports.Witnesses.Any()))
        {
            return;
        }

        _reportCounts[peer.Value] += isFirst ? 1 : 0;
        (_reports[mark.Topic] = reports).Set(peer, mark.Counter);
        if (committees.Max(reports.BelievedBy) is var believed && believed > purged.CounterOf(mark.Topic))
        {
            _believed[mark.Topic] = Math.Max(believed, _believed.GetValueOrDefault(mark.Topic));
        }
    }

    /// <summary>Returns the purges that the peers have proved since the last tick.</summary>
    public PurgeMark[] OnTick(WitnessEffects effects)
    {
        for (int peer = 0; peer < _told.Length && purged.Count > 0; peer++)
        {
            if (_told[peer] is { } told)
            {
                WitnessIndex? to = new WitnessIndex(peer);
                effects.PeerPurges.AddRange(purged.From(told).Take(PerTickMax).Select(mark => (to, mark)));
                _told[peer] = told + PerTickMax < purged.Count ? told + PerTickMax : null;
            }
        }

        for (int left = PerTickMax; left > 0 && _news.TryDequeue(out PurgeMark mark); left--)
        {
            effects.PeerPurges.Add((null, mark));
        }

        if (purged.Count > 0 && ++_tick % RepeatTicks == 0)
        {
            effects.PeerPurges.Add((null, purged[(int)(_tick / RepeatTicks % purged.Count)]));
        }

        PurgeMark[] believed = [.. _believed.Select(one => new PurgeMark(one.Key, one.Value))];
        _believed.Clear();
        return believed;
    }

    /// <summary>Higher reports stay. Otherwise a liar could erase each of them by naming a low counter.</summary>
    private void Drop(PurgeMark made)
    {
        if (!_reports.TryGetValue(made.Topic, out PurgeReports? reports))
        {
            return;
        }

        foreach (WitnessIndex peer in reports.Witnesses.Where(peer => reports.Of(peer) <= made.Counter).ToArray())
        {
            reports.Remove(peer);
            _reportCounts[peer.Value]--;
        }

        if (!reports.Witnesses.Any())
        {
            _reports.Remove(made.Topic);
        }
    }
}
