using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>Finds new topics and wakes closed ones, by asking the witnesses for their list of topics.</summary>
/// <remarks>
/// The list only says where to look. Messages are read and verified as always. Between two whole lists, the gateway asks
/// only for the topics with recent messages, so that idle topics cost next to nothing.
/// </remarks>
internal sealed class TopicWatch(
    BftClient client, TopicSet feeds, TopicSource source, PollPause pause, StateLock stateLock, GatewayOptions options,
    RunLifetime lifetime, Monitoring monitoring, TimeProvider time) : IRunLoop
{
    private const int ReminderMs = 10 * 60 * 1000;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    /// <summary>The time of a topic's last batch is rounded, and varies with the witnesses that answer.</summary>
    private static readonly TimeSpan TimeTolerance = TimeSpan.FromSeconds(2);

    /// <summary>Each listed topic delays the next whole list by this time.</summary>
    private static readonly TimeSpan PausePerTopic = TimeSpan.FromMilliseconds(50);

    /// <summary>A topic is listed if f + 1 witnesses name it, and they may have stored its last batch this far apart.</summary>
    private static readonly TimeSpan Overlap = TimeSpan.FromSeconds(10);

    private readonly HashSet<Topic> _listed = []; // since the last whole list began; bound: the limit on topics
    private readonly Dictionary<Topic, long> _unusedSince = []; // bound: the limit on topics
    private int _rounds;
    private long _remindAt;
    private long _listedAt; // the timestamp at which the last list began
    private long? _wholeListAt; // the same for the last whole list

    public async Task RunAsync()
    {
        if (!options.Patterns.Any() && options.NamedTopics.Count() <= source.CallsForTopics)
        {
            return; // No subscription is ever closed.
        }

        string prefix = options.AllTopics.Select(topic => topic.Name.TrimEnd('*'))
            .Aggregate((common, name) => common[..common.AsSpan().CommonPrefixLength(name)]);
        prefix = prefix is [.., var last] && char.IsHighSurrogate(last) ? prefix[..^1] : prefix;
        for (string? failure = null; !lifetime.Stopping.IsCancellationRequested;)
        {
            long began = time.GetTimestamp();
            try
            {
                await ListAsync(prefix);
                failure = null;
            }
            catch (BftException error) when (failure != error.Message)
            {
                monitoring.OnListFailed(failure = error.Message);
            }
            catch (Exception error) when (error is BftException or OperationCanceledException)
            {
                // The cause is in the log already, or the gateway is stopping.
            }

            // A long list is asked for less often, so that the witnesses spend little of their time on it.
            double pauseMs = Math.Clamp(3 * time.GetElapsedTime(began).TotalMilliseconds, Interval.TotalMilliseconds, 5000);
            await pause.WaitAsync(TimeSpan.FromMilliseconds(pauseMs));
        }
    }

    private static bool Differ(TopicInfo before, TopicInfo now) =>
        (before.Streams, before.Messages, before.Bytes) != (now.Streams, now.Messages, now.Bytes)
        || (now.LastActivity - before.LastActivity).Duration() > TimeTolerance;

    private async Task ListAsync(string prefix)
    {
        long began = time.GetTimestamp();
        bool isWhole = _wholeListAt is not { } last || time.GetElapsedTime(last) >= _listed.Count * PausePerTopic;
        if (isWhole)
        {
            _listed.Clear();
            _wholeListAt = null;
        }

        string? after = null;
        do
        {
            TopicPage page = await (isWhole
                ? client.GetTopicsAsync(prefix, after, BftClient.TopicsPerPageMax, lifetime.Stopping)
                : client.GetRecentTopicsAsync(prefix, after, time.GetElapsedTime(_listedAt) + Overlap, lifetime.Stopping));
            using (stateLock.Enter())
            {
                page.Topics.ToList().ForEach(OnListed);
            }

            after = page.Next;
        }
        while (after is not null);

        _listedAt = began;
        _wholeListAt ??= began;
        using (stateLock.Enter())
        {
            if (!feeds.IsListed)
            {
                feeds.OnListed();
            }

            Sweep();
        }
    }

    private void OnListed(TopicInfo topic)
    {
        try
        {
            if (feeds.Open(topic.Topic) is not { } feed)
            {
                return;
            }

            _listed.Add(topic.Topic);
            if (feed.Listed is not { } before || Differ(before, topic))
            {
                feed.Listed = topic;
                feed.Loop.Check();
            }
        }
        catch (TooManyTopicsException)
        {
            if (time.MonotonicMs >= _remindAt)
            {
                _remindAt = time.MonotonicMs + ReminderMs;
                monitoring.Log.TooManyTopics(topic.Topic.Name);
            }
        }
    }

    /// <summary>Checks the topics in turn, in case that a faulty witness has hidden a change, and forgets the unused ones.</summary>
    private void Sweep()
    {
        TopicFeed[] all = [.. feeds.Feeds];
        _unusedSince.Keys.Where(topic => feeds.Find(topic) is null).ToList().ForEach(topic => _unusedSince.Remove(topic));
        all.ElementAtOrDefault(_rounds = (_rounds + 1) % Math.Max(all.Length, 120))?.Loop.Check();
        foreach (TopicFeed feed in all)
        {
            if (feed.PurgedUpTo > 0 && !_listed.Contains(feed.Topic))
            {
                feed.Listed = null;
            }

            if (!feed.IsUnused || !feed.IsReady || feed.Loop.StaysOpen || feed.Listed is not null)
            {
                _unusedSince.Remove(feed.Topic);
            }
            else if (!_unusedSince.TryAdd(feed.Topic, time.MonotonicMs)
                && time.MonotonicMs - _unusedSince[feed.Topic] > options.IdleTime.TotalMilliseconds)
            {
                _unusedSince.Remove(feed.Topic);
                feeds.Forget(feed);
            }
        }
    }
}
