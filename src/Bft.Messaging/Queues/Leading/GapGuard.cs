using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>R12: stops a consumer whose open jobs are gone, as a cursor is stopped. If it allows gaps, they are only reported.</summary>
internal sealed class GapGuard(MessageBus bus, TopicStreams streams, ConsumeOptions options, SharedLeader shared)
{
    private SlotsSkipped? _first; // what made the leader's gap, if that was found here; under the member's lock

    /// <param name="gap">The batches that are gone.</param>
    /// <param name="delete">Calls <see cref="JobIntake.OnDeleted"/> for their jobs, and returns whether one was open.</param>
    /// <param name="job">The job, if it is only one.</param>
    public void OnGone(SlotsSkipped gap, Predicate<JobIntake> delete, MessagePosition? job = null)
    {
        bool wasOpen = shared.Change(leader =>
        {
            bool hadGap = leader.Intake.Gap is not null;
            bool isOpen = delete(leader.Intake);
            if (!hadGap)
            {
                _first = leader.Intake.Gap is null ? null : gap;
            }

            return isOpen;
        });
        if (!wasOpen || !options.AllowGaps)
        {
            return;
        }

        bus.Client.Notify(gap);
        options.OnSkipped?.Invoke(gap);
        if (!gap.IsWithheld)
        {
            bus.Report(BusNoticeKind.Deleted, streams.Topic, job, job is null
                ? $"Retention deleted the batches {gap.First} to {gap.Floor.Preceding} of the stream {gap.Stream} before all their jobs were finished."
                : $"Retention deleted the job {job} before it was finished.");
        }
    }

    /// <summary>Returns the gap to which the leader has come, or null. Call it under the member's lock.</summary>
    public SlotsSkipped? ReachedBy(Leader leader) => leader.IsAtGap ? _first ?? GivenUp(leader) : null;

    public static CursorGapException StopAt(SlotsSkipped gap, Topic topic, ConsumeOptions options) =>
        new(topic, options.Group is null ? "consumer" : "group", options.Group ?? options.Name, gap);

    /// <summary>A deleted job becomes a gap later if a worker held it, and then gives it up.</summary>
    private SlotsSkipped GivenUp(Leader leader)
    {
        JobRange gap = leader.Intake.Gap!.Value;
        JobId first = new(gap.Stream, gap.From);
        MessagePosition job = leader.Log.ProgressOf(GroupTopic.SubjectOf(streams.Topic)).MarkOf(first)?.Origin?.Job
            ?? streams.PositionOf(first).GetValueOrDefault();
        return new SlotsSkipped(job.Stream, job.Sequence, job.Sequence.Following);
    }
}
