using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;
using Bft.Storage;

namespace Bft.Node.Tests.Store;

/// <summary>S2: batches that each came in a block of their own are put together, and their index leaves the memory.</summary>
public sealed class TrickleTests : IDisposable
{
    private const int SegmentBytes = 256 * 1024;
    private const int PaddingBytes = SegmentBytes / 4;

    private readonly TestCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void S2_a_lone_message_takes_about_a_kilobyte_and_is_moved_only_a_few_times()
    {
        SimulatedDisk disk = new();
        TestStream stream = _cluster.Stream();
        using (StoringWitness witness = Open(disk))
        {
            Store(witness, 500, stream);
            CheckReads(witness, stream);
        }

        Assert.InRange(disk.Bytes, 500 * 750, (500 * 1200) + (2 * SegmentBytes));
        Assert.InRange(disk.Segments().Count, 1, 50);
        using StoringWitness again = Open(disk, run: 2);
        CheckReads(again, stream);
    }

    [Fact]
    public void S2_the_padded_segments_of_an_earlier_release_are_compacted_in_parts_after_a_start()
    {
        SimulatedDisk disk = new();
        TestStream stream = _cluster.Stream();
        using (StoringWitness earlier = new(_cluster, disk, segmentBytes: SegmentBytes))
        {
            Store(earlier, 200, stream);
        }

        Assert.True(Length(disk) > 200 * 8000);
        using StoringWitness witness = Open(disk, run: 2);
        while (witness.Journal.IsCheckpointDue)
        {
            witness.Pass(1);
            Assert.InRange(witness.Checkpoints, 1, 20);
        }

        witness.Pass(1);
        Assert.True(witness.Checkpoints > 3);
        Assert.InRange(Length(disk), 200 * 750, 200 * 1500);
        CheckReads(witness, stream);
    }

    [Fact]
    public void S2_a_compaction_ends_although_a_small_segment_comes_before_one_that_is_more_than_a_part()
    {
        SimulatedDisk disk = new();
        TestStream stream = _cluster.Stream();
        using (StoringWitness earlier = new(_cluster, disk, segmentBytes: 4 * SegmentBytes))
        {
            Store(earlier, 60, stream);
            earlier.Journal.Checkpoint(earlier.Role);
            Store(earlier, 3, stream);
        }

        using StoringWitness witness = Open(disk, run: 2);
        for (int tick = 0; tick < 20; tick++)
        {
            witness.Pass(1);
        }

        Assert.False(witness.Journal.IsCheckpointDue);
        Assert.InRange(Length(disk), 0, SegmentBytes);
        CheckReads(witness, stream);
    }

    [Fact]
    public void S2_large_batches_are_not_moved()
    {
        TestStream stream = _cluster.Stream();
        using StoringWitness witness = Open(new SimulatedDisk());
        List<StoredSlot> places = [];
        for (int i = 0; i < 100; i++)
        {
            witness.OnBatch(stream.Append(new string('x', 50_000)));
            witness.Certify(_cluster, stream[i]);
            places.Add(witness.Log(stream).Index.Slots[i]);
            witness.Pass(1);
        }

        Assert.InRange(places.Where((place, row) => place != witness.Log(stream).Index.Slots[row]).Count(), 0, 0);
    }

    [Fact]
    public void R9_a_compaction_keeps_the_order_of_the_batches_of_several_streams()
    {
        TestStream[] streams = [_cluster.Stream(), _cluster.Stream(publisher: 1)];
        using StoringWitness witness = Open(new SimulatedDisk());
        Store(witness, 30, streams);

        Assert.True(witness.Checkpoints > 3);
        (long, uint, uint)[] order =
            [.. Enumerable.Range(0, 30).SelectMany(range => streams.Select(stream => new StoredHistory(witness.Log(stream)).OrderOf(range)))];
        Assert.Equal(order.Order(), order);
    }

