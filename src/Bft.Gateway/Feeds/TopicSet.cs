using System.Threading.RateLimiting;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The feeds of all topics that a gateway serves. Callers must hold the state's lock, except to wait.</summary>
internal sealed class TopicSet : IDisposable
{
    private static readonly ValueKind<string[]> ServedKind = new("served", StateJson.Default.StringArray);

    private readonly Hub _hub;
    private readonly Dictionary<Topic, TopicFeed> _feeds = []; // bound: twice the limit on topics
    private readonly Dictionary<string, int> _feedsByPrefix = new(StringComparer.Ordinal); // bound: the patterns
    private readonly HashSet<TopicFeed> _starting = []; // bound: the feeds
    private readonly Signal _changed = new();

    /// <summary>A topic of these patterns that has no feed was empty so far, so all of its messages are news.</summary>
    private NameMap _known = new([], null);

    /// <summary>The patterns of all earlier runs. A run without one of them must not make the next run skip its news.</summary>
    private string[] _served = [];

    public TopicSet(Hub hub)
    {
        _hub = hub;
        Slots = new CallSlots(hub.CallsForTopics);
        Searches = new(new() { PermitLimit = Math.Max(1, hub.CallsForTopics / 4), QueueLimit = int.MaxValue }); // bound: feeds and users
        IsListed = !hub.Options.Patterns.Any();
    }

    public CallSlots Slots { get; }

    public ConcurrencyLimiter Searches { get; }

    public IReadOnlyCollection<TopicFeed> Feeds => _feeds.Values;

    /// <summary>The feeds that have not read all that the gateway has published.</summary>
    public HashSet<TopicFeed> Lagging { get; } = [];

    /// <summary>The feeds that have not reached their topics' ends since the start.</summary>
    public IReadOnlyCollection<TopicFeed> Starting => _starting;

    /// <summary>Whether the witnesses have named the topics that match the patterns.</summary>
    public bool IsListed { get; private set; }

    public bool IsReady => IsListed && _starting.Count == 0;

    /// <summary>Completes when the first positions are saved. A crash before that would begin at the topics' ends again.</summary>
    public Task Saved { get; private set; } = Task.CompletedTask;

    /// <summary>
    /// The served topics whose saved state was not loaded, because the key could not read them at the start. A new feed
    /// would overwrite that state. Only <see cref="Load"/> changes the set.
    /// </summary>
    public HashSet<Topic> Unloaded { get; } = [];

    public bool MayRead(Topic topic) =>
        _hub.Names.Serves(topic) && !Unloaded.Contains(topic) && !_hub.Directory.IsRefused && !_hub.IsOwn(topic)
        && _hub.Client.Cluster.MayRead(topic, _hub.Client.Identity);

    /// <summary>
    /// With a directory, rights come and go, so a topic's state is loaded even while the key may not read it.
    /// </summary>
    public bool Keeps(Topic topic) => _hub.Directory.IsUsed ? _hub.Names.Serves(topic) : MayRead(topic);

    /// <summary>Takes a subscription's news of a purge. The caller need not hold the lock.</summary>
    public void OnPurged(TopicPurged purge)
    {
        using (_hub.StateLock.Enter())
        {
            Find(purge.Topic)?.Purge(purge.Counter, purge.Streams);
        }
    }

    public void Load()
    {
        _hub.State.Load(ServedKind, (_, saved) => (_served, _known) = (saved, new(saved.Select(name => new Topic(name)), null)));
        _hub.State.Load(TopicFeed.Kind, (_, saved) => Restore(Cursors.Parse(saved)));
        _feeds.Values.ToList().ForEach(feed => feed.PurgedUpTo = 0);
        _hub.State.Load(TopicFeed.PurgeKind, (name, counter) => Find(new Topic(name))?.PurgedUpTo = counter);
        foreach (Topic topic in _hub.Options.NamedTopics.Where(Keeps))
        {
            // All messages of a topic that is added later are news.
            Cursor? start = _hub.Client.Cluster.HasPolicyFor(topic) ? null : new Cursor(topic);
            (_feeds.GetValueOrDefault(topic) ?? Add(topic, start, isReady: false)).Loop.StaysOpen = true;
        }
    }

