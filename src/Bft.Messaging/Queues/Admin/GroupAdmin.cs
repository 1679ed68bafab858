using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Shows a consumer group, handles its dead letters, and resets its progress. The members may be running.</summary>
/// <remarks>
/// Looking needs the right to read the group's topic, and changing also the right to publish there. Each call reads the
/// progress anew, and throws a <see cref="PolicyException"/> without that right. It is thread-safe.
/// </remarks>
public sealed class GroupAdmin
{
    private readonly MessageBus _bus;
    private readonly GroupAdminOptions _options;
    private readonly string _group;

    /// <exception cref="ArgumentException">The group's name or an option is invalid.</exception>
    public GroupAdmin(MessageBus bus, string group, GroupAdminOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(bus);
        ArgumentException.ThrowIfNullOrEmpty(group);
        (_bus, _group, _options) = (bus, group, options ?? new GroupAdminOptions());
        ArgumentOutOfRangeException.ThrowIfLessThan(_options.ReadBytesMax, 1, nameof(options));
        _ = GroupHistory.TopicOf(group);
        _ = DeadLetterTopic;
    }

    /// <summary>The group's name. It is the full one, such as mill@acme, once the client has read the directory.</summary>
    public string Group => Client.Cluster.GroupNamed(_group, Client.Identity);

    /// <summary>The topic of dead letters that the options name, or else the usual one.</summary>
    public Topic DeadLetterTopic => new(_options.DeadLetterTopic ?? $"dead/{Group}");

    private BftClient Client => _bus.Client;

    /// <summary>Returns the members, the open jobs and the number of dead letters in each of the group's topics.</summary>
    /// <param name="topic">The only topic to look at, or null for all that the group has worked on.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public async Task<GroupStatus> GetStatusAsync(string? topic = null, CancellationToken cancellationToken = default)
    {
        GroupHistory history = await GroupHistory.ReadAsync(_bus, Group, cancellationToken).ConfigureAwait(false);
        await history.Members.AskTimesAsync(Client, GroupHistory.TopicOf(Group), cancellationToken).ConfigureAwait(false);
        List<Topic> topics = topic is null ? await TopicsOfAsync(history.Log, cancellationToken).ConfigureAwait(false) : [new Topic(topic)];
        int unlisted = topic is null ? history.Log.Subjects.Count() - topics.Count : 0;
        DeadLetterIndex dead = await DeadLetterIndex.ReadAsync(
            Client, history, LetterTopicsOf(history), _options.ReadBytesMax, cancellationToken).ConfigureAwait(false);
        List<GroupTopicStatus> statuses = [];
        int unattributed = dead.Count;
        bool mayLackAny = unlisted > 0;
        foreach (Topic jobs in topics)
        {
            int count = dead.CountFor(jobs);
            bool mayLack = dead.MayLack(jobs);
            unattributed -= count;
            mayLackAny |= mayLack;
            GroupTopicStatus status = await StatusOfAsync(history, jobs, cancellationToken).ConfigureAwait(false);
            statuses.Add(status with
            {
                DeadLetters = count == 0 && mayLack ? null : count,
                IsExact = status.IsExact && dead.IsComplete && (count == 0 || !mayLack),
            });
        }

        // The letters of a purged topic outlast it, although it is no longer listed.
        return new GroupStatus
        {
            Topics = statuses,
            UnlistedTopics = unlisted,
            MayLackTopics = !history.IsWhole,
            LetterTopics = history.LetterTopics,
            OtherLetters = (topic is null ? unattributed : 0) + (mayLackAny ? dead.OwnWithheldBatches : 0),
        };
    }

    /// <summary>Finds out what it would do to continue at the oldest job that is kept, or after the newest. It changes nothing.</summary>
    public Task<GroupReset> PlanResetAsync(string topic, StartFrom to, CancellationToken cancellationToken = default) => Enum.IsDefined(to)
        ? GroupReset.PlanAsync(_bus, Group, new Topic(topic), new SubscriptionOptions { From = to }, _options.ReadBytesMax, cancellationToken)
        : throw new ArgumentOutOfRangeException(nameof(to));

    /// <summary>Finds out what it would do to continue with the jobs that were stored since a time. It changes nothing.</summary>
    /// <remarks>The start is found as for <see cref="SubscriptionOptions.Since"/>, so it may be about a second early.</remarks>
    public Task<GroupReset> PlanResetToTimeAsync(string topic, DateTimeOffset time, CancellationToken cancellationToken = default) =>
        GroupReset.PlanAsync(_bus, Group, new Topic(topic), new SubscriptionOptions { Since = time }, _options.ReadBytesMax, cancellationToken);

