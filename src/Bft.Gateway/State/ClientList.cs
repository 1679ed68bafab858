namespace Bft.Gateway;

/// <summary>A connection, or what a client has left at the gateway.</summary>
/// <param name="Id">Its kind, a slash, and what tells it from the others of that kind.</param>
/// <param name="User">Its user, which is empty without a users file.</param>
/// <param name="Address">Where the client connects from, or null if it is not connected.</param>
/// <param name="LastSeen">When the client left, or last used its cursor. It is null while it is connected.</param>
/// <param name="Readers">Its MQTT filters or AMQP consumers. A cursor counts as one.</param>
/// <param name="QueuedMessages">The messages that wait for it in the gateway's memory.</param>
/// <param name="BehindIn">The topics in which further messages wait for it at the witnesses.</param>
internal sealed record ClientRow(
    string Id, string User, string? Address, DateTimeOffset? LastSeen, int Readers, int QueuedMessages, string[] BehindIn);

/// <summary>One protocol's part of the list of clients. Callers must hold the state's lock.</summary>
internal interface IClientSource
{
    /// <summary>Returns the ids, each with a function that describes its client, because most are not on the page that is wanted.</summary>
    IEnumerable<(string Id, Func<ClientRow> Describe)> Clients { get; }

    /// <summary>Closes a connection and deletes what its client has left, or returns false if the id is not its own.</summary>
    bool TryRemove(string id);
}

/// <summary>Lets an operator see and remove the clients of all protocols. Thread-safe.</summary>
internal sealed class ClientList(IEnumerable<IClientSource> sources, StateStore state, StateLock stateLock)
{
    public const int PageLength = 1000;

    /// <summary>Returns the first clients whose ids follow one id, and begin with a prefix.</summary>
    public ClientRow[] Page(string prefix, string after) => stateLock.Locked(() => sources.SelectMany(source => source.Clients)
        .Where(client => client.Id.StartsWith(prefix, StringComparison.Ordinal) && string.CompareOrdinal(client.Id, after) > 0)
        .OrderBy(client => client.Id, StringComparer.Ordinal).Take(PageLength).Select(client => client.Describe()).ToArray());

    /// <summary>Returns whether there was such a client, once its removal is saved.</summary>
    public async Task<bool> RemoveAsync(string id)
    {
        if (!stateLock.Locked(() => sources.Any(source => source.TryRemove(id))))
        {
            return false;
        }

        await stateLock.Locked(state.SaveAsync);
        return true;
    }
}
