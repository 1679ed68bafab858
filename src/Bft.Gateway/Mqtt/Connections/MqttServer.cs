namespace Bft.Gateway;

/// <summary>Puts the parts of an MQTT connection together, over any transport, and runs it.</summary>
internal sealed class MqttServer(
    Broker broker, MessageMap messages, EarlierMessages earlier, TopicSet feeds, TopicWriter writer, OwnPositions positions,
    DirectoryWatch directory, NameMap names, SerialNumbers numbers, Access access, UploadBudget uploads, Limits limits,
    RunLifetime lifetime, Monitoring monitoring, TimeProvider time) : IWebSocketServer
{
    public string Subprotocol => "mqtt";

    public async Task ServeAsync(Transport transport)
    {
        using CancellationTokenSource reading = time.StartTimeout(Timeout.InfiniteTimeSpan);
        Signal room = new();
        PacketCodec codec = new(limits.PacketBytes);
        ConnectionTerms terms = new(transport.Address);
        Attachment client = new(new PacketWriter(broker, messages, monitoring, codec, transport.Output, room.Set)) { Address = transport.Address };
        NewRights rights = new(directory, names, feeds, writer, time, reading.Token);
        using PublishPackets publishes = new(
            client, terms, codec, rights, room, broker, messages, earlier, writer, positions, feeds, names, lifetime, monitoring, time,
            reading.Token);
        SessionPackets session = new(
            client, terms, codec, rights, publishes, broker, messages, access, feeds, names, numbers, limits, time, reading.Token);
        await new MqttConnection(transport, client, terms, codec, session, publishes, room, reading, broker, uploads, monitoring, time)
            .RunAsync(lifetime.Stopping);
    }
}
