using System.Buffers;
using Bft.Client;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>The client's own driver of a reader without a cursor, or of a search for the end, on simulated calls.</summary>
internal abstract class SubscriptionCalls : IClientCalls, ICallOutputs, IDeliveryOutputs
{
    private const long HandOverMs = 5_000;

    private readonly Party _reader;
    private readonly Topic _topic;
    private readonly List<Connection> _calls = [];

    protected SubscriptionCalls(SimulatedCluster cluster, Party reader, Topic topic, SubscriptionOptions options, bool isSearch)
    {
        Cluster = cluster;
        _reader = reader;
        _topic = topic;
        ReaderSetup setup = new(reader.Known!, cluster.ClientScheme, topic, options, Chance(), this);
        Driver = isSearch ? new EndSearchDriver(setup) : new ReceiverDriver(setup, cursor: null, this);
    }

    public TopicEnd? FoundEnd => (Driver as EndSearchDriver)?.FoundEnd;

    protected SimulatedCluster Cluster { get; }

    protected ReaderDriver Driver { get; private set; }

    /// <summary>Returns null for a call that belongs to no such subscription.</summary>
    public static Topic? TopicOf(Connection connection) => (connection.ClientState as Call)?.Topic;

    public bool OnOpened(Connection connection)
    {
        if (!_calls.Contains(connection))
        {
            return false;
        }

        Call call = CallOf(connection);
        foreach (IFrame frame in call.First)
        {
            Cluster.Network.Send(connection, _reader, frame);
        }

        if (call.Channel is { } channel)
        {
            Driver.OnOpened(call.Witness, channel);
        }

        return true;
    }

    public void OnClosed(Connection connection)
    {
        if (_calls.Remove(connection) && CallOf(connection) is { Channel: { } channel } call)
        {
            Driver.OnClosed(call.Witness, channel, "The connection broke.");
        }
    }

    public void OnMessage(Connection connection, byte[] bytes)
    {
        if (!_calls.Contains(connection))
        {
            return;
        }

        Call call = CallOf(connection);
        if (call.Channel is not { } channel)
        {
            Driver.OnHandOverReply(call.Witness, FrameCodec.Decode<IPublishReply>(new ReadOnlySequence<byte>(bytes)));
            return;
        }

        ISubscribeReply frame = FrameCodec.Decode<ISubscribeReply>(new ReadOnlySequence<byte>(bytes));
        if (channel == SubscriptionChannel.Tips)
        {
            OnListed(connection.Server.Identity, frame);
        }

        ReceivedFrame received = Driver.NewValidator().Read(call.Witness, channel, frame);
        _reader.ReportValidated(connection, (object?)received.Range ?? received.Proof, received.Fault);
        Driver.OnReceived(received);
    }

    public void OnTick()
    {
        _calls.FindAll(call => call.Kind == ChannelKind.Publish && _reader.SteadyMs - CallOf(call).OpenedAt > HandOverMs).ForEach(Close);
        Driver.OnTick(_reader.SteadyMs);
    }

    public virtual void MoveTo(Committee newest)
    {
        Driver = Driver.MoveTo(newest, Chance());
        _calls.Clear();
    }

    public void Close()
    {
        foreach (Connection call in _calls.ToArray())
        {
            Close(call);
        }
    }

    public abstract void Deliver(ReceivedBatch covered, bool isPossibleRepeat);

    public abstract void Purged(Purge purge);

    public abstract void Stopped(SubscriptionException reason);

    public abstract void Refused(string why, bool isOutOfCalls = false);

    void ICallOutputs.Open(WitnessIndex witness, StartFrame start, SubscriptionChannel channel) => Open(
        channel == SubscriptionChannel.Bodies ? ChannelKind.Bodies : ChannelKind.Tips, new Call(_topic, witness, channel, [start], _reader.SteadyMs));

    void ICallOutputs.Close(WitnessIndex witness, SubscriptionChannel channel) => Close(Find(witness, channel)!);

    void ICallOutputs.HandOver(WitnessIndex witness, IReadOnlyList<IPublishRequest> frames)
    {
        if (Find(witness, null) is not { } call)
        {
            Open(ChannelKind.Publish, new Call(_topic, witness, null, frames, _reader.SteadyMs));
            return;
        }

        foreach (IPublishRequest frame in frames)
        {
            Cluster.Network.Send(call, _reader, frame);
        }
    }

    void IDeliveryOutputs.Started(Cursor start)
    {
    }

    void ICallOutputs.Forked(Fork fork, IReadOnlyList<VerifiedEvidence> evidence) => Cluster.Checks.ForEach(check => check.OnForked(_reader.Id, fork));

    void ICallOutputs.Notify(ClientNotice notice)
    {
        if (notice is WitnessMisbehaved misbehaved)
        {
            Cluster.Checks.ForEach(check => check.OnMisbehaved(_reader.Id, misbehaved.Witness.Value, misbehaved.What));
        }

        Trace(notice);
    }

    void IDeliveryOutputs.Skipped(SlotsSkipped gap)
    {
        OnSkipped(gap);
        Trace(gap);
    }

    void IDeliveryOutputs.BeyondEnd(PositionBeyondEnd position) => Trace(position);

    protected abstract void OnSkipped(SlotsSkipped gap);

    /// <summary>A frame has come on a call for tips.</summary>
    protected virtual void OnListed(int witness, ISubscribeReply frame)
    {
    }

    private static Call CallOf(Connection connection) => (Call)connection.ClientState!;

    private void Trace(ClientNotice notice)
    {
        Simulation simulation = Cluster.Simulation;
        simulation.Trace?.Add(new TraceEvent(simulation.Trace.Count, simulation.Now, TraceKind.Note, _reader.Id, -1, 0, $"{notice}"));
    }

    private ulong Chance() => Cluster.Simulation.Choices.Next(ChoiceStream.Workload, _reader.Id).Bits();

    private Connection? Find(WitnessIndex witness, SubscriptionChannel? channel) =>
        _calls.Find(call => CallOf(call).Witness == witness && CallOf(call).Channel == channel);

    private void Open(ChannelKind kind, Call call) => _calls.Add(Cluster.Network.Open(_reader, call.Witness.Value, kind, call));

    private void Close(Connection call)
    {
        _calls.Remove(call);
        Cluster.Network.Close(call);
    }

    /// <summary>A call for hand-overs has no channel.</summary>
    private sealed record Call(Topic Topic, WitnessIndex Witness, SubscriptionChannel? Channel, IReadOnlyList<IFrame> First, long OpenedAt);
}
