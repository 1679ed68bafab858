using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Shows how far a consumer or a group is, and moves or deletes the cursors of a bus.</summary>
public static class ProgressExtensions
{
    /// <summary>Returns each stream of a topic with the jobs that a group has not finished.</summary>
    /// <remarks>
    /// Retried dead letters count. Expired jobs and the parts of large ones do not, as far as the first 16 MiB of the open
    /// jobs go. Beyond those, the witnesses count.
    /// </remarks>
    /// <returns>Null if the group has never worked on the topic.</returns>
    /// <exception cref="PolicyException">This client may not read the group's topic.</exception>
    /// <exception cref="MessagingStateException">Retention has deleted the group's progress.</exception>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public static async Task<IReadOnlyList<StreamInfo>?> GetGroupLagAsync(
        this MessageBus bus, string topic, string group, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(bus);
        Topic jobs = new(topic);
        GroupHistory history = await GroupHistory.ReadAsync(bus, group, cancellationToken).ConfigureAwait(false);
        history.ThrowIfLost(jobs);
        return await LagAsync(bus, jobs, history.Group, history.Log, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns the same for a consumer without a group, whose progress is in this client's data directory. It may be running.</summary>
    /// <param name="bus">The bus.</param>
    /// <param name="topic">The topic of the jobs.</param>
    /// <param name="name">The consumer's <see cref="ConsumeOptions.Name"/>.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>Null if no consumer of that name has worked on the topic.</returns>
    /// <exception cref="MessagingStateException">The saved progress is damaged.</exception>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public static async Task<IReadOnlyList<StreamInfo>?> GetConsumerLagAsync(
        this MessageBus bus, string topic, string name, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(bus);
        ArgumentException.ThrowIfNullOrEmpty(name);
        await bus.Client.LearnOwnNameAsync(cancellationToken).ConfigureAwait(false);
        Topic jobs = new(topic);
        GroupLog log = ProgressFile.LogOf(ProgressFile.Read(bus.FolderFor("consumers", jobs, name), jobs), jobs);
        return await LagAsync(bus, jobs, group: null, log, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Lets a group or a consumer go on without the open jobs that are gone by now. A later gap stops it again.</summary>
    /// <remarks>That includes the dead letters which it takes as jobs, and which this client may not read.</remarks>
    /// <param name="bus">The bus.</param>
    /// <param name="topic">The topic of the jobs.</param>
    /// <param name="consumer">Its <see cref="ConsumeOptions.Group"/>, or else its <see cref="ConsumeOptions.Name"/>, says who goes on.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The batches with those jobs, or null if no such group or consumer has worked on the topic.</returns>
    /// <exception cref="PolicyException">This client may not publish to the group's topic.</exception>
    /// <exception cref="CursorInUseException">The consumer has no group, and is running.</exception>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public static async Task<IReadOnlyList<SlotsSkipped>?> AcceptGapsAsync(
        this MessageBus bus, string topic, ConsumeOptions consumer, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(bus);
        ArgumentNullException.ThrowIfNull(consumer);
        Topic jobs = new(topic);
        if (consumer.Group is not null)
        {
            GroupHistory history = await GroupHistory.ReadAsync(bus, consumer.Group, cancellationToken).ConfigureAwait(false);
            history.ThrowIfLost(jobs);
            return await AcceptAsync(history.Log, history.Group, changes =>
                history.WriteChangesAsync(new Dictionary<Topic, ProgressChanges> { [jobs] = changes }, cancellationToken)).ConfigureAwait(false);
        }

        await bus.Client.LearnOwnNameAsync(cancellationToken).ConfigureAwait(false);
        string folder = bus.FolderFor("consumers", jobs, consumer.Name);
        if (!Directory.Exists(folder))
        {
            return null;
        }

        ProgressFile file = new(folder, consumer.Name, jobs);
        await using (file.ConfigureAwait(false))
        {
            GroupLog log = ProgressFile.LogOf(ProgressFile.Read(folder, jobs), jobs);
            return await AcceptAsync(log, group: null, _ => Task.Run(() => file.Replace(log), cancellationToken)).ConfigureAwait(false);
        }

        async Task<IReadOnlyList<SlotsSkipped>?> AcceptAsync(GroupLog log, string? group, Func<ProgressChanges, Task> save)
        {
            if (!log.Knows(GroupTopic.SubjectOf(jobs)))
            {
                return null;
            }

            await Version1Migration.RunAsync(bus.Client, jobs, log, cancellationToken).ConfigureAwait(false);
            TopicProgress progress = log.ProgressOf(GroupTopic.SubjectOf(jobs));
            ProgressChanges changes = new(progress);
            List<SlotsSkipped> gaps =
                await new JobGaps(bus.Client, jobs, group).AcceptAsync(progress, changes, cancellationToken).ConfigureAwait(false);
            if (changes.HasNews)
            {
                await save(changes).ConfigureAwait(false);
            }

            return gaps;
        }
    }

    /// <summary>Returns those of some topics that a group has worked on. A name that is no group's gives none.</summary>
    /// <exception cref="SubscriptionException">This client may not read the group's topic.</exception>
    public static Task<IReadOnlyList<Topic>> GetGroupTopicsAsync(
        this MessageBus bus, string group, IEnumerable<Topic> among, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(bus);

        return ConsumedAmongAsync(bus, group, among, cancellationToken);
    }

    /// <summary>Resets a cursor, and forgets the ids and the parts of large messages that were kept beside it.</summary>
    /// <inheritdoc cref="SavedCursors.ResetAsync"/>
    public static async Task ResetCursorAsync(this MessageBus bus, Topic topic, SubscriptionOptions to, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(bus);
        await bus.Client.Cursors.ResetAsync(topic, to, cancellationToken).ConfigureAwait(false);
        MessageReader.Delete(bus, topic, to.CursorName!, to.Subjects);
    }

    /// <summary>Deletes a cursor with all that was kept beside it. Returns false if there is no such cursor.</summary>
    /// <inheritdoc cref="SavedCursors.Delete"/>
    public static bool DeleteCursor(this MessageBus bus, Topic topic, string name, IReadOnlyList<string>? subjects = null)
    {
        ArgumentNullException.ThrowIfNull(bus);
        bool existed = bus.Client.Cursors.Delete(topic, name, subjects);
        MessageReader.Delete(bus, topic, name, subjects);
        return existed;
    }

    private static async Task<IReadOnlyList<Topic>> ConsumedAmongAsync(
        MessageBus bus, string group, IEnumerable<Topic> topics, CancellationToken cancellationToken)
    {
        // A topic that only looks like a group's has no policy of its own.
        group = await bus.Client.FindGroupAsync(group, cancellationToken).ConfigureAwait(false);
        if (bus.Client.Cluster.PolicyFor(GroupHistory.TopicOf(group)) is null or { Pattern: "*" })
        {
            return [];
        }

        // Callers expect the client's refusal here, and not the PolicyException of a group.
        await bus.Client.RequireReadableAsync(GroupHistory.TopicOf(group), cancellationToken).ConfigureAwait(false);
        GroupHistory history = await GroupHistory.ReadFoundAsync(bus, group, cancellationToken).ConfigureAwait(false);
        return [.. topics.Where(topic => history.Log.Knows(GroupTopic.SubjectOf(topic)))];
    }

    private static async Task<IReadOnlyList<StreamInfo>?> LagAsync(
        MessageBus bus, Topic jobs, string? group, GroupLog log, CancellationToken cancellationToken)
    {
        string subject = GroupTopic.SubjectOf(jobs);
        if (!log.Knows(subject))
        {
            return null;
        }

        await Version1Migration.RunAsync(bus.Client, jobs, log, cancellationToken).ConfigureAwait(false);
        OpenJobCounter counter = new(bus, jobs, group, OpenJobCounter.DefaultReadBytesMax);
        OpenJobCount backlog = await counter.CountAsync(log.ProgressOf(subject), cancellationToken).ConfigureAwait(false);
        return backlog.Streams;
    }
}
