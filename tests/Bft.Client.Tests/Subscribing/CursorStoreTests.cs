using Bft.Client.Tests.Support;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Storage;

namespace Bft.Client.Tests.Subscribing;

public sealed class CursorStoreTests : IDisposable
{
    private const int SegmentBytes = 64 * 1024;
    private static readonly StreamId Stream = new(Sha256.Hash("a stream"u8));
    private readonly TemporaryFolder _data = new();

    public CursorStoreTests() => Directory.CreateDirectory(_data.Path);

    public void Dispose() => _data.Dispose();

    [Theory]
    [InlineData(1, 200)]
    [InlineData(40, 5)]
    public void R3_a_cursor_stays_short_in_one_long_run_and_in_many_short_ones(int runs, int commits)
    {
        ulong sequence = 0;
        StreamId idle = new(Sha256.Hash("idle"u8));
        for (int run = 0; run < runs; run++)
        {
            using CursorStore store = Open();
            if (store.IsNew)
            {
                store.Lease(idle, new Sequence(7));
                store.Commit(idle, At(5));
            }

            for (int i = 0; i < commits; i++)
            {
                store.Commit(Stream, At(++sequence));
            }

            store.Close(new Dictionary<StreamId, Sequence>());
        }

        Assert.InRange(Directory.EnumerateFiles(_data.Path).Sum(file => new FileInfo(file).Length), 1, 3 * SegmentBytes);
        using CursorStore last = Open();
        Assert.Equal(At(sequence), last.Cursor.PositionOf(Stream));
        Assert.Equal(At(5), last.Cursor.PositionOf(idle));
        Assert.True(last.MayBeRepeat(idle, new Sequence(7)));
    }

    [Fact]
    public void R3_a_cursor_is_new_until_something_was_delivered_with_it()
    {
        using (CursorStore store = Open())
        {
            Assert.True(store.IsNew);
            store.Lease(Stream, Sequence.Zero);
        }

        using CursorStore after = Open();
        Assert.False(after.IsNew);
    }

    [Fact]
    public void R3_a_lease_ends_after_so_many_slots_and_a_clean_end_takes_it_back_to_what_was_delivered()
    {
        using (CursorStore store = Open())
        {
            store.Lease(Stream, Sequence.Zero);
            Assert.True(store.IsLeased(Stream, new Sequence(CursorStore.LeaseSlots - 1)));
            Assert.False(store.IsLeased(Stream, new Sequence(CursorStore.LeaseSlots)));
            store.Close(new Dictionary<StreamId, Sequence> { [Stream] = new Sequence(3) });
        }

        using CursorStore after = Open();
        Assert.True(after.MayBeRepeat(Stream, new Sequence(2)));
        Assert.False(after.MayBeRepeat(Stream, new Sequence(3)));
    }

    [Theory]
    [InlineData(0, 0, false)]
    [InlineData(2, 2, false)]
    [InlineData(2, 3, true)]
    [InlineData(0, 1, true)]
    public void R3_a_clean_end_inside_a_batch_marks_it_only_for_what_was_seen_and_not_committed(int committed, int seen, bool isMarked)
    {
        using (CursorStore store = Open())
        {
            store.Lease(Stream, Sequence.Zero);
            store.Commit(Stream, new CursorPosition(Sequence.Zero, MessagesTaken: committed));
            store.Close(
                new Dictionary<StreamId, Sequence> { [Stream] = new Sequence(1) },
                (Stream, new CursorPosition(Sequence.Zero, MessagesTaken: seen)));
        }

        using CursorStore after = Open();
        Assert.Equal(isMarked, after.MayBeRepeat(Stream, Sequence.Zero));
    }

    [Fact]
    public void R3_a_clean_end_takes_back_a_lease_under_which_nothing_was_delivered()
    {
        using (CursorStore store = Open())
        {
            CursorReader reader = new(store, store.Cursor);
            reader.OnLeasing(Stream, Sequence.Zero);
            store.Lease(Stream, Sequence.Zero);
            store.Close(reader.Delivered);
        }

        using CursorStore after = Open();
        Assert.False(after.MayBeRepeat(Stream, Sequence.Zero));
    }