    /// <summary>Returns the dead letters that were neither retried nor dropped.</summary>
    /// <param name="topic">The topic of the jobs, or null for all topics.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="SubscriptionException">This client may not read the dead letters.</exception>
    public async Task<DeadLetterList> ListDeadLettersAsync(string? topic = null, CancellationToken cancellationToken = default)
    {
        (_, DeadLetterIndex index) = await ReadLettersAsync(cancellationToken).ConfigureAwait(false);
        return new DeadLetterList
        {
            Letters = [.. AllOf(index, topic).Select(job => job.Letter!)],
            Foreign = index.Foreign,
            IsComplete = index.IsComplete,
            HasWithheld = MayLack(index, topic),
        };
    }

    /// <summary>Returns a dead letter with its job. An encrypted job is decrypted if this client is a recipient.</summary>
    /// <param name="id">A <see cref="DeadLetter.Id"/>, at least four digits from its start, or the letter's position.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="DeadLetterException">The id names no letter, or several.</exception>
    public async Task<DeadLetterDetails> GetDeadLetterAsync(string id, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(id);
        (GroupHistory history, DeadLetterIndex index) = await ReadLettersAsync(cancellationToken).ConfigureAwait(false);
        DeadLetter letter = index.Find([id])[0].Letter!;
        ReceivedMessage? job = null;
        Action<Delivery> decode = found => job = MessageDecoder.DecodeWhole(_bus, found);
        OriginalJob original =
            (await OriginalJobs.FindAsync(_bus, history.Group, [letter], decode, cancellationToken).ConfigureAwait(false))[letter.Position];
        if (job is null && !letter.Preview.IsEmpty)
        {
            TopicStreams streams = new(Client, letter.StoredIn);
            await streams.RefreshAsync(cancellationToken).ConfigureAwait(false);
            await new MessageFetcher(streams).FetchAsync([letter.Position], decode, cancellationToken).ConfigureAwait(false);
        }

        bool isLarge = job?.IsLarge == true;
        return new DeadLetterDetails(letter) { Job = isLarge ? null : job, IsLarge = isLarge, WhyNotRetryable = original.WhyNotRetryable };
    }

