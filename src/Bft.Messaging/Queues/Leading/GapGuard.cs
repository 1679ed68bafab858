using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>R12: stops a consumer whose open jobs are gone, as a cursor is stopped. If it allows gaps, they are only reported.</summary>
internal sealed class GapGuard(MessageBus bus, TopicStreams streams, ConsumeOptions options, SharedLeader shared)
{
    /// <param name="gap">The batches that are gone.</param>
    /// <param name="delete">Calls <see cref="JobIntake.OnDeleted"/> for their jobs, and returns whether one was open.</param>
    /// <param name="job">The job, if it is only one.</param>
    public void OnGone(SlotsSkipped gap, Predicate<JobIntake> delete, MessagePosition? job = null)
    {
        bool wasOpen = shared.Change(leader =>
        {
            bool isOpen = delete(leader.Intake);
            if (leader.Intake.Gap is not null)
            {
                shared.Fail(StopAt(gap, streams.Topic, options));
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

    /// <summary>A deleted job becomes a gap later if a worker held it, and then gives it up.</summary>
    /// <exception cref="CursorGapException">That has happened.</exception>
    public void Check()
    {
        if (shared.Use(leader => leader.Intake.Gap) is { } gap)
        {
            JobId first = new(gap.Stream, gap.From);
            MessagePosition job = shared.Use(leader => leader.Log.ProgressOf(GroupTopic.SubjectOf(streams.Topic)).MarkOf(first)?.Origin?.Job)
                ?? streams.PositionOf(first).GetValueOrDefault();
            throw StopAt(new SlotsSkipped(job.Stream, job.Sequence, job.Sequence.Following), streams.Topic, options);
        }
    }

    public static CursorGapException StopAt(SlotsSkipped gap, Topic topic, ConsumeOptions options) =>
        new(topic, options.Group is null ? "consumer" : "group", options.Group ?? options.Name, gap);
}
