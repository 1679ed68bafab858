using System.Buffers;
using Bft.Client;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>Follows a topic of dead letters with the client's own driver, and notes which batches came and which were withheld.</summary>
internal sealed class LetterReader(SimulatedCluster cluster, int id, string name, Topic topic) : Party(cluster, id, name), ICallOutputs, IDeliveryOutputs
{
    private const long HandOverNanoseconds = 2_000_000_000;

    private readonly List<Connection> _calls = [];
    private ReceiverDriver _driver = null!;

    public HashSet<Slot> Read { get; } = [];

    public HashSet<Slot> Withheld { get; } = [];

    public override void OnOpened(Connection connection)
    {
        if (!_calls.Contains(connection))
        {
            Cluster.Network.Close(connection);
            return;
        }

        Call call = CallOf(connection);
        foreach (IFrame frame in call.First)
        {
            Cluster.Network.Send(connection, this, frame);
        }

        if (call.Channel is { } channel)
        {
            _driver.OnOpened(call.Witness, channel);
        }
    }

    public override void OnClosed(Connection connection)
    {
        if (_calls.Remove(connection) && CallOf(connection) is { Channel: { } channel } call)
        {
            _driver.OnClosed(call.Witness, channel, "The connection broke.");
        }
    }

    public override void OnMessage(Connection connection, byte[] bytes)
    {
        if (!_calls.Contains(connection))
        {
            return;
        }

        Call call = CallOf(connection);
        if (call.Channel is { } channel)
        {
            _driver.OnFrame(call.Witness, channel, FrameCodec.Decode<ISubscribeReply>(new ReadOnlySequence<byte>(bytes)));
        }
        else
        {
            _driver.OnHandOverReply(call.Witness, FrameCodec.Decode<IPublishReply>(new ReadOnlySequence<byte>(bytes)));
        }
    }

    void ICallOutputs.Open(WitnessIndex witness, StartFrame start, SubscriptionChannel channel) =>
        Open(channel == SubscriptionChannel.Bodies ? ChannelKind.Bodies : ChannelKind.Tips, new Call(witness, channel, [start]));

    void ICallOutputs.Close(WitnessIndex witness, SubscriptionChannel channel) =>
        Close(_calls.Find(call => CallOf(call).Witness == witness && CallOf(call).Channel == channel)!);

    void ICallOutputs.HandOver(WitnessIndex witness, IReadOnlyList<IPublishRequest> frames)
    {
        Connection call = Open(ChannelKind.Publish, new Call(witness, null, frames));
        After(HandOverNanoseconds, () => Close(call));
    }

    void IDeliveryOutputs.Deliver(ReceivedBatch covered, bool isPossibleRepeat)
    {
        (covered.Batch.IsWithheld ? Withheld : Read).Add(covered.Batch.Reference.Slot);
        _driver.OnTaken(ReceiverDriver.CostOf(covered.Batch));
        covered.Batch.BodyOwner?.Dispose();
    }

    void IDeliveryOutputs.Started(Cursor start)
    {
    }

    void IDeliveryOutputs.Skipped(SlotsSkipped gap)
    {
    }

    void IDeliveryOutputs.Purged(Purge purge)
    {
    }

    void IDeliveryOutputs.BeyondEnd(PositionBeyondEnd position)
    {
    }

    void ICallOutputs.Stopped(SubscriptionException reason) => throw reason;

    void ICallOutputs.Forked(Fork fork, IReadOnlyList<VerifiedEvidence> evidence)
    {
    }

    void ICallOutputs.Refused(string why, bool isOutOfCalls)
    {
    }

    void ICallOutputs.Notify(ClientNotice notice)
    {
    }

    protected override void OnStart()
    {
        ulong chance = Cluster.Simulation.Choices.Next(ChoiceStream.Workload, Id).Bits();
        _driver = new ReceiverDriver(
            new ReaderSetup(Cluster.Committee, Cluster.ClientScheme, topic, Cluster.SubscriptionOptions, chance, this), cursor: null, this);
    }

    protected override void OnCrash() => _calls.Clear();

    protected override void OnTick() => _driver.OnTick(SteadyMs);

    private static Call CallOf(Connection connection) => (Call)connection.ClientState!;

    private Connection Open(ChannelKind kind, Call call)
    {
        _calls.Add(Cluster.Network.Open(this, call.Witness.Value, kind, call));
        return _calls[^1];
    }

    private void Close(Connection call)
    {
        _calls.Remove(call);
        Cluster.Network.Close(call);
    }

    /// <summary>A call for a hand-over has no channel.</summary>
    private sealed record Call(WitnessIndex Witness, SubscriptionChannel? Channel, IReadOnlyList<IFrame> First);
}
