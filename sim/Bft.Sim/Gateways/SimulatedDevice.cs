using Bft.Gateway;
using Bft.Protocol.Receiving;

namespace Bft.Sim.Gateways;

/// <summary>A message of the <see cref="SimulatedDevice"/> in its topic.</summary>
/// <param name="Number">Counts the device's messages.</param>
/// <param name="Tag">What the gateway has saved with it.</param>
/// <param name="IsOfNewestRun">Whether the device had not been at a newer run before.</param>
internal sealed record Payment(int Number, PacketTag Tag, bool IsOfNewestRun);

/// <summary>G10: an MQTT client with a durable session, which publishes at QoS 2 and always uses one packet identifier.</summary>
/// <remarks>It loses connections, and repeats its last packet at any run that serves, even at one that is replaced.</remarks>
internal sealed class SimulatedDevice(GatewaysRun run)
{
    private SimulatedSession? _session;
    private RunId _newest;
    private int _connection;
    private bool _isReleasing;
    private bool _isWaiting;

    /// <summary>The message that it is sending.</summary>
    public int Number { get; private set; }

    public void Step(SimulatedSession? reached)
    {
        if (reached is { IsServing: true } && (_session is not { IsServing: true } || run.Random.Next(40) == 0))
        {
            _session = reached;
            _newest = reached.Run > _newest ? reached.Run : _newest;
            _connection++;
            _isWaiting = false;
        }

        if (_isWaiting || !run.HasLoad || _session is not { IsServing: true } || run.Random.Next(4) > 0)
        {
            return;
        }

        int connection = _connection;
        _isWaiting = true;
        if (_isReleasing)
        {
            _session.Release(() => OnAnswer(connection));
        }
        else
        {
            _session.Publish(Number, isOfNewestRun: _session.Run == _newest, () => OnAnswer(connection));
        }
    }

    /// <summary>A run publishes a message. It may do so again only if it has not read the first copy.</summary>
    public void OnPublishing(Payment payment, Cursor read)
    {
        foreach (ModelStream<Payment> stream in run.Payments.Streams)
        {
            if (stream.Messages.Take((int)read.PositionOf(stream.Id).Next.Value).Any(
                first => first.Number == payment.Number && first.IsOfNewestRun && !(first.Tag.Number.Run > payment.Tag.Number.Run)))
            {
                run.Ledger.Fail("exactly-once", $"Message {payment.Number} at QoS 2 is published again after it was read.");
            }
        }
    }

    private void OnAnswer(int connection)
    {
        if (connection != _connection)
        {
            return;
        }

        if (_isReleasing)
        {
            Number++;
        }
        else if (!run.Payments.Streams.SelectMany(stream => stream.Messages).Any(payment => payment.Number == Number))
        {
            run.Ledger.Fail("no-loss", $"Message {Number} at QoS 2 was acknowledged, and is not in its topic.");
        }

        _isReleasing = !_isReleasing;
        _isWaiting = false;
    }
}
