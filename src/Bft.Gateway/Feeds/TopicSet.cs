using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The feeds of all topics that a gateway serves. Callers must hold the state's lock, except to wait.</summary>
internal sealed class TopicSet(
    TopicSource source, EntryDecoder decoder, NameMap names, BftClient client, StateStore state, StateLock stateLock,
    GatewayOptions options, RunLifetime lifetime, Monitoring monitoring, TimeProvider time)
{
    private static readonly ValueKind<string[]> ServedKind = new("served", StateJson.Default.StringArray);

    private readonly RecentMessages.Budget _recent = new(options.Limits.RecentBytes);
    private readonly Dictionary<Topic, TopicFeed> _feeds = []; // bound: twice the limit on topics
    private readonly Dictionary<string, int> _feedsByPrefix = new(StringComparer.Ordinal); // bound: the patterns
    private readonly HashSet<TopicFeed> _starting = []; // bound: the feeds
    private readonly Signal _changed = new();

    /// <summary>A topic of these patterns that has no feed was empty so far, so all of its messages are news.</summary>
    private NameMap _known = new([], null);

    /// <summary>The patterns of all earlier runs. A run without one of them must not make the next run skip its news.</summary>
    private string[] _served = [];

    /// <summary>The settings whose rights and purges the feeds reflect.</summary>
    private ClusterFile? _applied;

    /// <summary>Is shown each new message once, under the lock, before its feed moves past it. Its batch must not be kept.</summary>
    public Action<TopicFeed, DeliveredBatch, Entry> OnRead { get; set; } = (_, _, _) => { };

    /// <summary>Is called under the lock when retention has deleted messages that a feed had not read.</summary>
    public Action<Topic> OnGap { get; set; } = _ => { };

    /// <summary>Is called under the lock with the streams that a purge has left of a topic, and its counter if that is new.</summary>
    public Action<Cursor, ulong?> OnPurged { get; set; } = (_, _) => { };

    /// <summary>Is called under the lock when cluster.yaml or the directory may have changed which topics the key can read.</summary>
    public Action OnRightsChanged { get; set; } = () => { };

    /// <summary>Whether f + 1 witnesses refuse the gateway's key. A removed key cannot read its own removal.</summary>
    public bool IsKeyRefused { get; private set; }

    public IReadOnlyCollection<TopicFeed> Feeds => _feeds.Values;

    /// <summary>The feeds that have not read all that the gateway has published.</summary>
    public HashSet<TopicFeed> Lagging { get; } = [];

    /// <summary>The feeds that have not reached their topics' ends since the start.</summary>
    public IReadOnlyCollection<TopicFeed> Starting => _starting;

    /// <summary>Whether the witnesses have named the topics that match the patterns.</summary>
    public bool IsListed { get; private set; } = !options.Patterns.Any();

    public bool IsReady => IsListed && _starting.Count == 0;

    /// <summary>Completes when the first positions are saved. A crash before that would begin at the topics' ends again.</summary>
    public Task Saved { get; private set; } = Task.CompletedTask;

    /// <summary>
    /// The served topics whose saved state was not loaded, because the key could not read them at the start. A new feed
    /// would overwrite that state. Only <see cref="Load"/> changes the set.
    /// </summary>
    public HashSet<Topic> Unloaded { get; } = [];

    public bool MayRead(Topic topic) =>
        names.Serves(topic) && !Unloaded.Contains(topic) && !IsKeyRefused && !client.IsOwn(topic)
        && client.Cluster.MayRead(topic, client.Identity);

    /// <summary>
    /// With a directory, rights come and go, so a topic's state is loaded even while the key may not read it.
    /// </summary>
    public bool Keeps(Topic topic) => client.UsesDirectory ? names.Serves(topic) : MayRead(topic);

    /// <summary>Tells whether a topic is purged and out of use. It may have fallen under a wider entry.</summary>
    public bool IsRemoved(Topic topic) =>
        client.Cluster.Directory.IsDeleted(topic) && !IsKeyRefused && (!MayRead(topic) || Find(topic) is null);

    /// <summary>The caller need not hold the lock. <see cref="ApplyDirectory"/> must follow.</summary>
    public void SetKeyRefused(bool isRefused)
    {
        using (stateLock.Enter())
        {
            if (isRefused != IsKeyRefused)
            {
                IsKeyRefused = isRefused;
                _applied = null;
            }
        }
    }

    /// <summary>Applies what the client has learned of the directory since the last call. The caller need not hold the lock.</summary>
    public void ApplyDirectory()
    {
        if (!client.UsesDirectory)
        {
            return;
        }

        using (stateLock.Enter())
        {
            ClusterFile? before = _applied;
            _applied = client.Cluster;
            if (before == _applied)
            {
                return;
            }

            if (before is not null && before.Directory.Digest != _applied.Directory.Digest)
            {
                monitoring.Log.DirectoryChanged();
            }

            foreach (TopicFeed feed in Feeds.ToArray())
            {
                feed.SetBarred(!MayRead(feed.Topic));
                feed.Purge(client.PurgeOf(feed.Topic), []);
                if (feed is { IsBarred: true, PurgedUpTo: > 0, Head.Positions.Count: 0, Loop.StaysOpen: false })
                {
                    Forget(feed);
                }
            }

            OnRightsChanged();
        }
    }

    /// <summary>Takes a subscription's news of a purge. The caller need not hold the lock.</summary>
    public void Purge(TopicPurged purge)
    {
        using (stateLock.Enter())
        {
            Find(purge.Topic)?.Purge(purge.Counter, purge.Streams);
        }
    }

    public void Load()
    {
        state.Load(ServedKind, (_, saved) => (_served, _known) = (saved, new(saved.Select(name => new Topic(name)), null)));
        state.Load(TopicFeed.Kind, (_, saved) => Restore(Cursors.Parse(saved)));
        _feeds.Values.ToList().ForEach(feed => feed.PurgedUpTo = 0);
        state.Load(TopicFeed.PurgeKind, (name, counter) => Find(new Topic(name))?.PurgedUpTo = counter);
        foreach (Topic topic in options.NamedTopics.Where(Keeps))
        {
            // All messages of a topic that is added later are news.
            Cursor? start = client.Cluster.HasPolicyFor(topic) ? null : new Cursor(topic);
            (_feeds.GetValueOrDefault(topic) ?? Add(topic, start, isReady: false)).Loop.StaysOpen = true;
        }
    }

    public void Start() => _starting.ToList().ForEach(feed => feed.Loop.Check());

    /// <summary>Opens the named topics that the key has come to be allowed to read.</summary>
    public void OpenNamed()
    {
        foreach (Topic topic in options.NamedTopics.Where(MayRead))
        {
            FeedLoop loop = (Find(topic) ?? Add(topic, start: null, isReady: false)).Loop;
            if (!loop.StaysOpen)
            {
                loop.StaysOpen = true;
                loop.Check();
            }
        }
    }

    public TopicFeed? Find(Topic topic) => _feeds.GetValueOrDefault(topic);

    /// <summary>Returns null if the gateway does not serve the topic, or its key may not read it.</summary>
    /// <exception cref="TooManyTopicsException">The topic is new, and the gateway is at its limit.</exception>
    public TopicFeed? Open(Topic topic)
    {
        if (_feeds.TryGetValue(topic, out TopicFeed? feed) || !MayRead(topic))
        {
            feed?.SetBarred(feed.IsBarred && !MayRead(topic));
            return feed is { IsBarred: true } ? null : feed;
        }

        if (!HasRoomFor(topic))
        {
            ApplyDirectory(); // A topic may have been removed a moment ago.
        }

        if (!HasRoomFor(topic))
        {
            throw new TooManyTopicsException(
                $"The gateway serves {_feeds.Count} topics, and has no room for '{topic}'. Raise --limit topics.");
        }

        feed = Add(topic, _known.Serves(topic) && !options.NamedTopics.Contains(topic) ? new Cursor(topic) : null, isReady: IsListed);
        if (!feed.IsReady)
        {
            feed.Loop.Check();
        }

        return feed;
    }

    /// <summary>Forgets a topic that has no message, because a client has only named it or an admin has purged it.</summary>
    public void Forget(TopicFeed feed)
    {
        feed.SetBarred(true);
        if (_feeds.Remove(feed.Topic))
        {
            Count(feed.Topic, -1);
        }

        state.CancelSave(feed);
        state.Delete(TopicFeed.Kind, feed.Topic.Name);
        if (feed.PurgedUpTo > 0)
        {
            state.Delete(TopicFeed.PurgeKind, feed.Topic.Name);
        }
    }

    public void OnListed()
    {
        (IsListed, _known) = (true, names);
        OnChanged();
    }

    public void OnReady(TopicFeed feed)
    {
        feed.IsReady = true;
        if (_starting.Remove(feed))
        {
            OnChanged();
        }
    }

    public Task WaitUntilAsync(Func<bool> isMet, CancellationToken cancellationToken) =>
        stateLock.WaitUntilAsync(_changed, isMet, cancellationToken);

    /// <summary>Tells whether new subscribers of these topics and patterns would get only new messages.</summary>
    public bool AreReady(IReadOnlyList<string> topics) =>
        IsReady || (IsListed && !_starting.Any(feed => User.Covers(topics, feed.Topic.Name)));

    /// <summary>Completes when the feeds of these topics and patterns have read what the gateway has published so far.</summary>
    public Task WhenCurrentAsync(IReadOnlyList<string> topics, CancellationToken cancellationToken) =>
        stateLock.Locked(() => Task.WhenAll(
        [.. Lagging.Where(feed => User.Covers(topics, feed.Topic.Name)).Select(feed => feed.WhenCurrentAsync(cancellationToken))]));

    public Task WhenStoppedAsync() =>
        stateLock.Locked(() => Task.WhenAll([.. _feeds.Values.Select(feed => feed.Loop.Running)]));

    public FeedLoop CreateLoop(TopicFeed feed) =>
        new(feed, this, source, decoder, client, stateLock, lifetime, time, options.IdleTime);

    /// <summary>Begins to read from the witnesses what lies between a reader and its feed.</summary>
    public CatchUp StartCatchUp(TopicFeed feed, Cursor position, Action wake)
    {
        CatchUp catchUp = new(feed, position, wake, this, source, decoder, stateLock, lifetime, time);
        catchUp.Start();
        return catchUp;
    }

    private void OnChanged()
    {
        if (IsReady)
        {
            _served = [.. _served.Union(options.Patterns.Select(pattern => pattern.Name), StringComparer.Ordinal)];
            state.Put(ServedKind, "", _served);
            Saved = state.SaveAsync();
        }

        _changed.Set();
    }

    private TopicFeed? Restore(Cursor head) => IsLoaded(head.Topic) ? Add(head.Topic, head, isReady: false) : null;

    private bool IsLoaded(Topic topic)
    {
        if (names.Serves(topic) && !Keeps(topic))
        {
            Unloaded.Add(topic);
        }

        return Keeps(topic);
    }

    /// <summary>A pattern may take all that is free, and has its equal share even if a guest elsewhere has taken all.</summary>
    private bool HasRoomFor(Topic topic) => _feeds.Count < options.Limits.Topics
        || (client.HasSeveralOrganisations && names.PrefixOf(topic) is { } prefix
            && _feedsByPrefix.GetValueOrDefault(prefix) < options.Limits.Topics / options.Patterns.Count());

    private void Count(Topic topic, int change)
    {
        if (names.PrefixOf(topic) is { } prefix)
        {
            _feedsByPrefix[prefix] = _feedsByPrefix.GetValueOrDefault(prefix) + change;
        }
    }

    private TopicFeed Add(Topic topic, Cursor? start, bool isReady)
    {
        Count(topic, 1);
        TopicFeed feed = _feeds[topic] = new(this, client, state, stateLock, monitoring, _recent, topic, start) { IsReady = isReady };
        _ = isReady || _starting.Add(feed);
        return feed;
    }
}

internal sealed class TooManyTopicsException(string message) : Exception(message);
