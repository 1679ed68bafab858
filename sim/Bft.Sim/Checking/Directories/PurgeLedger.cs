using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>
/// The purges that parties have applied, for the checkers whose promises end with a purge. <see cref="StaysPurged"/>
/// adds only those that the topic's owner has ordered.
/// </summary>
internal sealed class PurgeLedger(RunFacts facts)
{
    private readonly Dictionary<Topic, ulong> _anywhere = [];
    private readonly Dictionary<(int Party, Topic Topic), ulong> _ever = [];

    /// <summary>The counters in force in each party's present run.</summary>
    public Dictionary<(int Party, Topic Topic), ulong> InForce { get; } = [];

    public ulong CounterOf(Topic topic) => _anywhere.GetValueOrDefault(topic);

    public void Add(int party, Topic topic, ulong counter)
    {
        _anywhere[topic] = Math.Max(counter, CounterOf(topic));
        _ever[(party, topic)] = Math.Max(counter, _ever.GetValueOrDefault((party, topic)));
        InForce[(party, topic)] = Math.Max(counter, InForce.GetValueOrDefault((party, topic)));
    }

    /// <summary>Tells whether any party that follows the protocol has purged a stream.</summary>
    public bool IsPurged(StreamId stream) => Covers(stream, CounterOf);

    /// <summary>Tells whether a party has purged a stream, in this run or an earlier one.</summary>
    public bool WasPurgedAt(int party, StreamId stream) => Covers(stream, topic => _ever.GetValueOrDefault((party, topic)));

    public bool IsPurgedAt(int party, StreamId stream) => Covers(stream, topic => InForce.GetValueOrDefault((party, topic)));

    /// <summary>A link names its target's counter, even if nobody has ever seen that stream.</summary>
    public bool IsLinkPurgedAt(int party, SeenStatement first) =>
        first.Link is not null && InForce.TryGetValue((party, first.Topic), out ulong counter) && first.LinkCounter <= counter;

    public bool Covers(StreamId stream, Func<Topic, ulong> counterOf) => _anywhere.Count > 0
        && facts.Sightings.AnyOf(stream) is { } seen && counterOf(seen.Topic) is > 0 and var counter
        && (ulong)(seen.Incarnation >> 64) <= counter;
}
