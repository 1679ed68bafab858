namespace Bft.Gateway;

/// <summary>The MQTT sessions in the list of clients. Each connection has one.</summary>
internal sealed class SessionList(Broker broker) : IClientSource
{
    private const string IdPrefix = "mqtt/";

    public IEnumerable<(string Id, Func<ClientRow> Describe)> Clients =>
        broker.Sessions.Values.Select(session => (IdPrefix + session.ClientId, (Func<ClientRow>)(() => RowOf(session))));

    public bool TryRemove(string id)
    {
        if (!id.StartsWith(IdPrefix, StringComparison.Ordinal) || !broker.Sessions.TryGetValue(id[IdPrefix.Length..], out MqttSession? session))
        {
            return false;
        }

        broker.Expel(session);
        return true;
    }

    private static ClientRow RowOf(MqttSession session) => new(
        IdPrefix + session.ClientId, session.User.Name, session.Client?.Address, session.OfflineSince, session.Filters.Count,
        session.Queue.QueuedMessages, [.. session.Queue.Ranges.Select(range => range.Topic.Name)]);
}
