namespace Bft.Messaging.Tests;

public sealed class SnapshotScheduleTests
{
    private ulong _sequence;

    [Fact]
    public void Retention_by_bytes_always_holds_the_last_snapshot_with_the_next_one()
    {
        for (int seed = 0; seed < 100; seed++)
        {
            Random random = new(seed);
            int retained = random.Next(100_000, 4_000_000), snapshot = random.Next(100, retained / 3);
            SnapshotSchedule schedule = new(new GroupRetention(retained, AgeMs: null), (ulong)random.NextInt64());
            for (int round = 0; round < 3; round++)
            {
                Write(schedule, snapshot, atMs: 0, isSnapshot: true);
                long changes = 0;
                while (!schedule.IsDue(wallMs: 0) && changes < retained)
                {
                    changes += Write(schedule, random.Next(retained / 100), atMs: 0, isSnapshot: false);
                }

                // The lower limit keeps snapshots from being most of what a group writes.
                Assert.InRange(changes, retained / 12, retained - (2 * snapshot));
                Assert.False(schedule.IsAtRisk);
            }
        }
    }

    [Fact]
    public void Without_a_limit_of_age_time_calls_for_no_snapshot()
    {
        SnapshotSchedule schedule = new(new GroupRetention(Bytes: 4_000_000, AgeMs: null), run: 1);
        Write(schedule, 100, atMs: 0, isSnapshot: false);

        Assert.False(schedule.IsDue(SectionCodec.TimeMsMax) || schedule.IsDueAtEnd(SectionCodec.TimeMsMax));
    }

    [Theory]
    [InlineData(0UL)]
    [InlineData(255UL)]
    public void Under_a_limit_of_age_a_snapshot_is_repeated_within_a_third_of_it(ulong run)
    {
        SnapshotSchedule schedule = new(new GroupRetention(Bytes: null, AgeMs: 60_000), run);
        Write(schedule, 100, atMs: 1000, isSnapshot: false);
        Assert.Equal((false, true), (schedule.IsDue(15_000), schedule.IsDue(21_000)));

        Write(schedule, 100, atMs: 21_000, isSnapshot: true);
        Assert.Equal((false, true), (schedule.IsDue(35_000), schedule.IsDue(41_000)));
        Assert.True(schedule.IsDueAtEnd(21_000));
    }

    [Fact]
    public void A_snapshot_above_a_third_of_the_retention_is_a_risk_but_calls_for_no_other()
    {
        SnapshotSchedule schedule = new(new GroupRetention(Bytes: 3000, AgeMs: null), run: 1);
        Write(schedule, 2000, atMs: 0, isSnapshot: true);

        Assert.Equal((true, 2000, false), (schedule.IsAtRisk, schedule.SnapshotBytes, schedule.IsDue(0)));
    }

    [Fact]
    public void The_members_of_a_large_group_do_not_find_a_snapshot_due_at_once()
    {
        const int Size = 30;
        SnapshotSchedule[] members = [.. Enumerable.Range(0, Size).Select(run => new SnapshotSchedule(default, (ulong)run * 8))];
        int rounds = 0;
        while (!members.Any(member => member.IsDue(wallMs: 0)))
        {
            WriteRound();
        }

        // Each member can write another record before it reads the first snapshot.
        WriteRound();

        Assert.InRange(rounds, 1, SnapshotSchedule.MessagesMax);
        Assert.InRange(members.Count(member => member.IsDue(wallMs: 0)), 1, 2);

        void WriteRound()
        {
            for (ulong writer = 0; writer < Size; writer++)
            {
                GroupMessage message = new(new StreamKey(writer, 0), (ulong)rounds, "", default, 100);
                foreach (SnapshotSchedule member in members)
                {
                    member.OnMessage(message, new LogEntry(new ProgressRecord(new MemberState(), [])), writtenMs: 0);
                }
            }

            rounds++;
        }
    }

    private int Write(SnapshotSchedule schedule, int bytes, long atMs, bool isSnapshot)
    {
        ProgressRecord record = new(new MemberState(), [], isSnapshot ? new SnapshotScope(new Dictionary<StreamKey, ulong>(), true) : null);
        schedule.OnMessage(new GroupMessage(default, _sequence++, "", default, bytes), new LogEntry(record), atMs);
        return bytes;
    }
}
