namespace Bft.Storage.Tests;

public sealed class PrefillTests
{
    private static readonly JournalOptions Options = JournalExtensions.Small with { SegmentBytes = 4 << 20 };

    private readonly SimulatedDisk _disk = new();

    [Theory]
    [InlineData(700, 10, 20)]
    [InlineData(20_000, 300, 300)]
    public void Only_small_commits_overwrite_instead_of_lengthening_the_file(int bytes, int lengthsMin, int lengthsMax)
    {
        using Journal journal = Journal.Open(_disk, Options with { SegmentBytes = 16 << 20 }, new ReplayedRecords());
        HashSet<long> lengths = [];
        for (int number = 0; number < 300; number++)
        {
            journal.AppendNumbered(number, bytes);
            journal.CommitAll();
            lengths.Add(LengthOf(journal.CurrentSegment));
        }

        Assert.InRange(lengths.Count, lengthsMin, lengthsMax);
    }

    [Fact]
    public void P7_filler_is_no_torn_tail_but_a_wiped_block_in_front_of_it_is()
    {
        using Journal journal = Journal.Open(_disk, Options, new ReplayedRecords());
        JournalPosition last = Write(journal, 20);
        SimulatedDisk wiped = _disk.Clone();
        byte[] bytes = wiped[SegmentName.Of(last.Segment)];
        bytes.AsSpan((int)last.Offset - BlockHeader.Bytes, BlockHeader.Alignment).Clear();
        wiped[SegmentName.Of(last.Segment)] = bytes;

        Assert.True(Prefill.IsFiller(bytes.AsSpan(^BlockHeader.Alignment)));
        Assert.Equal((20, false), Reopen(_disk));
        Assert.Equal((19, true), Reopen(wiped));
    }

    [Fact]
    public void S2_a_segment_before_a_checkpoint_keeps_no_filler_after_a_power_cut()
    {
        using Journal journal = Journal.Open(_disk, Options, new ReplayedRecords());
        JournalPosition last = Write(journal, 20);
        journal.Checkpoint(same => same.AppendNumbered(20));

        _disk.Crash(UnflushedFate.Lost);

        Assert.InRange(LengthOf(last.Segment), last.Offset, last.Offset + 1000);
    }

    [Fact]
    public void W9_a_power_cut_at_any_step_keeps_every_durable_commit()
    {
        for (int step = 10; step < 90; step++)
        {
            SimulatedDisk disk = new() { PowerCutAt = step };
            using Journal journal = Journal.Open(disk, Options, new ReplayedRecords());
            Assert.Throws<PowerCutException>(() => Write(journal, 100));
            disk.Crash(UnflushedFate.Mixed, step);

            Assert.InRange(Reopen(disk).Records, (int)journal.DurableMark, (int)journal.DurableMark + 1);
        }
    }

    private static JournalPosition Write(Journal journal, int commits)
    {
        JournalPosition last = default;
        for (int number = 0; number < commits; number++)
        {
            last = journal.AppendNumbered(number);
            journal.CommitAll();
        }

        return last;
    }

    private static (int Records, bool WasTailCut) Reopen(SimulatedDisk disk)
    {
        ReplayedRecords replayed = new();
        using Journal journal = Journal.Open(disk, Options, replayed);
        Assert.All(replayed.All, record => journal.ReadAll(record.Body));
        return (replayed.All.Count, journal.WasTailCut);
    }

    private long LengthOf(long segment)
    {
        using IDiskFile file = _disk.Open(SegmentName.Of(segment));
        return file.Length;
    }
}
