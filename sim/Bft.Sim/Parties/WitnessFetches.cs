using Bft.Node;
using Bft.Protocol.Membership;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>What a witness fetches from its peers, with a call for each order.</summary>
internal sealed class WitnessFetches(SimulatedCluster cluster, WitnessParty witness, Action<CoreInput> apply)
{
    // W8: eight fetches at a time, each for five timeouts, and a timeout doubles at most three times.
    private const int AtOnceMax = 8;
    private const int TimeoutsMax = 5 * 8;

    /// <summary>The node ends a call that brings no frame at all for this long.</summary>
    private static readonly double SilenceMs = EdgeLimits.Default.HelloTimeout.TotalMilliseconds;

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
            FetchTask fetch = (FetchTask)abandoned.ClientState!;
            fetch.IsAbandoned = true;
            if (cluster.Plan.StallPpm > 0 && abandoned.Server.IsByzantine
                && fetch.Ticks >= cluster.Plan.FetchTimeoutTicks / 2)
            {
                cluster.Simulation.Probe("stalled fetch abandoned (W8)", witness.Id);
            }

            // Not at once: the core is in the middle of an input.
            witness.After(1_000, () => End(abandoned));
        }
    }

    public void OnReply(Connection call, IFetchReply reply, int bytes)
    {
        if (!_calls.Contains(call))
        {
            return;
        }

        FetchTask fetch = (FetchTask)call.ClientState!;
        fetch.Since = witness.SteadyMs;

        // The product converts its ticks into time to measure a line's speed, so only the real tick fits.
        if (cluster.Plan.HasRealTimeouts && fetch.Order is FetchOrder order)
        {
            apply(new FetchBytesInput(order, bytes));
        }

        // The end of a fetch is about the stream that was asked for, whichever it names.
        witness.ReportTaken(call, reply is FetchedFrame end ? end with { Stream = fetch.Request.Stream } : reply);
        witness.ReportInput(call, reply);
        ValidatedFrame validated = fetch.Take(reply);
        witness.ReportValidated(call, validated.Input, validated.Fault);
        if (validated.Input is { } input)
        {
            apply(input);
        }

        witness.ReportHandled();
        if (validated.Fault is not null || fetch.IsComplete)
        {
            End(call);
        }
    }

    public void OnTick()
    {
        Measure();
        foreach (Connection call in _calls.ToArray())
        {
            if (witness.SteadyMs - ((FetchTask)call.ClientState!).Since > SilenceMs)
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

    /// <summary>The fetches of W8 that are under way.</summary>
    public IEnumerable<FetchOrder> Running => _calls.Select(call => (FetchTask)call.ClientState!)
        .Where(fetch => !fetch.IsAbandoned).Select(fetch => fetch.Order).OfType<FetchOrder>().Where(order => !order.IsToKeep);

    private void Measure()
    {
        (int running, int oldest) = (0, 0);
        foreach (Connection call in _calls)
        {
            if (call.ClientState is FetchTask { Order: FetchOrder { IsToKeep: false }, IsAbandoned: false } fetch)
            {
                (running, oldest) = (running + 1, Math.Max(oldest, fetch.Ticks++));
            }
        }

        // A burst of bytes pays for a pause of up to 2 s.
        int ticksMax = (TimeoutsMax * cluster.Plan.FetchTimeoutTicks) + (cluster.Plan.HasRealTimeouts ? 100 : 0) + 1;
        foreach (Checker check in running > 0 ? cluster.ChecksOf(witness) : [])
        {
            check.OnAmount(witness.Id, "fetches at a time", running, AtOnceMax);
            check.OnAmount(witness.Id, "ticks for one fetch", oldest, ticksMax);
        }
    }
}
