using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>Finds new topics and wakes closed ones, by asking the witnesses for their list of topics.</summary>
/// <remarks>The list only says where to look. Messages are read and verified as always.</remarks>
internal sealed class TopicWatch(Hub hub)
{
    private const int ReminderMs = 10 * 60 * 1000;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    /// <summary>The time of a topic's last batch is rounded, and varies with the witnesses that answer.</summary>
    private static readonly TimeSpan TimeTolerance = TimeSpan.FromSeconds(2);

    private readonly HashSet<Topic> _listed = []; // in this round; bound: the limit on topics
    private readonly Dictionary<Topic, long> _unusedSince = []; // bound: the limit on topics
    private int _rounds;
    private long _remindAt;

    public async Task RunAsync()
    {
        if (!hub.Options.Patterns.Any() && hub.Options.NamedTopics.Count() <= hub.CallsForTopics)
        {
            return; // No subscription is ever closed.
        }

        string prefix = hub.Options.AllTopics.Select(topic => topic.Name.TrimEnd('*'))
            .Aggregate((common, name) => common[..common.AsSpan().CommonPrefixLength(name)]);
        prefix = prefix is [.., var last] && char.IsHighSurrogate(last) ? prefix[..^1] : prefix;
        for (string? failure = null; !hub.Stopping.IsCancellationRequested;)
        {
            long began = hub.Time.GetTimestamp();
            try
            {
                await ListAsync(prefix);
                failure = null;
            }
            catch (BftException error) when (failure != error.Message)
            {
                hub.Monitoring.OnListFailed(failure = error.Message);
            }
            catch (Exception error) when (error is BftException or OperationCanceledException)
            {
                // The cause is in the log already, or the gateway is stopping.
            }

            // A long list is asked for less often, so that the witnesses spend little of their time on it.
            double pauseMs = Math.Clamp(3 * hub.Time.GetElapsedTime(began).TotalMilliseconds, Interval.TotalMilliseconds, 5000);
            await hub.Time.PauseAsync(TimeSpan.FromMilliseconds(pauseMs), hub.Stopping);
        }
    }

    private static bool Differ(TopicInfo before, TopicInfo now) =>
        (before.Streams, before.Messages, before.Bytes) != (now.Streams, now.Messages, now.Bytes)
        || (now.LastActivity - before.LastActivity).Duration() > TimeTolerance;

    private async Task ListAsync(string prefix)
    {
        string? after = null;
        _listed.Clear();
        do
        {
            TopicPage page = await hub.Client.GetTopicsAsync(prefix, after, BftClient.TopicsPerPageMax, hub.Stopping);
            using (hub.StateLock.Enter())
            {
                page.Topics.ToList().ForEach(OnListed);
            }

            after = page.Next;
        }
        while (after is not null);

        using (hub.StateLock.Enter())
        {
            if (!hub.Topics.IsListed)
            {
                hub.Topics.OnListed();
            }

            Sweep();
        }
    }

    private void OnListed(TopicInfo topic)
    {
        try
        {
            if (hub.Topics.Open(topic.Topic) is { } feed && _listed.Add(topic.Topic)
                && (feed.Listed is not { } before || Differ(before, topic)))
            {
                feed.Listed = topic;
                feed.Loop.Check();
            }
        }
        catch (TooManyTopicsException)
        {
            if (hub.Time.MonotonicMs >= _remindAt)
            {
                _remindAt = hub.Time.MonotonicMs + ReminderMs;
                hub.Monitoring.Log.TooManyTopics(topic.Topic.Name);
            }
        }
    }

    /// <summary>Checks the topics in turn, in case that a faulty witness has hidden a change, and forgets the unused ones.</summary>
    private void Sweep()
    {
        TopicFeed[] feeds = [.. hub.Topics.Feeds];
        _unusedSince.Keys.Where(topic => hub.Topics.Find(topic) is null).ToList().ForEach(topic => _unusedSince.Remove(topic));
        feeds.ElementAtOrDefault(_rounds = (_rounds + 1) % Math.Max(feeds.Length, 120))?.Loop.Check();
        foreach (TopicFeed feed in feeds)
        {
            if (feed.PurgedUpTo > 0 && !_listed.Contains(feed.Topic))
            {
                feed.Listed = null;
            }

            if (!feed.IsUnused || !feed.IsReady || feed.Loop.StaysOpen || feed.Listed is not null)
            {
                _unusedSince.Remove(feed.Topic);
            }
            else if (!_unusedSince.TryAdd(feed.Topic, hub.Time.MonotonicMs)
                && hub.Time.MonotonicMs - _unusedSince[feed.Topic] > hub.Options.IdleTime.TotalMilliseconds)
            {
                _unusedSince.Remove(feed.Topic);
                hub.Topics.Forget(feed);
            }
        }
    }
}
