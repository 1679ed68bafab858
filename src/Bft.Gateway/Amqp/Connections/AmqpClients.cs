namespace Bft.Gateway.Amqp;

/// <summary>The open connections. Callers must hold the state's lock to add, remove or count them.</summary>
internal sealed class AmqpClients(IFencing fencing, StateLock stateLock, RunLifetime lifetime) : IClientSource
{
    private readonly HashSet<AmqpClient> _open = []; // bound: the limit on connections
    private readonly Signal _left = new();

    public int Count => _open.Count;

    public bool IsStopping => lifetime.Stopping.IsCancellationRequested;

    public IEnumerable<(string Id, Func<ClientRow> Describe)> Clients => _open.Select(client => (IdOf(client), (Func<ClientRow>)(() =>
        new ClientRow(IdOf(client), client.User.Name, client.Address, LastSeen: null, client.State.ConsumerCount, QueuedMessages: 0, []))));

    public bool TryRemove(string id)
    {
        AmqpClient? client = _open.FirstOrDefault(one => IdOf(one) == id);
        client?.End(new AmqpException(ReplyCode.ConnectionForced, "An operator has closed the connection"));
        return client is not null;
    }

    /// <exception cref="OperationCanceledException">The gateway is stopping.</exception>
    public void Add(AmqpClient client)
    {
        lifetime.Stopping.ThrowIfCancellationRequested();
        _open.Add(client);
    }

    public void Remove(AmqpClient client)
    {
        _open.Remove(client);
        _left.Set();
    }

    public Task WhenAllGoneAsync(CancellationToken cancellationToken) =>
        stateLock.WaitUntilAsync(_left, () => _open.Count == 0, cancellationToken);

    public void CheckRights()
    {
        using (stateLock.Enter())
        {
            foreach (AmqpClient client in _open.ToArray())
            {
                client.CheckRights();
            }
        }
    }

    public void OnTick()
    {
        using (stateLock.Enter())
        {
            foreach (AmqpClient client in _open.ToArray())
            {
                client.OnTick();
            }

            if (_open.Count > 0)
            {
                // This renews the lease, so that the first confirm after a pause does not wait for a search.
                fencing.TakeFence();
            }
        }
    }

    private static string IdOf(AmqpClient client) => $"amqp/{client.Address}";
}
