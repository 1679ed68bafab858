namespace Bft.Gateway;

/// <summary>A message on its way to one MQTT client.</summary>
internal sealed record Outgoing(Entry Entry, int Qos)
{
    public FeedReader.Claim? Claim { get; init; }

    /// <summary>The shared subscription that gets the message back if this client does not acknowledge it.</summary>
    public SharedGroup? Group { get; init; }

    public bool IsRetained { get; init; }

    public bool IsRepeat { get; init; }

    public List<uint>? SubscriptionIds { get; init; }

    public ushort PacketId { get; set; }
}