    /// <summary>Gives the jobs of some dead letters to this group again, under their own senders and with their counts at zero.</summary>
    /// <param name="ids">The letters, named as for <see cref="GetDeadLetterAsync"/>.</param>
    /// <param name="cancellationToken">Ends the wait. The outcome is then unknown, and calling again does no harm.</param>
    /// <exception cref="DeadLetterException">An id is wrong, or a job is no longer kept. No letter was retried.</exception>
    /// <exception cref="MessagingStateException">The group's progress is lost.</exception>
    public async Task<DeadLetterResult> RetryDeadLettersAsync(IEnumerable<string> ids, CancellationToken cancellationToken = default)
    {
        string[] named = [.. ids ?? throw new ArgumentNullException(nameof(ids))];
        (GroupHistory history, DeadLetterIndex index) = await ReadLettersAsync(cancellationToken).ConfigureAwait(false);
        return await ChangesTo(history, index).RetryAsync(index.Find(named), isNamed: true, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Retries every dead letter that a member wrote and whose job is still kept, and reports the others.</summary>
    /// <param name="topic">The topic of the jobs, or null for all topics.</param>
    /// <param name="cancellationToken">Ends the wait. The outcome is then unknown.</param>
    /// <exception cref="MessagingStateException">The group's progress is lost.</exception>
    public async Task<DeadLetterResult> RetryAllDeadLettersAsync(string? topic = null, CancellationToken cancellationToken = default)
    {
        (GroupHistory history, DeadLetterIndex index) = await ReadLettersAsync(cancellationToken).ConfigureAwait(false);
        DeadLetterResult result = await ChangesTo(history, index).RetryAsync(AllOf(index, topic), isNamed: false, cancellationToken)
            .ConfigureAwait(false);
        return result with { HasMore = !index.IsComplete, HasWithheld = MayLack(index, topic) };
    }

    /// <summary>Takes some dead letters off the group's list for good. Their topic's retention may then delete them.</summary>
    /// <param name="ids">The letters, named as for <see cref="GetDeadLetterAsync"/>.</param>
    /// <param name="cancellationToken">Ends the wait. The outcome is then unknown.</param>
    /// <exception cref="DeadLetterException">An id is wrong. No letter was dropped.</exception>
    /// <exception cref="MessagingStateException">The group's progress is lost.</exception>
    public async Task<DeadLetterResult> DropDeadLettersAsync(IEnumerable<string> ids, CancellationToken cancellationToken = default)
    {
        string[] named = [.. ids ?? throw new ArgumentNullException(nameof(ids))];
        (GroupHistory history, DeadLetterIndex index) = await ReadLettersAsync(cancellationToken).ConfigureAwait(false);
        return await ChangesTo(history, index).DropAsync(index.Find(named), cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Drops every dead letter.</summary>
    /// <inheritdoc cref="RetryAllDeadLettersAsync"/>
    public async Task<DeadLetterResult> DropAllDeadLettersAsync(string? topic = null, CancellationToken cancellationToken = default)
    {
        (GroupHistory history, DeadLetterIndex index) = await ReadLettersAsync(cancellationToken).ConfigureAwait(false);
        DeadLetterResult result = await ChangesTo(history, index).DropAsync(AllOf(index, topic), cancellationToken)
            .ConfigureAwait(false);
        return result with { HasMore = !index.IsComplete, HasWithheld = MayLack(index, topic) };
    }

    private static DeadJob[] AllOf(DeadLetterIndex index, string? topic) =>
        [.. index.Jobs.Where(job => topic is null || string.Equals(job.Letter!.Topic.Name, topic, StringComparison.Ordinal))];

    private static bool MayLack(DeadLetterIndex index, string? topic) =>
        index.MayLack(topic is not null && Topic.WhyIllegal(topic) is null ? new Topic(topic) : null);

    /// <exception cref="SubscriptionException">This client may read none of the topics of dead letters.</exception>
    private async Task<(GroupHistory, DeadLetterIndex)> ReadLettersAsync(CancellationToken cancellationToken)
    {
        GroupHistory history = await GroupHistory.ReadAsync(_bus, Group, cancellationToken).ConfigureAwait(false);
        Topic[] topics = LetterTopicsOf(history);
        if (!topics.Any(topic => Client.Cluster.MayRead(topic, Client.Identity)))
        {
            // This says which right is missing, unless the client has been given it since it last read the directory.
            await Client.GetStreamsAsync(topics[0], null, cancellationToken).ConfigureAwait(false);
        }

        return (history, await DeadLetterIndex.ReadAsync(Client, history, topics, long.MaxValue, cancellationToken).ConfigureAwait(false));
    }

    private Topic[] LetterTopicsOf(GroupHistory history) => _options.DeadLetterTopic is null ? history.LetterTopics : [DeadLetterTopic];

    private DeadLetterChanges ChangesTo(GroupHistory history, DeadLetterIndex index) => new(_bus, history, index.Topics);

    /// <summary>Records name a topic only by a hash, so the names come from the witnesses' list.</summary>
    private async Task<List<Topic>> TopicsOfAsync(GroupLog log, CancellationToken cancellationToken)
    {
        List<Topic> topics = [];
        for (string? after = ""; after is not null && topics.Count < log.Subjects.Count();)
        {
            TopicPage page = await Client.GetTopicsAsync("", after, BftClient.TopicsPerPageMax, cancellationToken).ConfigureAwait(false);
            topics.AddRange(page.Topics.Select(one => one.Topic).Where(one => log.Knows(GroupTopic.SubjectOf(one))));
            after = page.Next;
        }

        return topics;
    }

    private async Task<GroupTopicStatus> StatusOfAsync(GroupHistory history, Topic jobs, CancellationToken cancellationToken)
    {
        string subject = GroupTopic.SubjectOf(jobs);
        TopicProgress progress = history.Log.ProgressOf(subject);
        GroupTopicStatus status = new() { Topic = jobs, Members = history.Members.Of(Client, subject, progress), IsExact = true };
        if (!history.Log.IsWhole(subject))
        {
            return status with { IsProgressLost = true };
        }

        await Version1Migration.RunAsync(Client, jobs, history.Log, cancellationToken).ConfigureAwait(false);
        long held = status.Members.Where(member => member.State == GroupMemberState.Working).Sum(member => member.Jobs);
        Watermark? watermark = history.Log.WatermarkOf(subject);
        JobTimes times = new(progress, watermark, held > 0 ? null : history.Members.LastHeardIn(subject, _bus.Now), _bus.Now);
        OpenJobCounter counter = new(_bus, jobs, history.Group, _options.ReadBytesMax) { Watermark = watermark, OnJob = times.OnJob };
        OpenJobCount backlog = await counter.CountAsync(progress, cancellationToken).ConfigureAwait(false);
        times.OnCounted(backlog);
        DateTimeOffset? waitingSince = await times.FindLongestWaitAsync(Client, jobs, cancellationToken).ConfigureAwait(false);

        // A mark outlives a job that retention has deleted, until a member notices.
        long running = Math.Min(backlog.Open, held);
        return status with
        {
            Open = backlog.Open,
            Running = running,
            Delayed = Math.Min(times.Delayed, backlog.Open - running),
            Oldest = backlog.Streams.Min(stream => stream.Oldest),
            IsExact = backlog.IsExact,
            Failing = [.. times.Failing],
            WaitingSince = backlog.Open > 0 ? waitingSince : null,
        };
    }
}
