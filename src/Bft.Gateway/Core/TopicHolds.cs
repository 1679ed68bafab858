using System.Collections.Concurrent;
using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>What a gateway needs of a topic at one moment: all from a position on, and some messages before it.</summary>
internal sealed class TopicNeeds(Cursor end)
{
    public Cursor From { get; } = end.Copy();

    public List<MessagePosition> Messages { get; } = [];

    public void AddFrom(StreamId stream, Sequence first)
    {
        if (first < From.PositionOf(stream).Next)
        {
            From.Set(stream, new CursorPosition(first));
        }
    }

    public void AddFrom(Cursor reader)
    {
        foreach (StreamId stream in From.Positions.Keys.ToArray())
        {
            AddFrom(stream, reader.PositionOf(stream).Next);
        }
    }

    public bool IsSame(TopicNeeds? other) =>
        other is not null && From.Positions.SequenceEqual(other.From.Positions) && Messages.SequenceEqual(other.Messages);
}

/// <summary>U2: tells the witnesses what the gateway is done with, in the topics that keep their messages for it.</summary>
/// <remarks>
/// A round notes what all protocols need, and then waits until the state of that moment or a later one is saved. Needs only
/// shrink or move on, so no later run wants more. With a state topic, the lease keeps a replaced process from reporting.
/// </remarks>
internal sealed class TopicHolds(Hub hub)
{
    /// <summary>A round takes at most about one part in so many of the state's lock.</summary>
    private const int PauseFactor = 20;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    private readonly ConcurrentDictionary<Topic, TopicHold> _holds = []; // bound: the virtual hosts, and the feeds that name the gateway
    private readonly HashSet<Topic> _unserved = []; // which the log has named; bound: the same
    private Dictionary<Topic, TopicNeeds> _saved = []; // the same
    private TimeSpan _lockTime;
    private bool? _hasUnreadTopic;

    /// <summary>Is called under the lock, so that each protocol adds what it needs.</summary>
    public Action<TopicNeeds> OnAsked { get; set; } = _ => { };

    private Topic OwnTopic => StateTopic.TopicOf(hub.Client, BuiltInTopics.Gateway);

    public TopicHold Of(Topic topic) => _holds.GetOrAdd(topic, static (name, client) => new TopicHold(client, name), hub.Client);

    /// <summary>Runs until the gateway stops. The caller must not hold the lock.</summary>
    /// <param name="state">The gateway's own topic, once it is restored, or null if the gateway does not use it.</param>
    public async Task RunAsync(StateTopic? state)
    {
        while (!hub.Stopping.IsCancellationRequested)
        {
            try
            {
                await hub.Time.PauseAboutAsync(Interval + (_lockTime * PauseFactor), hub.Stopping);
                hub.Stopping.ThrowIfCancellationRequested();
                await (hub.Client.Cluster.Directory.HasHolds ? ReportAsync(state, hub.Stopping) : Task.CompletedTask);
            }
            catch (Exception error) when (error is BftException or IOException)
            {
                hub.Monitoring.OnNotReleased(error.Message);
            }
            catch (OperationCanceledException) when (hub.Stopping.IsCancellationRequested)
            {
                // The next run reports the rest.
            }
        }

        await Task.WhenAll(_holds.Values.Select(hold => hold.DisposeAsync().AsTask()));
    }

    private async Task ReportAsync(StateTopic? state, CancellationToken cancellationToken)
    {
        if (state is null && _hasUnreadTopic is null)
        {
            if (!hub.StateLock.Locked(() => hub.Topics.Feeds.Any(feed => IsHeld(feed.Topic))))
            {
                return;
            }

            _hasUnreadTopic = await HasOwnTopicAsync(cancellationToken);
        }

        Dictionary<Topic, TopicNeeds> needs = hub.StateLock.Locked(() => Collect(state));
        if (needs.Any(one => !one.Value.IsSame(_saved.GetValueOrDefault(one.Key))))
        {
            await hub.StateLock.Locked(() => Task.WhenAll(hub.State.SaveAsync(), state?.Store.SaveAsync() ?? Task.CompletedTask))
                .WaitAsync(cancellationToken);
            _saved = needs;
        }

        // One topic's failure must not keep the others full.
        foreach (TopicNeeds[] some in needs.Values.Chunk(4))
        {
            await Task.WhenAll(some.Select(one => ReleaseAsync(one, cancellationToken)));
        }
    }

    private async Task ReleaseAsync(TopicNeeds needs, CancellationToken cancellationToken)
    {
        try
        {
            await Of(needs.From.Topic).ReleaseAsync(needs.From, needs.Messages, cancellationToken);
        }
        catch (BftException error)
        {
            hub.Monitoring.OnNotReleased(error.Message);
        }
    }

    private Dictionary<Topic, TopicNeeds> Collect(StateTopic? state)
    {
        long begun = hub.Time.GetTimestamp();
        Dictionary<Topic, TopicNeeds> all = [];
        foreach (TopicFeed feed in hub.Topics.Feeds.Where(feed => feed is { HasPosition: true, IsBarred: false } && IsHeld(feed.Topic)))
        {
            if (HasUnservedState(feed.Topic, state))
            {
                ReportUnserved(feed.Topic);
                continue;
            }

            TopicNeeds needs = all[feed.Topic] = new TopicNeeds(feed.Head);
            foreach (Cursor reader in feed.ReaderPositions)
            {
                needs.AddFrom(reader);
            }

            OnAsked(needs);
        }

        if (state?.Role.BeforeSnapshot is { } replaced && IsHeld(state.Topic))
        {
            all[state.Topic] = new TopicNeeds(replaced);
        }

        _lockTime = hub.Time.GetElapsedTime(begun);
        return all;
    }

    /// <summary>M1: the gateway's mail counts as read through its inbox, and not because a feed has passed it.</summary>
    private bool IsHeld(Topic topic) => !BuiltInTopics.IsMail(topic.Name) && (_holds.GetValueOrDefault(topic)?.MayHaveCopies == true
        || hub.Client.Cluster.PolicyFor(topic)?.UntilDone.Contains(hub.Client.Cluster.NameOf(hub.Client.Identity), StringComparer.Ordinal) == true);

    /// <summary>Queues, sessions and cursors that an earlier run has saved, and that this one does not serve, may need anything.</summary>
    private bool HasUnservedState(Topic topic, StateTopic? state)
    {
        if (state is null)
        {
            return _hasUnreadTopic == true;
        }

        bool servesQueues = hub.Options.Amqp is not null && hub.Options.VirtualHosts.Any(host => host.Topic == topic);
        bool servesSessions = hub.State == state.Store;
        return (!servesQueues && state.Store.BytesUnder(topic.Name).Value > 0) || (!servesSessions && state.Store.JsonBytes > 0);
    }

    private void ReportUnserved(Topic topic)
    {
        if (_unserved.Add(topic))
        {
            hub.Monitoring.OnNotReleased(
                $"The topic '{OwnTopic}' holds a state that this gateway does not serve, and which may need all of '{topic}'. "
                + "Start with the --amqp, --vhost and --standby of the earlier runs, or purge the first topic.");
        }
    }

    private async Task<bool> HasOwnTopicAsync(CancellationToken cancellationToken) =>
        (await hub.Client.GetHeadAsync(OwnTopic, cancellationToken)).Positions.Count > 0;
}
