using Bft.Protocol.Model;
using static System.FormattableString;

namespace Bft.Messaging;

/// <summary>Tells the application what holds a consumer up, at most once a minute for each cause.</summary>
internal sealed class ConsumerWatch(MessageBus bus, Topic jobs, string? group, SharedMember shared)
{
    private const long RepeatMs = 60_000;

    private long _fullAtMs = -RepeatMs;
    private long _oversizedAtMs = -RepeatMs;

    private string Names => $"the group '{PlainText.Escape(group ?? "")}' in the topic '{PlainText.Escape(jobs.Name)}'";

    /// <exception cref="MessagingStateException">Retention has deleted the group's progress.</exception>
    public void Check()
    {
        (bool isLost, string? paused, long? oversized) =
            shared.Use(member => (member.HasLostProgress, member.Intake.PausedSender, member.OversizedBytes));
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
            bus.Report(BusNoticeKind.ProgressAtRisk, new Topic($"group/{group}"), null, Invariant(
                $"The group's progress takes {bytes:N0} bytes, so retention may delete it. Raise retainBytes of the group's topic to {4 * bytes:N0} or more."));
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