    [Fact]
    public void S2_nothing_is_lost_whenever_the_power_goes_during_a_compaction()
    {
        SimulatedDisk start = new();
        TestStream stream = _cluster.Stream();
        using (StoringWitness earlier = new(_cluster, start, segmentBytes: 32 * 1024))
        {
            Store(earlier, 14, stream);
            earlier.OnBatch(stream.Append("only acked"));
        }

        SimulatedDisk whole = start.Clone();
        Compact(whole);
        Assert.True(Length(whole) < Length(start) / 2);
        for (int cut = 1; ; cut++)
        {
            SimulatedDisk disk = start.Clone();
            disk.PowerCutAt = disk.Operations + cut;
            if (Record.Exception(() => Compact(disk)) is not { } ended)
            {
                Assert.True(cut > 40, $"The compaction took only {cut} operations.");
                return;
            }

            Assert.IsType<PowerCutException>(ended);
            foreach (UnflushedFate fate in Enum.GetValues<UnflushedFate>())
            {
                SimulatedDisk after = disk.Clone();
                after.Crash(fate, cut);
                using StoringWitness witness = new(_cluster, after, run: 9);
                Assert.Single(witness.Log(stream).RecordedAboveTip());
                witness.Certify(_cluster, stream[14]);
                CheckReads(witness, stream);
            }
        }

        void Compact(SimulatedDisk disk)
        {
            using StoringWitness witness = new(_cluster, disk, segmentBytes: 32 * 1024, run: 2, paddingBytesMax: 4096);
            for (int tick = 0; tick < 8; tick++)
            {
                witness.Pass(1);
            }
        }
    }

