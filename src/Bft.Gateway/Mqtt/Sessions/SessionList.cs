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

    /// <summary>A shared subscription keeps its messages for any of its members, so each of them shows those.</summary>
    private static ClientRow RowOf(MqttSession session)
    {
        DeliveryQueue[] queues = [session.Queue, .. session.Groups.Values.Select(group => group.Queue)];
        return new ClientRow(
            IdPrefix + session.ClientId, session.User.Name, session.Client?.Address, session.OfflineSince, session.Filters.Count,
            queues.Sum(queue => queue.QueuedMessages), [.. queues.SelectMany(queue => queue.Ranges).Select(range => range.Topic.Name).Distinct()]);
    }
}
