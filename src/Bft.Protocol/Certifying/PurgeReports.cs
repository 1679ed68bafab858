using Bft.Protocol.Membership;

namespace Bft.Protocol.Certifying;

/// <summary>X3: the counters up to which witnesses say that one topic is purged.</summary>
internal sealed class PurgeReports
{
    private readonly Dictionary<WitnessIndex, ulong> _counters = []; // bound: the witnesses

    public IEnumerable<WitnessIndex> Witnesses => _counters.Keys;

    public ulong Of(WitnessIndex witness) => _counters.GetValueOrDefault(witness);

    public void Set(WitnessIndex witness, ulong counter) => _counters[witness] = counter;

    public void Remove(WitnessIndex witness) => _counters.Remove(witness);

    /// <summary>Returns the highest counter that f + 1 members of a committee have reached, or 0.</summary>
    public ulong BelievedBy(Committee committee) =>
#if PLANTED
        Crypto.Planted.Is("purge-on-one-word") ? committee.Members.Max(Of) :
#endif
        committee.Members.Select(Of).OrderDescending().ElementAt(committee.Size.FaultyMax);
}