    [Fact]
    public void S2_the_memory_holds_few_rows_of_a_long_stream_and_of_many_short_ones()
    {
        SimulatedDisk disk = new();
        TestStream[] streams = [.. Enumerable.Range(0, 4).Select(publisher => _cluster.Stream(publisher: publisher))];
        using (StoringWitness witness = Open(disk))
        {
            Store(witness, 20, streams);
            Store(witness, 200, streams[0]);
            witness.Journal.Checkpoint(witness.Role);
        }

        using StoringWitness again = Open(disk, run: 2);
        Array.ForEach(streams, stream => CheckReads(again, stream));
        Assert.All(again.Store.Streams, log => Assert.InRange(log.Index.Slots.Count - log.Index.Slots.TailStart, 1, 2));
        Assert.InRange(again.Store.Streams.SelectMany(log => log.Index.Pages).Sum(page => page.Resident?.Length ?? 0), 1, 64 * 64);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void S2_a_running_witness_reads_the_other_copy_of_a_page_and_writes_it_anew(int lost)
    {
        SimulatedDisk disk = new();
        TestStream stream = _cluster.Stream();
        using StoringWitness witness = Open(disk);
        Store(witness, 200, stream);
        IndexPage page = witness.Log(stream).Index.Pages.First(one => one.Resident is null);

        Spoil(disk, page, lost);
        CheckReads(witness, stream);
        witness.Journal.OnDamaged(page.At.Segment + 1);
        witness.Pass(1);

        Assert.DoesNotContain(page, witness.Log(stream).Index.Pages);
        Assert.False(witness.Journal.IsCheckpointDue);
        CheckReads(witness, stream);
    }

    [Fact]
    public void S2_a_running_witness_that_has_lost_both_copies_of_a_page_serves_no_other_bytes_and_stops()
    {
        SimulatedDisk disk = new();
        TestStream stream = _cluster.Stream();
        using StoringWitness witness = Open(disk);
        Store(witness, 200, stream);
        IndexPage page = witness.Log(stream).Index.Pages.First(one => one.Resident is null);

        Spoil(disk, page, 0);
        Spoil(disk, page, 1);

        Assert.Equal(JournalReadStatus.Damaged, Assert.Throws<StoreDamageException>(() => CheckReads(witness, stream)).Reading.Status);
        Assert.Throws<StoreDamageException>(() => witness.Pass(1));
    }

    [Fact]
    public void S2_an_old_segment_that_is_missing_at_the_start_is_known_at_once_and_is_damage()
    {
        SimulatedDisk disk = new();
        TestStream stream = _cluster.Stream();
        long lost;
        using (StoringWitness first = Open(disk))
        {
            Store(first, 200, stream);
            lost = first.Log(stream).Index.Slots[0].Segment;
        }

        disk.Delete(SegmentName.Of(lost));
        using StoringWitness witness = Open(disk, run: 2);
        using Scrub scrub = new(disk, witness.Store.Journal!, witness.Store);

        Assert.Equal([lost], witness.Journal.MissingSegments);
        Assert.Equal([new Scrubbed(BlockHeader.Bytes, lost, "the file is missing.")], scrub.CheckMissing([lost]));
        Assert.True(witness.Store.Damages.Contains(new DamagedPart(stream.Id, Sequence.Zero)));
        Assert.Equal(JournalReadStatus.Damaged, Assert.Throws<StoreDamageException>(() => CheckReads(witness, stream)).Reading.Status);
    }

    [Fact]
    public void S2_the_use_of_the_segments_is_what_a_count_of_all_rows_gives_under_retention_and_restarts()
    {
        SimulatedDisk disk = new();
        Random lot = new(1);
        RetentionPolicy policy = new() { Bytes = 30_000, HistoryAge = TimeSpan.FromSeconds(100) };
        TestStream[] streams = [_cluster.Stream(), _cluster.Stream(publisher: 1)];
        for (ulong run = 1; run <= 4; run++)
        {
            using StoringWitness witness = new(_cluster, disk, policy, 32 * 1024, run: run, paddingBytesMax: 32 * 1024, pageRows: 8);
            for (int i = 0; i < 80; i++)
            {
                TestStream stream = streams[lot.Next(3) / 2];
                witness.OnBatch(stream.Append(new string('x', lot.Next(2000))));
                witness.Certify(_cluster, stream.Batches[^1]);
                witness.Pass(lot.Next(2000));
                if (lot.Next(4) == 0)
                {
                    Assert.Equal(Recount(witness.Store), witness.Store.Use.Measure(witness.Store.Streams).ToDictionary(one => one.Key, one => one.Value.Bytes));
                }
            }

            Assert.All(witness.Store.Streams, log => Assert.True(run < 3 || !log.FirstKept.IsFirst));
        }
    }

    private static Dictionary<long, long> Recount(BatchStore store)
    {
        List<JournalPosition> records = [];
        foreach (StreamLog log in store.Streams)
        {
            for (Sequence slot = log.FirstKept; slot < log.End; slot = slot.Following)
            {
                records.Add(log.Index[slot].Statement(log.StatementLength + (slot >= log.Floor ? log.BodyLength(slot) : 0)));
            }

            records.AddRange(Enumerable.Range(0, (int)log.Index.Certificates.Count).Select(row => log.Index.Certificates[row].Position));
        }

        return records.AggregateBy(record => record.Segment, 0L, (bytes, record) => bytes + record.Length).ToDictionary();
    }

    private static long Length(SimulatedDisk disk) => disk.List().Sum(name => disk[name].Length);

    private static void Spoil(SimulatedDisk disk, IndexPage page, int copy)
    {
        using IDiskFile file = disk.Open(SegmentName.Of(page.At.Segment + copy));
        file.Write(page.At.Offset, [new byte[page.At.Length]]);
    }

    private static void CheckReads(StoringWitness witness, TestStream stream)
    {
        StreamLog log = witness.Log(stream);
        Assert.Equal((ulong)stream.Batches.Count, log.End.Value);
        for (Sequence slot = Sequence.Zero; slot < log.End; slot = slot.Following)
        {
            byte[] body = new byte[log.BodyLength(slot)];
            log.ReadBody(slot, body);
            Assert.Equal(stream[(int)slot.Value].Body.ToArray(), body);
            Assert.Equal(stream[(int)slot.Value].Statement.Statement.Bytes.ToArray(), log.ReadStatement(slot).Bytes.ToArray());
            Assert.True(QuorumCertificate.TryParse(log.ReadCertificate(log.RangeFrom(slot)!.Value).Span, out QuorumCertificate? certificate));
            Assert.Equal(stream[(int)slot.Value].Reference, certificate.Batch);
        }
    }

    private StoringWitness Open(SimulatedDisk disk, ulong run = 1) =>
        new(_cluster, disk, segmentBytes: SegmentBytes, run: run, paddingBytesMax: PaddingBytes, pageRows: 64);

    private void Store(StoringWitness witness, int count, params TestStream[] streams)
    {
        for (int i = 0; i < count; i++)
        {
            foreach (TestStream stream in streams)
            {
                witness.OnBatch(stream.Append(new string('x', 100)));
                witness.Certify(_cluster, stream.Batches[^1]);
                witness.Pass(1);
            }
        }
    }
}
