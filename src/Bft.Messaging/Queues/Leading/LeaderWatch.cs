using Bft.Configuration;
using Bft.Protocol.Model;
using static System.FormattableString;

namespace Bft.Messaging;

/// <summary>Tells the application what holds a consumer up, at most once a minute for each cause.</summary>
internal sealed class LeaderWatch(MessageBus bus, Topic jobs, ConsumeOptions options, GroupTopic? records, SharedLeader shared)
{
    private const long RepeatMs = 60_000;

    /// <summary>A worker that has just started may not have read as far as the jobs of each pattern.</summary>
    private const long FirstDoubtMs = 5000;

    private ClusterFile? _cluster;
    private long _doubtAtMs = FirstDoubtMs - RepeatMs;
    private long _fullAtMs = -RepeatMs;
    private long _oversizedAtMs = -RepeatMs;

    private string Names => $"the group '{PlainText.Escape(options.Group ?? "")}' in the topic '{PlainText.Escape(jobs.Name)}'";

    /// <exception cref="MessagingStateException">Retention has deleted the group's progress, or the group has other subjects.</exception>
    /// <exception cref="PolicyException">The topic's owner has given the group other subjects.</exception>
    public void Check()
    {
        CheckSubjects();
        (bool isLost, string? paused, long? oversized) =
            shared.Use(leader => (leader.HasLostProgress, leader.Intake.PausedSender, leader.OversizedBytes));
        if (isLost)
        {
            throw new MessagingStateException(
                $"Retention has deleted progress that {Names} may need. The group stops, so that it does not repeat finished jobs. "
                + "Decide where it continues with `bft group reset GROUP --topic TOPIC --from earliest` or `--from latest`.");
        }

        if (paused is not null && IsTime(ref _fullAtMs))
        {
            bus.Report(BusNoticeKind.Paused, jobs, null,
                $"The consumer holds the most open or delayed jobs that it can for {paused}. "
                + "It reads more of that sender's jobs when some are finished.");
        }

        if (oversized is { } bytes && IsTime(ref _oversizedAtMs))
        {
            bus.Report(BusNoticeKind.ProgressAtRisk, records?.Topic ?? jobs, null, Invariant(
                $"The group's progress takes {bytes:N0} bytes, so retention may delete it. Raise retainBytes of the group's topic to {4 * bytes:N0} or more."));
        }
    }

    private void CheckSubjects()
    {
        if (records is not null && !ReferenceEquals(_cluster, bus.Client.Cluster))
        {
            _cluster = bus.Client.Cluster;
            if (records.NamedClaim is { } named)
            {
                shared.Change(leader => leader.Intake.Subjects.OnClaim(named));
            }
        }

        (bool areRefused, string? doubtful) = shared.Use(leader => (leader.Intake.Subjects.AreRefused, leader.Intake.Subjects.Doubtful));
        if (areRefused)
        {
            throw records is { HasOtherSubjects: true } ? records.OtherSubjects() : SubjectClaim.Mismatch(options, jobs);
        }

        if (doubtful is not null && IsTime(ref _doubtAtMs))
        {
            bus.Report(BusNoticeKind.Paused, jobs, null,
                $"No job has matched the subject '{PlainText.Escape(doubtful)}' so far. In case it is mistyped, the jobs with other subjects stay open.");
        }
    }

    private bool IsTime(ref long lastMs)
    {
        long nowMs = shared.NowMs;
        bool isTime = nowMs - lastMs >= RepeatMs;
        lastMs = isTime ? nowMs : lastMs;
        return isTime;
    }
}
