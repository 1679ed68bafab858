using System.Buffers;
using Bft.Client;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>One subscription of the auditor: the client's own driver, end and filter, with an application that takes at once.</summary>
internal sealed class AuditorSubscription : IAuditorCalls, IReceiverOutputs
{
    private const long HandOverMs = 5_000;

    private readonly SimulatedCluster _cluster;
    private readonly AuditorParty _auditor;
    private readonly Action<DeliveredBatch> _onBatch;
    private readonly Action<SlotsSkipped>? _onSkipped;
    private readonly ReadingEnd? _until;
    private readonly CursorReader _reader;
    private readonly List<Connection> _calls = [];
    private ReceiverDriver _driver;

    public AuditorSubscription(SimulatedCluster cluster, AuditorParty auditor, Topic topic, SubscriptionOptions options, Action<DeliveredBatch> onBatch)
    {
        (_cluster, _auditor, _onBatch) = (cluster, auditor, onBatch);
        _onSkipped = options.OnSkipped;
        Cursor start = options.StartAt ?? new Cursor(topic);
        _until = options.Until is { } end ? new ReadingEnd(start, end) : null;
        _reader = new CursorReader(null, start);
        _driver = new ReceiverDriver(auditor.Known, cluster.ClientScheme, topic, null, options, Chance(), this);
    }

    /// <summary>The end that a search has found, or null after reading.</summary>
    public TaskCompletionSource<TopicEnd?> Result { get; } = new();

    public bool IsOver => _until is { IsReached: true } || _driver.FoundEnd is not null;

    public bool OnOpened(Connection connection)
    {
        if (!_calls.Contains(connection))
        {
            return false;
        }

        Call call = CallOf(connection);
        foreach (IFrame frame in call.First)
        {
            _cluster.Network.Send(connection, _auditor, frame);
        }

        if (call.Channel is { } channel)
        {
            _driver.OnOpened(call.Witness, channel);
        }

        return true;
    }

    public void OnClosed(Connection connection)
    {
        if (_calls.Remove(connection) && CallOf(connection) is { Channel: { } channel } call)
        {
            _driver.OnClosed(call.Witness, channel, "The connection broke.");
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
            _driver.OnHandOverReply(call.Witness, FrameCodec.Decode<IPublishReply>(new ReadOnlySequence<byte>(bytes)));
            return;
        }

        ISubscribeReply frame = FrameCodec.Decode<ISubscribeReply>(new ReadOnlySequence<byte>(bytes));
        if (channel == SubscriptionChannel.Tips)
        {
            _auditor.Checker.OnListed(connection.Server.Identity, frame);
        }

        ReceivedFrame received = _driver.NewValidator().Read(call.Witness, channel, frame);
        _auditor.ReportValidated(connection, (object?)received.Range ?? received.Proof, received.Fault);
        _driver.OnReceived(received);
    }

    public void OnTick()
    {
        _calls.FindAll(call => call.Kind == ChannelKind.Publish && _auditor.SteadyMs - CallOf(call).OpenedAt > HandOverMs).ForEach(Close);
        _driver.OnTick(_auditor.SteadyMs);
    }

    public void MoveTo(Committee newest)
    {
        _driver = _driver.MoveTo(newest, Chance());
        _calls.Clear();
        _auditor.Checker.OnSearch();
    }

    public void Complete() => Result.SetResult(_driver.FoundEnd);

    void IReceiverOutputs.Open(WitnessIndex witness, StartFrame start, SubscriptionChannel channel) =>
        Open(channel == SubscriptionChannel.Bodies ? ChannelKind.Bodies : ChannelKind.Tips, new Call(witness, channel, [start], _auditor.SteadyMs));

    void IReceiverOutputs.Close(WitnessIndex witness, SubscriptionChannel channel) => Close(Find(witness, channel)!);

    void IReceiverOutputs.HandOver(WitnessIndex witness, IReadOnlyList<IPublishRequest> frames)
    {
        if (Find(witness, null) is not { } call)
        {
            Open(ChannelKind.Publish, new Call(witness, null, frames, _auditor.SteadyMs));
            return;
        }

        foreach (IPublishRequest frame in frames)
        {
            _cluster.Network.Send(call, _auditor, frame);
        }
    }

    void IReceiverOutputs.Started(Cursor start)
    {
    }

    void IReceiverOutputs.Deliver(ReceivedBatch covered, bool isPossibleRepeat)
    {
        VerifiedBatch batch = covered.Batch;
        _driver.OnTaken(ReceiverDriver.CostOf(batch));
        if (!_until!.Admit(batch.Statement.Statement))
        {
            batch.BodyOwner?.Dispose();
            return;
        }

        if (batch.Selection is not null)
        {
            _cluster.Simulation.Probe("selection delivered (R8)", _auditor.Id);
        }

        DeliveredBatch delivered = new(
            covered, _reader.Take(batch.Reference.Stream, batch.Sequence), isPossibleRepeat, _cluster.Committee.Limits, _driver.Filter);
        batch.BodyOwner?.Dispose();
        _onBatch(delivered);
    }

    void IReceiverOutputs.Stopped(SubscriptionException reason) => throw new InvalidOperationException(reason.Message);

    void IReceiverOutputs.Purged(Purge purge) => _until?.OnPurged(purge);

    void IReceiverOutputs.Forked(Fork fork, IReadOnlyList<VerifiedEvidence> evidence) => _cluster.Checks.ForEach(check => check.OnForked(_auditor.Id, fork));

    void IReceiverOutputs.Refused(string why, bool isOutOfCalls) => throw new InvalidOperationException($"The witnesses refused a reader that they know: {why}");

    void IReceiverOutputs.Notify(ClientNotice notice)
    {
        if (notice is WitnessMisbehaved misbehaved)
        {
            _cluster.Checks.ForEach(check => check.OnMisbehaved(_auditor.Id, misbehaved.Witness.Value, misbehaved.What));
        }
        else if (notice is SlotsSkipped skipped)
        {
            _onSkipped?.Invoke(skipped);
            _until?.OnSkipped(skipped);
            _auditor.Checker.OnDeleted(skipped.Stream, skipped.First.Value, skipped.Floor.Value);
        }

        Simulation simulation = _cluster.Simulation;
        simulation.Trace?.Add(new TraceEvent(simulation.Trace.Count, simulation.Now, TraceKind.Note, _auditor.Id, -1, 0, $"{notice}"));
    }

    private static Call CallOf(Connection connection) => (Call)connection.ClientState!;

    private ulong Chance() => _cluster.Simulation.Choices.Next(ChoiceStream.Workload, _auditor.Id).Bits();

    private Connection? Find(WitnessIndex witness, SubscriptionChannel? channel) =>
        _calls.Find(call => CallOf(call).Witness == witness && CallOf(call).Channel == channel);

    private void Open(ChannelKind kind, Call call) => _calls.Add(_cluster.Network.Open(_auditor, call.Witness.Value, kind, call));

    private void Close(Connection call)
    {
        _calls.Remove(call);
        _cluster.Network.Close(call);
    }

    /// <summary>A call for hand-overs has no channel.</summary>
    private sealed record Call(WitnessIndex Witness, SubscriptionChannel? Channel, IReadOnlyList<IFrame> First, long OpenedAt);
}