    [Fact]
    public void R3_a_short_run_forgets_nothing_that_an_earlier_one_delivered()
    {
        foreach (ulong delivered in (ulong[])[10, 2])
        {
            using CursorStore store = Open();
            store.Close(new Dictionary<StreamId, Sequence> { [Stream] = new Sequence(delivered) });
        }

        using CursorStore after = Open();
        Assert.True(after.MayBeRepeat(Stream, new Sequence(9)));
        Assert.False(after.MayBeRepeat(Stream, new Sequence(10)));
    }

    [Fact]
    public void R3_a_commit_that_comes_late_takes_nothing_back()
    {
        using (CursorStore store = Open())
        {
            store.Commit(Stream, At(5));
            store.Commit(Stream, At(4));
            Assert.Equal(At(5), store.Cursor.PositionOf(Stream));
            store.Commit(Stream, new CursorPosition(new Sequence(5), MessagesTaken: 2));
            store.Commit(Stream, new CursorPosition(new Sequence(5), MessagesTaken: 1));
            store.Commit(Stream, At(5)); // the end of the batch before, by a handler that took longer
        }

        using CursorStore after = Open();
        Assert.Equal(At(5) with { MessagesTaken = 2 }, after.Cursor.PositionOf(Stream));
    }

    [Fact]
    public void R3_a_cursor_that_began_is_not_new_though_there_was_no_stream_yet()
    {
        using (CursorStore store = Open())
        {
            store.Begin(new Cursor(new Topic("t")));
        }

        using CursorStore after = Open();
        Assert.False(after.IsNew);
        Assert.Empty(after.Cursor.Positions);
    }

    [Fact]
    public void R3_whenever_an_old_segment_goes_what_counts_is_durable_elsewhere_and_few_are_begun()
    {
        StreamId leased = new(Sha256.Hash("leased"u8));
        string after = Path.Combine(_data.Path, "after");
        ulong committed = 0;
        int dropped = 0;
        string run = Directory.CreateDirectory(Path.Combine(_data.Path, "run")).FullName;
        using (CursorStore store = CursorStore.Open(new WatchedDisk(FileDisk.At(run), Check), new JournalId(7), new Topic("t"), SegmentBytes))
        {
            store.Lease(leased, Sequence.Zero);
            while (committed < 200)
            {
                store.Commit(Stream, At(committed + 1));
                committed++;
            }
        }

        Assert.InRange(dropped, 2, 40); // about one for each 64 KiB of 200 blocks of 4 KiB

        void Check()
        {
            // As if the power went now.
            Directory.CreateDirectory(after);
            foreach (string file in Directory.EnumerateFiles(run))
            {
                File.Copy(file, Path.Combine(after, Path.GetFileName(file)));
            }

            using (CursorStore found = CursorStore.Open(FileDisk.At(after), new JournalId(7), new Topic("t"), SegmentBytes))
            {
                Assert.InRange(found.Cursor.PositionOf(Stream).Next.Value, committed, committed + 1);
                Assert.True(found.MayBeRepeat(leased, Sequence.Zero));
            }

            Directory.Delete(after, recursive: true);
            dropped++;
        }
    }

    private static CursorPosition At(ulong sequence) => new(new Sequence(sequence), Sha256.Hash([(byte)sequence]));

    private CursorStore Open() => CursorStore.Open(FileDisk.At(_data.Path), new JournalId(7), new Topic("t"), SegmentBytes);

    [Fact]
    public void R3_a_cursor_whose_beginning_was_torn_is_new()
    {
        Cursor start = new(new Topic("t"));
        start.Set(Stream, At(5));
        start.Set(new StreamId(Sha256.Hash("another"u8)), At(3));
        using (CursorStore store = Open())
        {
            store.Begin(start);
        }

        using (FileStream last = File.OpenWrite(Directory.EnumerateFiles(_data.Path).Max(StringComparer.Ordinal)!))
        {
            last.SetLength(last.Length - 1); // as if the power had gone
        }

        using CursorStore after = Open();
        Assert.True(after.IsNew);
        Assert.Empty(after.Cursor.Positions);
    }
}
