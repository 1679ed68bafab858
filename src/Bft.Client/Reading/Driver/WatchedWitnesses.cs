using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Transfers;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>R4: the tips of n − f witnesses are followed; one that is silent, gone or proven wrong makes room for another.</summary>
/// <remarks>Of n − f at least f + 1 are correct, so that what one correct witness stores is seen, and what f + 1 hold can be known (R5).</remarks>
internal sealed class WatchedWitnesses
{
    private readonly Committee _committee;
    private readonly Topic _topic;
    private readonly TimeSpan _silenceMax;
    private readonly SubscriptionLink[] _links;
    private WitnessIndex _next;

    public WatchedWitnesses(ReaderSetup setup, WitnessIndex first, LineSpeeds speeds, int places)
    {
        _committee = setup.Committee;
        _topic = setup.Topic;
        _silenceMax = setup.Options.SilenceMax;
        _next = first;
        _links = [.. Enumerable.Range(1, places)
            .Select(place => new SubscriptionLink(SubscriptionChannel.Tips, unchecked(setup.Chance + (ulong)place), setup.Outputs, speeds))];
    }

    /// <summary>Null when the witness is not watched.</summary>
    public SubscriptionLink? LinkOf(WitnessIndex witness) => Array.Find(_links, link => link.Witness == witness);

    public bool IsIdle(long nowMs)
    {
        foreach (SubscriptionLink link in _links)
        {
            if (!link.IsIdle(nowMs, _silenceMax))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Dials for the places that are free.</summary>
    /// <returns>Who said nothing for too long: heartbeats come every second.</returns>
    public IReadOnlyList<WitnessIndex> OnTick(long nowMs)
    {
        List<WitnessIndex> silent = [];
        foreach (SubscriptionLink link in _links)
        {
            if (link.IsSilent(nowMs, _silenceMax))
            {
                silent.Add(link.Witness!.Value);
            }
            else if (link.IsDue(nowMs))
            {
                link.Open(NextFree(), new StartFrame(_topic, StartPosition.Earliest, [], WithBodies: false));
            }
        }

        return silent;
    }

    /// <summary>In turn; there are at least as many witnesses as places.</summary>
    private WitnessIndex NextFree()
    {
        WitnessIndex witness;
        do
        {
            witness = _next;
            _next = _committee.NextAfter(_next);
        }
        while (LinkOf(witness) is not null);
        return witness;
    }
}
