using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>X3: tells the peers what is purged here, and finds what they have purged.</summary>
internal sealed class PurgeExchange(PurgedTopics purged)
{
    private const int PerTickMax = 32;
    private const int RepeatTicks = 50;
    private const int ClaimsPerPeerMax = 16_384;

    private readonly Dictionary<Topic, PurgeClaims> _claims = []; // bound: ClaimsPerPeerMax for each peer
    private readonly int[] _claimCounts = new int[CommitteeSize.Max];
    private readonly int?[] _told = new int?[CommitteeSize.Max]; // null once a peer has been told all
    private readonly Queue<PurgeMark> _news = new(); // bound: the purges
    private readonly OrderedDictionary<Topic, ulong> _believed = []; // bound: the topics of the claims
    private long _tick;

    public bool HasClaims => _claims.Count > 0;

    /// <summary>All that is left is the reminder each second.</summary>
    public bool IsIdle => !HasClaims && _news.Count == 0 && (purged.Count == 0 || Array.TrueForAll(_told, static told => told is null));

    public ulong HighestIn(Topic topic, IEnumerable<Committee> committees) =>
        _claims.TryGetValue(topic, out PurgeClaims? claims) ? committees.SelectMany(one => one.Members).Max(claims.Of) : 0;

    public void OnPeerConnected(WitnessIndex peer) => _told[peer.Value] = 0;

    public void OnPurged(PurgeMark mark)
    {
        _news.Enqueue(mark);
        Drop(mark);
    }

    /// <summary>A member that was faulty under its old key must not add to the faults of the new committee.</summary>
    public void OnCommittee()
    {
        _claims.Clear();
        Array.Clear(_claimCounts);
    }

    public void OnClaim(WitnessIndex peer, PurgeMark mark, IEnumerable<Committee> committees)
    {
        PurgeClaims claims = _claims.GetValueOrDefault(mark.Topic) ?? new PurgeClaims();
        bool isFirst = claims.Of(peer) == 0;

        // A peer at its bound can still add its word to that of others, or two full lists would never agree.
        if (mark.Counter <= purged.CounterOf(mark.Topic)
            || (_claimCounts[peer.Value] >= ClaimsPerPeerMax && !claims.Witnesses.Any()))
        {
            return;
        }

        _claimCounts[peer.Value] += isFirst ? 1 : 0;
        (_claims[mark.Topic] = claims).Set(peer, mark.Counter);
        if (committees.Max(claims.BelievedBy) is var believed && believed > purged.CounterOf(mark.Topic))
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

    /// <summary>Higher claims stay. Otherwise a liar could erase each of them by naming a low counter.</summary>
    private void Drop(PurgeMark made)
    {
        if (!_claims.TryGetValue(made.Topic, out PurgeClaims? claims))
        {
            return;
        }

        foreach (WitnessIndex peer in claims.Witnesses.Where(peer => claims.Of(peer) <= made.Counter).ToArray())
        {
            claims.Remove(peer);
            _claimCounts[peer.Value]--;
        }

        if (!claims.Witnesses.Any())
        {
            _claims.Remove(made.Topic);
        }
    }
}
