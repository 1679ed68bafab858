using System.CommandLine;
using Bft.Cli.Output;
using Bft.Messaging;

namespace Bft.Cli.Groups;

/// <summary>`bft group show`: shows a group's members, jobs and dead letters in each of its topics.</summary>
internal static class GroupShowCommand
{
    private static readonly Option<string?> Topic = new("--topic") { HelpName = "TOPIC", Description = "Show only this topic of jobs." };

    public static Command Create() => new Subcommand(
        "show", "Show a group's members, its open, running and delayed jobs, and its dead letters.", GroupConnection.Running(RunAsync))
    {
        Takes = [GroupConnection.Group, Topic, GroupConnection.DeadLetters, GroupConnection.Exact, .. GroupConnection.Client],
        Examples = """
            Examples:
              bft group show mill
              bft group show mill --topic jobs --json

            The open jobs include the running and the delayed ones. A member that holds jobs is working if its leader
            was heard within 10 s, and silent otherwise. An idle group writes nothing, so all its members may have crashed
            since it was last heard.
            """,
    };

    public static string NameOf(GroupMember member) => member.Name ?? member.Key.ToString()[..8];

    public static string StateOf(GroupMember member) => member.State.ToString().ToLowerInvariant();

    /// <summary>Returns a sentence that is not escaped.</summary>
    public static string TextOf(FailingJob job, GroupTopicStatus topic, DateTimeOffset now) =>
        $"The job {job.Position} of '{topic.Topic}' has failed {(job.Failures == 1 ? "once" : $"{Amounts.Number(job.Failures)} times")}"
        + (job.NextTry is { } next ? $", and comes again in {Amounts.Age(now, next)}." : ".");

    private static async Task RunAsync(Session session, GroupConnection group)
    {
        string? only = session.Get(Topic) is { } name ? group.Connection.ReadableTopic(name).Name : null;
        GroupStatus status = await group.ReadAsync(stop => group.Admin.GetStatusAsync(only, stop));
        TextTable topics = new("Topic", ">Open", ">Running", ">Delayed", ">Oldest job", ">Dead letters");
        TextTable members = new("Member", "Id", "Topic", "Role", "State", ">Last heard", ">Jobs held");
        foreach (GroupTopicStatus topic in status.Topics)
        {
            string dead = topic.DeadLetters is { } count ? Amounts.Number(count, !topic.IsExact) : "not readable";
            topics.Add(topic.IsProgressLost ? [topic.Topic.Name, "progress lost", "", "", "", dead] :
            [
                topic.Topic.Name, Amounts.Number(topic.Open, !topic.IsExact), Amounts.Number(topic.Running),
                Amounts.Number(topic.Delayed, !topic.IsExact), topic.Oldest is { } oldest ? $"{Amounts.Age(oldest, session.Now)} ago" : "", dead,
            ]);
            foreach (GroupMember member in topic.Members)
            {
                members.Add(
                    NameOf(member), member.Id[..8], topic.Topic.Name, member.IsLeader ? "leader" : "worker", StateOf(member),
                    $"{Amounts.Age(member.LastHeard, session.Now)} ago", Amounts.Number(member.Jobs));
            }

            session.Event(EventOf(group.Admin.Group, topic));
        }

        topics.Show(session, $"The group '{group.Admin.Group}' has worked on no topic that has messages and that this identity may read.");
        if (status.Topics.Count > 0)
        {
            session.Answer("");
            members.Show(session, "No member is running.");
        }

        Explain(session, group.Admin.Group, status, isAll: only is null);
    }

    private static void Explain(Session session, string group, GroupStatus status, bool isAll)
    {
        foreach (GroupTopicStatus topic in status.Topics)
        {
            foreach (FailingJob job in topic.Failing)
            {
                session.Answer(TextOf(job, topic, session.Now));
            }
        }

        if (status.Topics.Any(topic => topic.Failing.Count > 0))
        {
            session.Say("A job that fails holds up the later ones with its key. Its worker's log has the error.");
        }
        else if (status.Topics.Any(topic => topic.Members.Count > 0 && topic.Members.All(member => member.State == GroupMemberState.Idle)))
        {
            session.Say("An idle group writes nothing, so all its members may have crashed since it was last heard.");
        }

        if (status.Topics.Any(topic => !topic.IsExact))
        {
            session.Note("Not all open jobs and dead letters were read, so more may be delayed or dead. --exact reads all that this identity may.");
        }

        if (status.OtherLetters > 0)
        {
            session.Note($"The group has at least {Counted.DeadLetters(status.OtherLetters)} whose jobs are purged, or that this identity may not read.");
        }

        if (status.UnlistedTopics > 0)
        {
            session.Note($"Topics of the group that have no messages, or that this identity may not read, are left out ({status.UnlistedTopics:N0}).");
        }

        foreach (GroupTopicStatus lost in status.Topics.Where(topic => topic.IsProgressLost))
        {
            Session.Warn($"Retention has deleted progress of the group '{group}' in topic '{lost.Topic}'. `bft group reset` decides where it continues.");
        }

        if (status.MayLackTopics && isAll)
        {
            session.Note("Retention has deleted records of the group. Before it can work on a topic that is not listed, it needs `bft group reset`.");
        }
    }

    private static GroupEvent EventOf(string group, GroupTopicStatus topic) => new(
        Group: group,
        Topic: topic.Topic.Name,
        ProgressLost: topic.IsProgressLost,
        Open: topic.IsProgressLost ? null : topic.Open,
        Running: topic.IsProgressLost ? null : topic.Running,
        Delayed: topic.IsProgressLost ? null : topic.Delayed,
        Oldest: topic.Oldest?.UtcDateTime.ToString("O"),
        DeadLetters: topic.DeadLetters,
        Estimated: !topic.IsExact,
        Failing: topic.Failing.Select(job => new FailingJobJson(job.Position.ToString(), job.Failures, job.NextTry?.UtcDateTime)),
        Members: topic.Members.Select(member => new GroupMemberJson(
            Publisher: member.Key.ToString(),
            Name: member.Name,
            Id: member.Id,
            Leader: member.IsLeader,
            State: StateOf(member),
            LastHeard: member.LastHeard.UtcDateTime,
            Jobs: member.Jobs)));
}
