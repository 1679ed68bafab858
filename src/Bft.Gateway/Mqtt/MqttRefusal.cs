using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>The reason codes of MQTT 5 (section 2.4) with which the gateway refuses something.</summary>
internal enum Reason : byte
{
    UnspecifiedError = 0x80,
    MalformedPacket = 0x81,
    ProtocolError = 0x82,
    ImplementationSpecific = 0x83,
    UnsupportedVersion = 0x84,
    InvalidClientId = 0x85,
    BadPassword = 0x86,
    NotAuthorized = 0x87,
    ServerUnavailable = 0x88,
    ShuttingDown = 0x8B,
    BadAuthenticationMethod = 0x8C,
    KeepAliveTimeout = 0x8D,
    TakenOver = 0x8E,
    InvalidFilter = 0x8F,
    InvalidName = 0x90,
    ReceiveMaximumExceeded = 0x93,
    InvalidAlias = 0x94,
    PacketTooLarge = 0x95,
    QuotaExceeded = 0x97,
    AdministrativeAction = 0x98,
}

/// <summary>The gateway refuses a packet or a connection. MQTT 5 clients get the code and the message.</summary>
internal sealed class MqttRefusal(Reason reason, string message) : Exception(message)
{
    public static MqttRefusal TakenOver => new(Reason.TakenOver, "Another connection has used the same client identifier.");

    public Reason Reason => reason;

    /// <summary>The message in a form that a packet can carry.</summary>
    public string Text => PlainText.Escape(Message[..Math.Min(Message.Length, 400)]);

    /// <summary>Without a quorum, a connection must not wait for its state for ever, because it reads nothing meanwhile.</summary>
    public static async Task UnlessSavedAsync(Task saved, Reason otherwise, TimeProvider time, CancellationToken cancellationToken)
    {
        try
        {
            await saved.WaitAsync(Transport.StallTimeout, time, cancellationToken);
        }
        catch (TimeoutException)
        {
            throw new MqttRefusal(otherwise, "The session's state cannot be saved or read, because too few witnesses answer.");
        }
        catch (Exception error) when (error is IOException or BftException)
        {
            throw new MqttRefusal(otherwise, error.Message);
        }
    }
}
