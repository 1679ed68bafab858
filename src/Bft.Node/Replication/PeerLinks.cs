using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>The links to all other witnesses. They follow the committee and the list of followers.</summary>
internal sealed class PeerLinks : IDisposable
{
    /// <summary>A leaver is dialled for this long after it has called, so one that was switched off is left alone.</summary>
    private const ulong LeaverHeardMs = 10_000;

    private readonly NodeIdentity _identity;
    private readonly Func<WitnessIndex, PeerLink> _newLink;
    private readonly Lock _lock = new();
    private readonly Dictionary<PeerLink, CancellationTokenSource> _stops = []; // bound: the links
    private readonly List<Task> _running = []; // bound: the links, and those that are ending
    private volatile PeerLink[] _links = [];
    private CancellationToken? _stopping;

    public PeerLinks(NodeIdentity identity, Func<WitnessIndex, PeerLink> link)
    {
        (_identity, _newLink) = (identity, link);
        Update(reconnects: false);
    }

    public IEnumerable<PeerLink> All => _links;

    /// <summary>Tells whether the take-over still needs the previous committee.</summary>
    public Func<bool> NeedsLeavers { get; set; } = () => true;

    /// <summary>Is told of a peer whose address, pins or socket have changed or are gone, so that other connections to it end too.</summary>
    public Action<WitnessIndex> OnEnded { get; set; } = _ => { };

    public PeerLink? Of(WitnessIndex peer) => Array.Find(_links, link => link.Peer == peer);

    /// <summary>Starts and ends links until they match the peers.</summary>
    /// <param name="reconnects">Whether the links that stay are replaced too.</param>
    public void Update(bool reconnects)
    {
        lock (_lock)
        {
            ClusterFile cluster = _identity.Cluster;
            PeerLink[] before = _links;
            _links = [.. PeerRules.PeersOf(cluster, _identity.Index, _identity.Standing).Select(peer =>
                !reconnects && Of(peer) is { } link && link.Route == RouteTo(peer, cluster) ? link : NewLink(peer, cluster))];
            foreach (PeerLink ended in before.Except(_links))
            {
                _stops.Remove(ended, out CancellationTokenSource? stop);
                _ = stop?.CancelAsync();
                if (Of(ended.Peer)?.Route != ended.Route)
                {
                    OnEnded(ended.Peer);
                }
            }

            StartLinks();
        }
    }

    /// <summary>To one peer, or to all that are connected.</summary>
    public void Post(WitnessIndex? peer, IExchangeRequest frame, int bytes)
    {
        foreach (PeerLink link in _links)
        {
            if ((peer is null || link.Peer == peer) && PeerRules.MayReceive(link.Standing, frame))
            {
                link.Tell(frame, bytes);
            }
        }
    }

    /// <summary>W8: a stored tip, to one peer or to all.</summary>
    public void PostTip(WitnessIndex? peer, StreamId stream, TipFrame tip)
    {
        foreach (PeerLink link in _links)
        {
            if ((peer is null || link.Peer == peer) && PeerRules.MayReceive(link.Standing, tip))
            {
                link.TellTip(stream, tip);
            }
        }
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            _stopping = cancellationToken;
            StartLinks();
        }

        await TimeProvider.System.PauseAsync(Timeout.InfiniteTimeSpan, cancellationToken);
        Task[] running;
        lock (_lock)
        {
            running = [.. _running];
        }

        await Task.WhenAll(running);
    }

    public void Dispose()
    {
        lock (_lock)
        {
            foreach (CancellationTokenSource stop in _stops.Values)
            {
                stop.Dispose();
            }
        }
    }

    /// <summary>A connection checks the pin only in its handshake, so one to a key that is no longer pinned must be ended.</summary>
    private static WitnessEntry? RouteTo(WitnessIndex peer, ClusterFile cluster) =>
        cluster.EntryOf(peer) is { } entry ? entry with { Key = default } : null;

    private PeerLink NewLink(WitnessIndex peer, ClusterFile cluster)
    {
        PeerLink link = _newLink(peer);
        link.Standing = cluster.StandingOf(peer);
        link.Route = RouteTo(peer, cluster);
        link.IsWanted = () => link.Standing != WitnessStanding.Leaver || NeedsLeavers() || link.WasHeardWithin(LeaverHeardMs);
        return link;
    }

    private void StartLinks()
    {
        if (_stopping is not { IsCancellationRequested: false } stopping)
        {
            return;
        }

        _running.RemoveAll(task => task.IsCompletedSuccessfully);
        foreach (PeerLink link in _links.Where(link => !_stops.ContainsKey(link)))
        {
            CancellationTokenSource stop = _stops[link] = CancellationTokenSource.CreateLinkedTokenSource(stopping);
            CancellationToken token = stop.Token;
            _running.Add(Task.Run(() => link.RunAsync(token), CancellationToken.None));
        }
    }
}
