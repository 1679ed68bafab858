using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A Byzantine client that keeps a publish call open to every witness, and ignores all replies.</summary>
internal abstract class HostileClient(SimulatedCluster cluster, int id, string name) : Party(cluster, id, name)
{
    private const long CallNanoseconds = 1_000_000_000;

    private readonly Connection?[] _calls = new Connection?[cluster.Plan.AllWitnesses];
    private readonly long[] _redialAt = new long[cluster.Plan.AllWitnesses];

    protected virtual ulong CounterNow => (ulong)ClockMs;

    public override void OnOpened(Connection connection)
    {
        if (connection.ClientState is IFrame request)
        {
            Cluster.Network.Send(connection, this, request);
            After(CallNanoseconds, () => Cluster.Network.Close(connection));
        }
    }

    public override void OnClosed(Connection connection)
    {
        if (Array.IndexOf(_calls, connection) is var witness and >= 0)
        {
            _calls[witness] = null;
            _redialAt[witness] = Cluster.Simulation.Now + (CallNanoseconds / 5);
        }
    }

    public override void OnMessage(Connection connection, byte[] bytes)
    {
    }

    protected override void OnStart()
    {
    }

    protected override void OnCrash() => Array.Clear(_calls);

    protected override void OnTick()
    {
        for (int witness = 0; witness < _calls.Length; witness++)
        {
            if (_calls[witness] is null && Cluster.Simulation.Now >= _redialAt[witness])
            {
                _calls[witness] = Cluster.Network.Open(this, witness, ChannelKind.Publish);
            }
        }
    }

    protected void Send(int witness, IFrame frame)
    {
        if (_calls[witness] is { } call)
        {
            Cluster.Network.Send(call, this, frame);
        }
    }

    /// <summary>Opens a call of its own for one request.</summary>
    public void Ask(int witness, ChannelKind kind, IFrame request) => Cluster.Network.Open(this, witness, kind, request);

    protected void Note(string what, in Lot lot, int witness = -1)
    {
        Cluster.Simulation.Choices.Record(lot.Id, $"{Name} {what}");
        Cluster.Simulation.Note(TraceKind.Attack, Id, what, witness);
    }

    /// <summary>A stream of its own that no witness knows yet.</summary>
    protected Branch NewStream(Topic topic, ref Lot lot) =>
        new(new StreamHeader(Cluster.Cluster, Cluster.KeyOf(this), topic, new Incarnation(CounterNow, lot.Bits())),
            Sides.Both);

    protected BatchFrame Extend(Branch stream, int payloadBytes = 16)
    {
        VerifiedBatch batch = stream.Extend(Cluster, this, new byte[payloadBytes]);
        return new BatchFrame(new SignedBatch(batch.Statement.Statement.Bytes, batch.Statement.Signature, batch.Body));
    }
}
