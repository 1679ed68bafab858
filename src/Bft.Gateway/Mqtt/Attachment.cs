namespace Bft.Gateway;

/// <summary>The state of a connection that only the broker changes, because a takeover can end it from another task.</summary>
/// <param name="writer">Takes the answers.</param>
/// <param name="onEnded">Is called once, under the broker's lock, with the reason that the client should get.</param>
internal sealed class Attachment(PacketWriter writer, Action<MqttRefusal?> onEnded)
{
    public PacketWriter Writer => writer;

    public Action<MqttRefusal?> OnEnded => onEnded;

    /// <summary>Null before CONNECT and after the end.</summary>
    public MqttSession? Session { get; set; }

    public Will? Will { get; set; }

    public bool IsAccepted { get; set; }

    public bool IsDelivering { get; set; }

    public bool IsEnded { get; set; }
}
