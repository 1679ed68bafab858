using Bft.Cli.Clusters;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Storage;

namespace Bft.Cli.Committees;

/// <summary>Asks witnesses about changes of committee, with an operator's witness key or with a client's key.</summary>
internal sealed class CommitteeConnection : IAsyncDisposable
{
    private readonly BftClientOptions _options;
    private readonly Ed25519Signer[] _witnessKeys;
    private readonly CancellationToken _token;
    private BftClient _client;

    private CommitteeConnection(BftClientOptions options, Ed25519Signer[] witnessKeys, CancellationToken token)
    {
        (_options, _witnessKeys, _token) = (options, witnessKeys, token);
        _client = Connect(options.Cluster);
    }

    /// <summary>The settings, with the newest committee that is known so far.</summary>
    public ClusterFile Cluster => _client.Cluster;

    /// <summary>The witness whose key is used, or null if it is a client's or an unknown one.</summary>
    public WitnessIndex? Own => Cluster.WitnessOf(_client.Identity)?.Index;

    public static CommitteeConnection Open(Session session)
    {
        ClusterFolder folder = ClusterFolder.Of(session);
        BftClientOptions options = new()
        {
            Cluster = folder.Load(),
            KeyPermissions = HostOptions.KeyPermissionsOf(session),
            Proxy = HostOptions.ProxyOf(session),
            ConnectTimeout = Connection.AnswerTimeOf(session),
        };
        if (WitnessKeyOptions.FileOf(session) is not { } key)
        {
            return new CommitteeConnection(options with { KeyFile = folder.Identity(session), DataDirectory = HostOptions.DataOf(session) }, [], session.Interrupted);
        }

        // The witness's own copy of the chain helps when all witnesses of cluster.yaml are gone.
        string data = session.Get(HostOptions.Data) ?? Path.Combine(Path.GetDirectoryName(Path.GetFullPath(key))!, ClusterFolder.DataName);
        Committee known = CommitteeFiles.LoadCopy(Path.Combine(data, ClusterFile.ChainFileName), options.Cluster.Committee);
        string[] files = File.Exists(key + ClusterFolder.NextKeySuffix) ? [key, key + ClusterFolder.NextKeySuffix] : [key];
        return new CommitteeConnection(options with { Cluster = options.Cluster.With(known) }, [.. files.Select(Load)], session.Interrupted);

        Ed25519Signer Load(string path)
        {
            using SecretBytes seed = KeyFile.Load(path, options.KeyPermissions);
            return new Ed25519Signer(seed.Span);
        }
    }

    /// <summary>Asks the members, the followers and the leavers. If one shows a later committee, that one is asked.</summary>
    public async Task<CommitteeState> GetStateAsync()
    {
        while (true)
        {
            ClusterFile cluster = Cluster;
            if (KeyIn(cluster)?.PublicKey is { } key && key != _client.Identity)
            {
                await _client.DisposeAsync();
                _client = Connect(cluster);
            }

            CommitteeAnswer[] answers = await Task.WhenAll(Enumerable.Range(0, CommitteeSize.Max).Select(index => new WitnessIndex(index))
                .Where(index => cluster.StandingOf(index) is not null).Select(index => AskAsync(cluster.EntryOf(index)!, new ReportRequest())));
            if (Cluster.Committee.Epoch == cluster.Committee.Epoch)
            {
                return new CommitteeState(cluster, answers);
            }
        }
    }

    public Task<CommitteeAnswer> AskAsync(WitnessEntry witness, CommitteeMessage request) =>
        CommitteeAnswer.AskAsync(_client.Committees, _client.Committees.Current.Session, witness, request, _token);

    public async ValueTask DisposeAsync()
    {
        await _client.DisposeAsync();
        Array.ForEach(_witnessKeys, key => key.Dispose());
    }

    /// <summary>A witness that changes its key has two, of which the others know one.</summary>
    private Ed25519Signer? KeyIn(ClusterFile cluster) =>
        Array.Find(_witnessKeys, key => cluster.WitnessOf(key.PublicKey) is not null) ?? _witnessKeys.FirstOrDefault();

    private BftClient Connect(ClusterFile cluster) => BftClient.Connect(_options with { Cluster = cluster, Identity = KeyIn(cluster) });
}
