namespace Bft.Messaging.Tests;

public sealed class UnhandledJobsTests
{
    private static readonly string Subject = new('a', 32);

    [Fact]
    public void The_ranges_are_bounded_and_never_take_in_an_open_job_or_lose_an_unhandled_one()
    {
        const int Jobs = 10 * UnhandledJobs.RangesMax, Open = 101;
        TopicProgress progress = new();
        foreach (int job in Enumerable.Range(0, Jobs).Where(job => job != Open))
        {
            Action<JobRange> finish = job % 2 == 0 ? progress.FinishUnhandled : progress.Finish;
            finish(IdOf(job).Range(endsBatch: true));
        }

        byte[] record = RecordCodec.Encode(new ProgressRecord(new MemberState(), [progress.ToSection(Subject)]), int.MaxValue)[0];
        GroupLog log = new();
        ProgressSection section = Assert.Single(log.OnMessage(new GroupMessage(default, 0, Subject, record, 0)).Record!.Sections);
        TopicProgress read = log.ProgressOf(Subject);

        Assert.InRange(section.Unhandled.Count(), UnhandledJobs.RangesMax, 2 * UnhandledJobs.RangesMax);
        Assert.False(read.IsFinished(IdOf(Open)));
        Assert.DoesNotContain(Enumerable.Range(0, Jobs / 2), half => read.IsHandled(IdOf(2 * half)));
        Assert.True(read.IsHandled(IdOf(Jobs - 3)));
    }

    [Fact]
    public void A_deletion_leaves_the_handled_jobs_in_its_range_handled()
    {
        TopicProgress progress = new();
        progress.Finish(IdOf(1).Range(endsBatch: true));

        new ProgressChanges(progress).FinishUnhandled(new JobRange(IdOf(0).Stream, IdOf(0).At, IdOf(3).At));

        Assert.Equal([false, true, false], Enumerable.Range(0, 3).Select(job => progress.IsHandled(IdOf(job))));
    }

    private static JobId IdOf(int job) => new(new StreamKey(1, 1), new Offset((ulong)job, 0));
}
