using Microsoft.AspNetCore.Http;

namespace Bft.Gateway;

/// <summary>The event streams in the list of clients.</summary>
internal sealed class OpenStreams(StateLock stateLock) : IClientSource
{
    private readonly Dictionary<string, (ClientRow Row, CancellationTokenSource End)> _open = []; // bound: the limit on connections
    private long _lastNumber;

    public IEnumerable<(string Id, Func<ClientRow> Describe)> Clients => _open.Select(stream => (stream.Key, (Func<ClientRow>)(() => stream.Value.Row)));

    /// <summary>Lists a stream while it is served. An operator's removal cancels <paramref name="end"/>.</summary>
    public async Task ServeAsync(HttpContext http, User user, Func<CancellationToken, Task> serve, CancellationTokenSource end)
    {
        string id = FormattableString.Invariant($"events/{Interlocked.Increment(ref _lastNumber)}");
        ClientRow row = new(id, user.Name, http.ClientAddress(), LastSeen: null, Readers: 1, QueuedMessages: 0, []);
        stateLock.Locked(() => _open.TryAdd(id, (row, end)));
        try
        {
            await serve(end.Token);
        }
        finally
        {
            stateLock.Locked(() => _open.Remove(id));
        }
    }

    public bool TryRemove(string id)
    {
        if (!_open.Remove(id, out (ClientRow Row, CancellationTokenSource End) stream))
        {
            return false;
        }

        _ = stream.End.CancelAsync();
        return true;
    }
}
