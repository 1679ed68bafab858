using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Takes purged streams out of a leader's jobs, and out of its progress in all topics of its group.</summary>
/// <remarks>
/// A stream that the leader has read shows by its counter whether it is purged. Of any other, the progress has only a
/// key. That is forgotten when two sweeps in a row find it neither among the jobs nor among the dead letters.
/// </remarks>
internal sealed class PurgedJobs
{
    private const int PauseMinMs = 500, PauseMaxMs = 600_000;

    private readonly TopicStreams _jobs;
    private readonly SharedLeader _shared;
    private readonly Topic _dead;
    private readonly Topic _usualDead;
    private readonly string? _group;
    private HashSet<StreamKey> _missing = []; // at the last sweep; bound: the streams of the progress
    private ulong _reported;

    public PurgedJobs(TopicStreams jobs, ConsumeOptions options, SharedLeader shared)
    {
        (_jobs, _shared, _dead) = (jobs, shared, new Topic(options.DeadLetterTopic!));
        _usualDead = options.Group is { } group ? new Topic($"dead/{group}") : _dead;
        _group = options.Group;
        jobs.Purged = OnPurged;
    }

    private BftClient Client => _jobs.Client;

    private bool IsGroup => _group is not null;

    /// <summary>
    /// Looks in the directory, because a busy leader does not read on to where its subscription has the purge.
    /// </summary>
    public void Check()
    {
        if (Client.LastPurgeOf(_jobs.Topic) is { } purge)
        {
            _jobs.OnPurged(purge);
        }
    }

    /// <summary>
    /// Sweeps soon after a purge, and then ever more rarely, in case that a late record brings a stream back.
    /// </summary>
    public async Task SweepAsync(CancellationToken cancellationToken)
    {
        await _shared.UntilAsync(leader => leader.Log.HasHistory, cancellationToken).ConfigureAwait(false);
        (Topic Topic, ulong? Counter, bool IsDeleted)[] purges = [];
        long pauseMs = 0;
        long dueMs = 0;
        while (true)
        {
            Task changed = Client.NextDirectory();
            if (KnownPurges() is var now && !now.SequenceEqual(purges))
            {
                (purges, pauseMs, dueMs) = (now, 0, 0);
            }

            if (purges.Length > 0 && _shared.NowMs >= dueMs)
            {
                await TrySweepAsync(purges.Select(purge => purge.Topic).Union([_jobs.Topic]), cancellationToken)
                    .ConfigureAwait(false);
                (dueMs, pauseMs) = (_shared.NowMs + pauseMs, Math.Clamp(2 * pauseMs, PauseMinMs, PauseMaxMs));
            }

            long waitMs = purges.Length == 0 ? PauseMaxMs : Math.Clamp(dueMs - _shared.NowMs, 0, PauseMaxMs);
            await changed.WaitAsync(TimeSpan.FromMilliseconds(waitMs), Client.Time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.Delay(TimeSpan.FromMilliseconds(PauseMinMs), Client.Time, cancellationToken).ConfigureAwait(false);
        }
    }

    private (Topic, ulong?, bool)[] KnownPurges() =>
        [.. Client.Cluster.Directory.PurgedTopics().Where(topic => topic == _dead || IsKnown(topic))
            .Select(topic => (topic, Client.LastPurgeOf(topic)?.Counter, Client.IsDeleted(topic)))];

    private bool IsKnown(Topic topic) => GroupTopic.SubjectOf(topic) is var subject
        && _shared.Use(leader => leader.Log.Knows(subject));

    private bool MayRead(Topic topic) => Client.Cluster.MayRead(topic, Client.Identity);

    /// <summary>A removed topic may have a new use under a wider entry, if a member of the group can read it there.</summary>
    private bool IsUnused(Topic topic) => _shared.Use(leader => leader.Log.ProgressOf(GroupTopic.SubjectOf(topic)).IsEmpty)
        || (_group is not null && Client.Cluster.PolicyFor(GroupHistory.TopicOf(_group)) is { } members
            && !members.Publishers.Any(key => Client.Cluster.MayRead(topic, key)));

    private void RemoveIfUnused(Leader leader, Topic topic)
    {
        if (IsUnused(topic))
        {
            leader.OnTopicRemoved(GroupTopic.SubjectOf(topic));
        }
    }

    private void OnPurged(TopicPurged purge, HashSet<StreamKey> streams)
    {
        _shared.Change(leader => leader.OnJobsPurged(GroupTopic.SubjectOf(_jobs.Topic), streams, isFinal: true));
        if (Interlocked.Exchange(ref _reported, purge.Counter) < purge.Counter)
        {
            Client.Notify(purge);
        }
    }

    private async Task TrySweepAsync(IEnumerable<Topic> topics, CancellationToken cancellationToken)
    {
        HashSet<StreamKey> missing = [];
        try
        {
            foreach (Topic topic in topics.Where(IsKnown))
            {
                if (MayRead(topic) && (!IsGroup || MayRead(_dead)))
                {
                    missing.UnionWith(await SweepAsync(topic, cancellationToken).ConfigureAwait(false));
                }

                if (topic != _jobs.Topic && Client.IsDeleted(topic))
                {
                    _shared.Change(leader => RemoveIfUnused(leader, topic));
                }
            }
        }
        catch (BftException)
        {
            // The next sweep tries again. If the leader has lost a right that it needs, its reading ends.
        }

        _missing = missing;
    }

    /// <summary>Returns the streams that have progress, and that the witnesses do not show.</summary>
    private async Task<HashSet<StreamKey>> SweepAsync(Topic topic, CancellationToken cancellationToken)
    {
        string subject = GroupTopic.SubjectOf(topic);
        HashSet<StreamKey> missing = _shared.Use(leader => leader.Log.ProgressOf(subject).Streams.ToHashSet());
        missing.RemoveWhere(_jobs.IsAlive);
        Topic[] sources = !IsGroup ? [topic] : MayRead(_usualDead) ? [topic, _dead, _usualDead] : [topic, _dead];
        foreach (Topic source in sources.Distinct().TakeWhile(_ => missing.Count > 0))
        {
            missing.ExceptWith((await Client.GetHeadAsync(source, cancellationToken).ConfigureAwait(false))
                .Positions.Keys.Select(StreamKey.Of));
        }

        _shared.Change(leader =>
        {
            if (missing.Where(stream => _missing.Contains(stream) && !_jobs.IsAlive(stream)).ToHashSet() is { Count: > 0 } gone)
            {
                leader.OnJobsPurged(subject, gone, isFinal: false);
            }
        });
        return missing;
    }
}
