using System.Collections.Concurrent;
using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>U2: tells the witnesses what the gateway is done with, in the topics that keep their messages for it.</summary>
/// <remarks>
/// A round notes what all protocols need, and then waits until the state of that moment or a later one is saved. Needs only
/// shrink or move on, so no later run wants more. The lease keeps a replaced process from reporting.
/// </remarks>
internal sealed class TopicHolds(
    BftClient client, TopicSet feeds, IOwnTopic ownTopic, StateStore state, StateLock stateLock, RunLifetime lifetime,
    Monitoring monitoring, TimeProvider time) : IRunLoop
{
    /// <summary>A round takes at most about one part in so many of the state's lock.</summary>
    private const int PauseFactor = 20;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    private readonly ConcurrentDictionary<Topic, TopicHold> _holds = []; // bound: the topics that are fetched from, or that name the gateway
    private Dictionary<Topic, TopicNeeds> _saved = []; // the same
    private TimeSpan _lockTime;

    /// <summary>Is called under the lock, so that each protocol adds what it needs.</summary>
    public Action<TopicNeeds> OnAsked { get; set; } = _ => { };

    public TopicHold Of(Topic topic) => _holds.GetOrAdd(topic, static (name, own) => new TopicHold(own, name), client);

    /// <summary>Runs until the gateway stops. The caller must not hold the lock.</summary>
    public async Task RunAsync()
    {
        while (!lifetime.Stopping.IsCancellationRequested)
        {
            try
            {
                await time.PauseAboutAsync(Interval + (_lockTime * PauseFactor), lifetime.Stopping);
                lifetime.Stopping.ThrowIfCancellationRequested();
                await ReportAsync(lifetime.Stopping);
            }
            catch (Exception error) when (error is BftException or IOException)
            {
                monitoring.OnDoneNotReported(error.Message);
            }
            catch (OperationCanceledException) when (lifetime.Stopping.IsCancellationRequested)
            {
                // The next run reports the rest.
            }
        }

        await Task.WhenAll(_holds.Values.Select(hold => hold.DisposeAsync().AsTask()));
    }

    private async Task ReportAsync(CancellationToken cancellationToken)
    {
        Dictionary<Topic, TopicNeeds> needs = stateLock.Locked(Collect);
        if (needs.Any(one => !one.Value.IsSame(_saved.GetValueOrDefault(one.Key))))
        {
            await stateLock.Locked(state.SaveAsync).WaitAsync(cancellationToken);
            _saved = needs;
        }

        // One topic's failure must not keep the others full.
        foreach (TopicNeeds[] some in needs.Values.Chunk(4))
        {
            await Task.WhenAll(some.Select(one => ReportDoneAsync(one, cancellationToken)));
        }
    }

    private async Task ReportDoneAsync(TopicNeeds needs, CancellationToken cancellationToken)
    {
        try
        {
            await Of(needs.From.Topic).ReleaseAsync(needs.From, needs.Messages, cancellationToken);
        }
        catch (BftException error)
        {
            monitoring.OnDoneNotReported(error.Message);
        }
    }

    private Dictionary<Topic, TopicNeeds> Collect()
    {
        long begun = time.GetTimestamp();
        Dictionary<Topic, TopicNeeds> all = [];
        IEnumerable<TopicFeed> candidates = client.Cluster.Directory.HasHolds ? feeds.Feeds : [];
        foreach (TopicFeed feed in candidates.Where(feed => feed is { HasPosition: true, IsBarred: false } && IsHeld(feed.Topic)))
        {
            TopicNeeds needs = new(feed.Head);
            foreach (Cursor reader in feed.ReaderPositions)
            {
                needs.AddFrom(reader);
            }

            OnAsked(needs);
            if (!needs.NeedsAll)
            {
                all[feed.Topic] = needs;
            }
        }

        if (ownTopic.BeforeSnapshot is { } replaced)
        {
            all[replaced.Topic] = new TopicNeeds(replaced);
        }

        _lockTime = time.GetElapsedTime(begun);
        return all;
    }

    /// <summary>M1: the gateway's mail counts as read through its inbox, and not because a feed has passed it.</summary>
    private bool IsHeld(Topic topic) => !BuiltInTopics.IsMail(topic.Name) && (_holds.GetValueOrDefault(topic)?.MayHaveCopies == true
        || client.Cluster.PolicyFor(topic)?.UntilDone.Contains(client.Cluster.NameOf(client.Identity), StringComparer.Ordinal) == true);
}
