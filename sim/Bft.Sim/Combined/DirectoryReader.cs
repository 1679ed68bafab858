using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>D9, B6: stands in for the clients' subscriptions to the directory. It reads what enough witnesses store.</summary>
internal sealed class DirectoryReader(SimulatedCluster cluster)
{
    private readonly List<ClusterDirectory> _earlier = [];
    private ClusterFile? _settings;
    private long _readAt = -1;

    public DirectoryState State { get; private set; } = null!;

    /// <summary>B8: the directory as it was read before each restore, the newest first.</summary>
    public IReadOnlyList<ClusterDirectory> Earlier => _earlier;

    /// <summary>A cluster.yaml of the first epoch, which has the organisations and nothing of the directory.</summary>
    public ClusterFile Bare => field ??= cluster.Files[0].WithOrganisations(cluster.Directory!.Organisations);

    /// <summary>Returns the settings with the newest committee, and with a directory that was read at most so long ago.</summary>
    public ClusterFile Read(long withinMs = 0)
    {
        Committee newest = cluster.Operators.Newest;
        if (_settings?.Committee.Restores.Count != newest.Restores.Count)
        {
            _earlier.InsertRange(0, _settings is null ? [] : [_settings.Directory]);
            State = new DirectoryState(cluster.Cluster, newest.Limits, cluster.Scheme);
            State.Use(Bare.Ownership);
            _settings = Bare.With(State.Evaluate());
        }

        if (cluster.Now - _readAt >= withinMs * 1_000_000 && ReadChanges(newest))
        {
            _settings = Bare.With(State.Evaluate());
        }

        return _settings.Committee == newest ? _settings : _settings = _settings.With(newest);
    }

    private bool ReadChanges(Committee newest)
    {
        _readAt = cluster.Now;
        bool hasRead = false;
        foreach (VerifiedBatch batch in cluster.Changes.Batches)
        {
            if (batch.Sequence >= State.NextOf(batch.Statement.Statement.Header) && cluster.Changes.IsReadable(batch))
            {
                State.Read(batch.Statement.Statement, batch.Body, newest, out _);
                hasRead = true;
            }
        }

        return hasRead;
    }
}
