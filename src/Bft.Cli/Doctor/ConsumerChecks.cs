using Bft.Cli.Groups;
using Bft.Cli.Output;
using Bft.Cli.Queues;
using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Cli.Doctor;

/// <summary>Judges how groups, gateways and other consumers keep up.</summary>
internal sealed class ConsumerChecks(ClusterFile cluster, AgeLimits limits, DateTimeOffset now)
{
    private static readonly TimeSpan RenewalTime = TimeSpan.FromDays(14);

    public static IEnumerable<Finding> Of(GatewayReport report)
    {
        if (report.State == GatewayReport.Overdue)
        {
            yield return new Finding(
                "gateway-silent", report.Gateway, report.Remarks().First(), "Start that gateway again. If it runs, its log says why it waits.");
        }

        if (report.Report is { Running: true, CertificateExpiry: { } expiry } && expiry - report.ReadAt < RenewalTime)
        {
            string when = expiry > report.ReadAt ? $"expires in {Amounts.Age(report.ReadAt, expiry)}" : "has expired";
            yield return new Finding("certificate", report.Gateway, $"The TLS certificate of the gateway '{report.Gateway}' {when}.",
                "Replace the files of its --tls-cert and --tls-key. It reads them again by itself.");
        }
    }

    public IEnumerable<Finding> Of(GroupReading group)
    {
        if (group.Status is not { } status)
        {
            return [Finding.Unchecked(group.Name, $"The group '{group.Name}' could not be checked: {group.Problem}")];
        }

        List<Finding> findings = [.. status.Topics.SelectMany(topic => Of(group.Name, topic)), .. Exposed(status)];
        if (status.OtherLetters > 0)
        {
            string count = Amounts.Number(status.OtherLetters);
            findings.Add(GivenUp(group.Name, $"at least {count} of the jobs that are purged, or that this identity may not read"));
        }

        // A group whose records are all gone no longer names its topics.
        if (status is { MayLackTopics: true, Topics: [] })
        {
            findings.Add(ProgressLost(group.Name, topic: null));
        }

        return findings;
    }

    /// <param name="topic">The topic.</param>
    /// <param name="hold">What it keeps for one consumer.</param>
    /// <param name="isFilling">Whether such messages use half of the topic's room, so that their age does not matter.</param>
    public IEnumerable<Finding> Of(Topic topic, ConsumerHold hold, bool isFilling)
    {
        if (now - hold.Oldest > limits.Hold || (isFilling && hold.Messages > 0))
        {
            string name = Screen.Quoted(cluster.RulesOf(topic).Entry!.Name);
            string ofGateway = TopicConsumers.IsGroup(hold.Consumer) ? "" : " If it is a gateway, `bft queues` and its route GET /clients show who is behind.";
            yield return new Finding("held-messages", topic.Name,
                $"The topic '{topic}' cannot delete its old messages, because {HoldView.TextOf(hold, now)}.",
                $"Let that consumer run.{ofGateway} If it is gone for good, name only the others with `bft topic edit {name} --until-done`.");
        }
    }

    private static Finding ProgressLost(string group, Topic? topic)
    {
        string where = topic is null ? "each of its topics" : $"'{topic}'";
        string reset = $"bft group reset {Screen.Quoted(group)} --topic {Screen.Quoted(topic?.Name ?? "TOPIC")}";
        return new Finding("progress-lost", group, $"Retention has deleted the progress of the group '{group}' in {where}, so its workers stop.",
            $"Decide where it continues, with `{reset} --from earliest` or `--from latest`.");
    }

    private static Finding GivenUp(string group, string jobs) => new("dead-letters", group, $"The group '{group}' has given up {jobs}.",
        $"Read them with `bft dead list {Screen.Quoted(group)}`, and then use `bft dead retry` or `bft dead remove`. "
        + "Use a key that may read the jobs, or for a purged job the key of its worker.");

    private IEnumerable<Finding> Exposed(GroupStatus status) =>
        from letters in status.LetterTopics
        from jobs in status.Topics
        let exposure = DeadLetters.WhyExposed(cluster, jobs.Topic, letters)
        where exposure is not null
        select new Finding("wider-rights", letters.Name, exposure, $"Narrow the readers with `bft topic edit {Screen.Quoted(letters.Name)} --remove-read`.");

    private IEnumerable<Finding> Of(string group, GroupTopicStatus topic)
    {
        string word = Screen.Quoted(group);
        if (topic.IsProgressLost)
        {
            yield return ProgressLost(group, topic.Topic);
        }

        // One failure is ordinary, and so is the repeat after a crash.
        if (topic.Failing is [{ Failures: > 1 } worst, ..])
        {
            yield return new Finding("failing-job", group,
                $"The group '{group}' repeats a job, which holds up the later ones with its key. {GroupShowCommand.TextOf(worst, topic, now)}",
                "Mend the error that its worker has logged, or restart the worker with a lower --max-deliver to make the job a dead letter. "
                + $"`bft group show {word}` lists more such jobs.");
        }

        if (now - topic.WaitingSince > limits.Lag)
        {
            string advice = topic.Failing.Count > 0 ? "Mend its failing jobs, and check that a worker runs." : "Start a worker.";
            if (topic.Members.Any(member => member.State == GroupMemberState.Working))
            {
                advice = "Start more workers. If some are idle, the job waits for a slow one with the same key, so look at the worker that runs that.";
            }

            yield return new Finding("lag", group,
                $"A job of '{topic.Topic}' has waited {Amounts.Age(topic.WaitingSince!.Value, now)} for the group '{group}', which has "
                + $"{Amounts.Number(topic.Open, !topic.IsExact)} open and {Amounts.Number(topic.Running)} running.",
                advice);
        }

        if (topic.DeadLetters is > 0 and long letters)
        {
            yield return GivenUp(group, $"{Amounts.Number(letters, !topic.IsExact)} of the jobs of '{topic.Topic}'");
        }

        if (cluster.RulesOf(topic.Topic) is var rules && rules.IsAtRisk(BuiltInTopics.Progress + group))
        {
            yield return new Finding("jobs-at-risk", group,
                $"The retention of '{topic.Topic}' can delete jobs that the group '{group}' has not finished.",
                rules.HowToKeepFor(BuiltInTopics.Progress + group, []));
        }
    }
}
