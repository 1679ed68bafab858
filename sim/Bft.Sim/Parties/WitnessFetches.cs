using Bft.Node;
using Bft.Protocol.Membership;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>What a witness fetches from its peers, with a call for each order.</summary>
internal sealed class WitnessFetches(SimulatedCluster cluster, WitnessParty witness, Action<CoreInput> apply)
{
    private const int PatienceMs = 2_000;

    private readonly List<Connection> _calls = [];

    public void Begin(WitnessIndex peer, FetchTask task)
    {
        task.Since = witness.SteadyMs;
        _calls.Add(cluster.Network.Open(witness, peer.Value, ChannelKind.Fetch, task));
    }

    public void Abandon(object order)
    {
        if (_calls.Find(call => ((FetchTask)call.ClientState!).Order.Equals(order)) is { } abandoned)
        {
            // Not at once: the core is in the middle of an input.
            witness.After(1_000, () => End(abandoned));
        }
    }

    public void OnReply(Connection call, IFetchReply reply)
    {
        if (!_calls.Contains(call))
        {
            return;
        }

        FetchTask fetch = (FetchTask)call.ClientState!;
        fetch.Since = witness.SteadyMs;
        ValidatedFrame validated = fetch.Take(reply);
        if (validated.Input is { } input)
        {
            apply(input);
        }

        if (validated.Fault is not null || fetch.IsComplete)
        {
            End(call);
        }
    }

    public void OnTick()
    {
        foreach (Connection call in _calls.ToArray())
        {
            if (witness.SteadyMs - ((FetchTask)call.ClientState!).Since > PatienceMs)
            {
                End(call);
            }
        }
    }

    public void End(Connection call)
    {
        if (_calls.Remove(call))
        {
            cluster.Network.Close(call);
            apply(((FetchTask)call.ClientState!).Ended);
        }
    }

    public void Clear() => _calls.Clear();
}