    public void Start() => _starting.ToList().ForEach(feed => feed.Loop.Check());

    /// <summary>Opens the named topics that the key has come to be allowed to read.</summary>
    public void OpenNamed()
    {
        foreach (Topic topic in _hub.Options.NamedTopics.Where(MayRead))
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
            _hub.Directory.Apply(); // A topic may have been removed a moment ago.
        }

        if (!HasRoomFor(topic))
        {
            throw new TooManyTopicsException(
                $"The gateway serves {_feeds.Count} topics, and has no room for '{topic}'. Raise --limit topics.");
        }

        feed = Add(topic, _known.Serves(topic) && !_hub.Options.NamedTopics.Contains(topic) ? new Cursor(topic) : null, isReady: IsListed);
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

        _hub.State.CancelSave(feed);
        _hub.State.Delete(TopicFeed.Kind, feed.Topic.Name);
        if (feed.PurgedUpTo > 0)
        {
            _hub.State.Delete(TopicFeed.PurgeKind, feed.Topic.Name);
        }
    }

    public void OnListed()
    {
        (IsListed, _known) = (true, _hub.Names);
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
        _hub.StateLock.WaitUntilAsync(_changed, isMet, cancellationToken);

    /// <summary>Tells whether new subscribers of these topics and patterns would get only new messages.</summary>
    public bool AreReady(IReadOnlyList<string> topics) =>
        IsReady || (IsListed && !_starting.Any(feed => User.Covers(topics, feed.Topic.Name)));

    /// <summary>Completes when the feeds of these topics and patterns have read what the gateway has published so far.</summary>
    public Task WhenCurrentAsync(IReadOnlyList<string> topics, CancellationToken cancellationToken) =>
        _hub.StateLock.Locked(() => Task.WhenAll(
        [.. Lagging.Where(feed => User.Covers(topics, feed.Topic.Name)).Select(feed => feed.WhenCurrentAsync(cancellationToken))]));

    public Task WhenStoppedAsync() =>
        _hub.StateLock.Locked(() => Task.WhenAll([.. _feeds.Values.Select(feed => feed.Loop.Running)]));

    public void Dispose()
    {
        Slots.Dispose();
        Searches.Dispose();
    }

    private void OnChanged()
    {
        if (IsReady)
        {
            _served = [.. _served.Union(_hub.Options.Patterns.Select(pattern => pattern.Name), StringComparer.Ordinal)];
            _hub.State.Put(ServedKind, "", _served);
            Saved = _hub.State.SaveAsync();
        }

        _changed.Set();
    }

    private TopicFeed? Restore(Cursor head) => IsLoaded(head.Topic) ? Add(head.Topic, head, isReady: false) : null;

    private bool IsLoaded(Topic topic)
    {
        if (_hub.Names.Serves(topic) && !Keeps(topic))
        {
            Unloaded.Add(topic);
        }

        return Keeps(topic);
    }

    /// <summary>A pattern may take all that is free, and has its equal share even if a guest elsewhere has taken all.</summary>
    private bool HasRoomFor(Topic topic) => _feeds.Count < _hub.Limits.Topics
        || (_hub.Directory.HasSeveralOrganisations && _hub.Names.PrefixOf(topic) is { } prefix
            && _feedsByPrefix.GetValueOrDefault(prefix) < _hub.Limits.Topics / _hub.Options.Patterns.Count());

    private void Count(Topic topic, int change)
    {
        if (_hub.Names.PrefixOf(topic) is { } prefix)
        {
            _feedsByPrefix[prefix] = _feedsByPrefix.GetValueOrDefault(prefix) + change;
        }
    }

    private TopicFeed Add(Topic topic, Cursor? start, bool isReady)
    {
        Count(topic, 1);
        TopicFeed feed = _feeds[topic] = new TopicFeed(_hub, topic, start) { IsReady = isReady };
        _ = isReady || _starting.Add(feed);
        return feed;
    }
}

internal sealed class TooManyTopicsException(string message) : Exception(message);
