using System.Buffers;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Verification;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>An orderer's publisher: the client's own driver without a journal, on simulated calls.</summary>
internal sealed class RecordPublisher : IClientCalls, IPublisherOutputs
{
    private const long RedialMs = 200;

    private readonly SimulatedCluster _cluster;
    private readonly ReadingClient _client;
    private readonly PublisherDriver _driver;
    private readonly BodyBuilder _body;
    private readonly Connection?[] _calls;
    private readonly long[] _redialAt;
    private readonly Queue<byte[]> _waiting = new();
    private PublishException? _failure;

    public RecordPublisher(SimulatedCluster cluster, ReadingClient client, Topic topic)
    {
        _cluster = cluster;
        _client = client;
        _body = new BodyBuilder(cluster.Committee.Limits);
        _calls = new Connection?[cluster.Plan.AllWitnesses];
        _redialAt = new long[cluster.Plan.AllWitnesses];
        _driver = new PublisherDriver(
            client.Known, topic, cluster.SignerOf(client), cluster.ClientScheme, ClusterSetup.TimeoutsOf(cluster.Plan), null,
            () => cluster.Simulation.Choices.Next(ChoiceStream.Workload, client.Id).Bits(), client.ClockMs, this)
        {
            MayBePurged = () => true,
        };
    }

    public bool IsIdle => _waiting.Count == 0 && _body.IsEmpty && _driver.InFlight == 0;

    /// <exception cref="PublishException">The publisher has ended.</exception>
    public void Send(IEnumerable<byte[]> messages)
    {
        if (_failure is not null)
        {
            throw _failure;
        }

        foreach (byte[] message in messages)
        {
            _waiting.Enqueue(message);
        }

        Submit();
    }

    public bool OnOpened(Connection connection)
    {
        int witness = Array.IndexOf(_calls, connection);
        if (witness >= 0)
        {
            _driver.OnConnected(new WitnessIndex(witness));
        }

        return witness >= 0;
    }

    public void OnClosed(Connection connection)
    {
        if (Array.IndexOf(_calls, connection) is var witness and >= 0)
        {
            _calls[witness] = null;
            _redialAt[witness] = _client.SteadyMs + RedialMs;
            _driver.OnDisconnected(new WitnessIndex(witness));
        }
    }

    public void OnMessage(Connection connection, byte[] bytes)
    {
        if (Array.IndexOf(_calls, connection) is var witness and >= 0)
        {
            _driver.OnFrame(new WitnessIndex(witness), FrameCodec.Decode<IPublishReply>(new ReadOnlySequence<byte>(bytes)));
        }
    }

    public void OnTick()
    {
        _driver.OnTick(_client.ClockMs);
        foreach (WitnessIndex member in _client.Known.Members)
        {
            if (_calls[member.Value] is null && _client.SteadyMs >= _redialAt[member.Value])
            {
                _calls[member.Value] = _cluster.Network.Open(_client, member.Value, ChannelKind.Publish);
            }
        }

        Submit();
    }

    public void MoveTo(Committee newest)
    {
        Array.Clear(_calls);
        _driver.OnCommittee(newest);
    }

    public void Close()
    {
        foreach (Connection call in _calls.OfType<Connection>())
        {
            _cluster.Network.Close(call);
        }
    }

    void IPublisherOutputs.Send(WitnessIndex to, IPublishRequest frame) => Send(to, frame);

    void IPublisherOutputs.Send(WitnessIndex to, BatchFrame batch, Slot slot) => Send(to, batch);

    void IPublisherOutputs.Covered(CoveredBatch covered, ArraySegment<VerifiedStatement> upToCertificate, object? ticket) =>
        covered.Batch.BodyOwner?.Dispose();

    void IPublisherOutputs.Asking(int answers, int needed)
    {
    }

    void IPublisherOutputs.Opened(StreamHeader stream, StartReason reason, string why)
    {
    }

    void IPublisherOutputs.Misbehaved(WitnessIndex witness, string what)
    {
        _cluster.Checks.ForEach(check => check.OnMisbehaved(_client.Id, witness.Value, what));
        if (_calls[witness.Value] is { } call)
        {
            _cluster.Network.Close(call);
        }
    }

    void IPublisherOutputs.Ended(PublishException reason) => _failure = reason;

    private void Send(WitnessIndex to, IFrame frame)
    {
        if (_calls[to.Value] is { } call)
        {
            _cluster.Network.Send(call, _client, frame);
        }
    }

    private void Submit()
    {
        while (_waiting.TryPeek(out byte[]? next) && _body.TryAdd(new Message(next)))
        {
            _waiting.Dequeue();
        }

        if (!_body.IsEmpty && _driver.WhyMustWait(_body.BodyLength) is null)
        {
            _driver.Submit(_body, ticket: null);
        }
    }
}
