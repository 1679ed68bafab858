using Bft.Node;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>Who reads from a witness, bodies or tips alone: how far each is, and whether it still takes anything.</summary>
internal sealed class WitnessReaders(SimulatedCluster cluster, WitnessParty witness, Action<Connection, IFrame> send)
{
    private const int HeartbeatMs = 1000;
    private const long TakeOverPollNanoseconds = 50_000_000;

    private readonly List<Connection> _readers = []; // in the order in which they came

    private double SlowConsumerMs =>
        cluster.Plan.HasRealTimeouts ? EdgeLimits.Default.SlowConsumerTimeout.TotalMilliseconds : 5_000;

    /// <summary>Bytes on their way to one reader.</summary>
    private long Window => 2L * cluster.Plan.QueueBytes;

    /// <summary>Open calls for a topic, in the order in which they came.</summary>
    public IEnumerable<Connection> Of(Topic topic) => _readers.Where(reader => reader.IsOpen && ((Reader)reader.ServerState!).Topic == topic);

    public void OnAccepted(Connection connection) => connection.ServerState = new Reader { StuckSince = witness.SteadyMs };

    public void Begin(Connection connection, ISubscribeRequest request)
    {
        Reader state = (Reader)connection.ServerState!;
        if (request is not StartFrame start || state.Feed is not null || !connection.IsOpen)
        {
            return;
        }

        if (SubscriptionFeed.WhyRefused(witness.File, start, cluster.KeyOf(connection.Client), null) is { } end)
        {
            send(connection, end);
            cluster.Network.Finish(connection);
            return;
        }

        if (!witness.IsServingReaders)
        {
            // E10: the call waits for the take-over.
            witness.After(TakeOverPollNanoseconds, () => Begin(connection, request));
            return;
        }

        state.Topic = start.Topic;
        state.Feed = new SubscriptionFeed(witness.Store, () => witness.File, start)
        {
            Guard = new CopyGuard(witness.Store, () => witness.File, cluster.KeyOf(connection.Client)),
            MayServe = () => witness.MayServe(start.Topic),
        };
        if (!start.WithBodies && cluster.ChecksOf(witness).OfType<WholeLists>().FirstOrDefault() is { } check)
        {
            state.FirstList = new(check, [.. witness.Store.StoredIn(start.Topic).Select(log => log.Header.Id)], []);
        }

        _readers.Add(connection);
        Serve(connection);
    }

    /// <summary>Sends what there is, as far as there is room.</summary>
    public void Serve(Connection connection)
    {
        if (connection.ServerState is not Reader { Feed: { } feed } state || !connection.IsOpen)
        {
            return;
        }

        while (connection.BytesToClient < Window)
        {
            bool served = false;
            try
            {
                foreach (Served<ISubscribeReply> next in feed.NextRound())
                {
                    Send(connection, state, next.Frame);
                    served = true;
                }
            }
            catch (StoreDamageException)
            {
                if (feed.IsTipsOnly)
                {
                    cluster.Simulation.Probe("damaged tip ends a list", witness.Id);
                }

                End(connection, state, new EndFrame(EndReason.Faulted, "a stored record is damaged"));
                return;
            }

            if (feed.IsOver)
            {
                Finish(connection, state);
                return;
            }

            if (!served)
            {
                return;
            }
        }
    }

    public void OnTick()
    {
        foreach (Connection reader in _readers.ToArray())
        {
            Reader state = (Reader)reader.ServerState!;
            if (reader.BytesToClient < Window)
            {
                state.StuckSince = witness.SteadyMs;
                if (state.Feed is not null && witness.SteadyMs - state.LastSent > HeartbeatMs)
                {
                    Send(reader, state, state.Feed.ToHeartbeat());
                }
            }
            else if (witness.SteadyMs - state.StuckSince > SlowConsumerMs)
            {
                // R6: it resumes from its cursor.
                cluster.Simulation.Probe("slow consumer ended", witness.Id);
                End(reader, state, new EndFrame(EndReason.SlowConsumer, "nothing was read"));
            }
        }
    }

    public void OnClosed(Connection connection) => _readers.Remove(connection);

    public void Clear() => _readers.Clear();

    private void Send(Connection connection, Reader state, IFrame frame)
    {
        if (state.FirstList is { } list && frame is TipFrame tip)
        {
            list.Told.Add(tip);
        }
        else if (state.FirstList is { } complete && frame is HeartbeatFrame)
        {
            complete.Check.OnListed(witness.Id, complete.Stored, complete.Told);
            state.FirstList = null;
        }

        state.LastSent = witness.SteadyMs;
        send(connection, frame);
    }

    private void End(Connection connection, Reader state, EndFrame end)
    {
        send(connection, end);
        Finish(connection, state);
    }

    private void Finish(Connection connection, Reader state)
    {
        _readers.Remove(connection);
        state.Feed = null;
        cluster.Network.Finish(connection);
    }

    private sealed record OpenList(WholeLists Check, StreamId[] Stored, List<TipFrame> Told);

    private sealed class Reader
    {
        /// <summary>A call for tips has this until its first heartbeat, if the run checks such lists.</summary>
        public OpenList? FirstList { get; set; }

        public SubscriptionFeed? Feed { get; set; }

        public Topic? Topic { get; set; }

        public long LastSent { get; set; }

        /// <summary>It has taken nothing since then.</summary>
        public long StuckSince { get; set; }
    }
}
