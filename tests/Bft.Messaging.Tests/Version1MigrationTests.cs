using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging.Tests;

public sealed class Version1MigrationTests : GroupTest
{
    private static readonly string Subject = GroupTopic.SubjectOf(new Topic("jobs"));

    [Fact]
    public async Task Offsets_for_each_partition_become_ranges_and_marks_and_the_next_snapshot_has_only_those()
    {
        Dictionary<string, MessagePosition> jobs = [];
        foreach (string job in (string[])["a started", "b done", "c repeated", "b also done", "b new"])
        {
            jobs[job] = (await PublishAsync(Carol, "jobs", Text(job) with { Key = new[] { (byte)job[0] } })).MessagePosition;
        }

        StreamId stream = jobs["b new"].Stream;
        OffsetTable done = new() { [stream, PartitionOf("b new")] = Offset.Before(jobs["b new"]) };
        OffsetTable started = new() { [stream, PartitionOf("a started")] = Offset.Before(jobs["b done"]) };
        Dictionary<MessagePosition, Attempt> attempts = new() { [jobs["c repeated"]] = new(PartitionOf("c repeated"), Count: 3, IsAlone: false) };
        GroupRecord crashed = new(Run: 7, IsLeaving: false, Partitions.All, done, started, attempts);
        await PublishAsync(Alice, "group/mill", new Message(crashed.Encode()) { Subject = Subject });
        await StatusAsync(status => status is { Members: [], Open: 3 });

        // A snapshot from another topic must carry along what nobody has converted yet.
        await PublishAsync("notes", "note");
        await (await Admin.PlanResetAsync("notes", StartFrom.Latest, Limit)).ApplyAsync(Limit);
        Assert.NotNull((await LastSnapshotAsync()).UnmigratedIn(Subject));

        List<string> seen = [];
        await WorkAsync("jobs", 3, job =>
        {
            seen.Add(FormattableString.Invariant($"{job.GetText()} {job.DeliveryCount}"));
            return job.AckAsync(Limit);
        });

        Assert.Equal(["a started 2", "b new 1", "c repeated 4"], seen.Order(StringComparer.Ordinal));
        GroupLog converted = await UntilAsync(LastSnapshotAsync, log => log.UnmigratedIn(Subject) is null);
        Assert.True(converted.ProgressOf(Subject).IsFinished(JobId.Of(jobs["b also done"])));

        int PartitionOf(string job) => (int)(Hashes.Mix(Hashes.Of([(byte)job[0]])) % Partitions.Count);
    }

    private async Task<GroupLog> LastSnapshotAsync()
    {
        (long TimeMs, GroupLog Log) last = (0, new GroupLog());
        await foreach (ReceivedMessage message in Alice.ReadAsync("group/mill", new() { UntilEnd = true }, Limit))
        {
            GroupLog log = new();
            if (log.OnMessage(new GroupMessage(default, 0, Subject, message.Payload, 0)).Record is { Snapshot: not null } snapshot
                && snapshot.Member.TimeMs >= last.TimeMs)
            {
                last = (snapshot.Member.TimeMs, log);
            }
        }

        return last.Log;
    }
}
