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
/// shrink or move on, so no later run wants more. The lease keeps a replaced process from reporting.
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

    /// <summary>Is called under the lock, so that each protocol adds what it needs.</summary>
    public Action<TopicNeeds> OnAsked { get; set; } = _ => { };

    public TopicHold Of(Topic topic) => _holds.GetOrAdd(topic, static (name, client) => new TopicHold(client, name), hub.Client);

    /// <summary>Runs until the gateway stops. The caller must not hold the lock.</summary>
    public async Task RunAsync(StateTopic state)
    {
        while (!hub.Stopping.IsCancellationRequested)
        {
            try
            {
                await hub.Time.PauseAboutAsync(Interval + (_lockTime * PauseFactor), hub.Stopping);
                hub.Stopping.ThrowIfCancellationRequested();
                await ReportAsync(state, hub.Stopping);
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

    private async Task ReportAsync(StateTopic state, CancellationToken cancellationToken)
    {
        Dictionary<Topic, TopicNeeds> needs = hub.StateLock.Locked(() => Collect(state));
        if (needs.Any(one => !one.Value.IsSame(_saved.GetValueOrDefault(one.Key))))
        {
            await hub.StateLock.Locked(hub.State.SaveAsync).WaitAsync(cancellationToken);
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

    private Dictionary<Topic, TopicNeeds> Collect(StateTopic state)
    {
        long begun = hub.Time.GetTimestamp();
        Dictionary<Topic, TopicNeeds> all = [];
        IEnumerable<TopicFeed> feeds = hub.Client.Cluster.Directory.HasHolds ? hub.Topics.Feeds : [];
        foreach (TopicFeed feed in feeds.Where(feed => feed is { HasPosition: true, IsBarred: false } && IsHeld(feed.Topic)))
        {
            if (HasUnservedQueues(feed.Topic, state))
            {
                ReportUnserved(feed.Topic, state);
                continue;
            }

            TopicNeeds needs = new(feed.Head);
            foreach (Cursor reader in feed.ReaderPositions)
            {
                needs.AddFrom(reader);
            }

            OnAsked(needs);
            if (hub.Undelivered.TryAddNeeds(needs))
            {
                all[feed.Topic] = needs;
            }
        }

        if (state.Role.BeforeSnapshot is { } replaced)
        {
            all[state.Topic] = new TopicNeeds(replaced);
        }

        _lockTime = hub.Time.GetElapsedTime(begun);
        return all;
    }

    /// <summary>M1: the gateway's mail counts as read through its inbox, and not because a feed has passed it.</summary>
    private bool IsHeld(Topic topic) => !BuiltInTopics.IsMail(topic.Name) && (_holds.GetValueOrDefault(topic)?.MayHaveCopies == true
        || hub.Client.Cluster.PolicyFor(topic)?.UntilDone.Contains(hub.Client.Cluster.NameOf(hub.Client.Identity), StringComparer.Ordinal) == true);

    /// <summary>Queues that an earlier run has saved, and that this one does not serve, may need anything.</summary>
    private bool HasUnservedQueues(Topic topic, StateTopic state) => state.Store.BytesUnder(topic.Name).Value > 0
        && (hub.Options.Amqp is null || hub.Options.VirtualHosts.All(host => host.Topic != topic));

    private void ReportUnserved(Topic topic, StateTopic state)
    {
        if (_unserved.Add(topic))
        {
            hub.Monitoring.OnNotReleased(
                $"The topic '{state.Topic}' holds queues that this gateway does not serve, and which may need all of '{topic}'. "
                + "Start with the --amqp and --vhost of the earlier runs, or purge the first topic.");
        }
    }
}
