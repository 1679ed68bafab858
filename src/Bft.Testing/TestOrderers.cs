using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Testing;

/// <summary>The orderers of a test cluster: one for each organisation that owns an ordered topic.</summary>
internal sealed class TestOrderers(string folder, string clusterFile) : IAsyncDisposable
{
    private readonly List<BftClient> _clients = [];
    private CancellationTokenSource? _running;
    private Task _stopped = Task.CompletedTask;

    /// <summary>Opens topics of one owner to all clients, and orders them.</summary>
    public async Task AddAsync(BftClient admin, string owner, IEnumerable<Topic> topics, CancellationToken cancellationToken)
    {
        string keyFile = Path.Combine(folder, $"orderer-{_clients.Count}", "identity.key");
        KeyGenerator.CreateSigningKey(keyFile);
        BftClient orderer = BftClient.Connect(clusterFile, keyFile);
        _clients.Add(orderer);
        string name = $"{OrderEdits.OrdererName}@{owner}";
        ISigner key = orderer.Committees.Current.Session.Signer;
        await admin.Directory.ChangeAsync(edit => edit.AddClient(DirectoryClient.Sign(name, key, admin.Cluster.Committee.Cluster)), cancellationToken)
            .ConfigureAwait(false);
        await admin.Directory.ChangeAsync(
            edit =>
            {
                foreach (Topic topic in topics)
                {
                    edit.SetTopic(new DirectoryTopic(topic.Name, ["*"], ["*"]));
                    edit.SetOrderers(topic.Name, [name]);
                }
            },
            cancellationToken).ConfigureAwait(false);
    }

    public void Start()
    {
        if (_running is null)
        {
            _running = new CancellationTokenSource();
            _stopped = Task.WhenAll([.. _clients.Select(client => new OrdererService(client) { Pause = TimeSpan.Zero }.RunAsync(_running.Token))]);
        }
    }

    public async Task StopAsync()
    {
        if (_running is not null)
        {
            await _running.CancelAsync().ConfigureAwait(false);
            await _stopped.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _running.Dispose();
            _running = null;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync().ConfigureAwait(false);
        await Task.WhenAll(_clients.Select(client => client.DisposeAsync().AsTask())).ConfigureAwait(false);
    }
}
