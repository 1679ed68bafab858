using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Sim;
using Bft.Storage;

namespace Bft.Node.Tests.Store;

/// <summary>The heads of records say the same when they are read back, and cut ones say nothing.</summary>
public sealed class RecordHeadTests : IDisposable
{
    private readonly TestCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void S2_what_a_checkpoint_begins_with(bool hasAll)
    {
        CheckpointHead head = new(_cluster.Committee.Cluster, 2, 5_000_000_000, hasAll, [3, 1L << 40]);
        byte[] bytes = CheckpointRecords.Begin(head);

        CheckpointHead read = CheckpointRecords.TryBegin(bytes)!;

        Assert.Equal(head, read with { Superseded = head.Superseded });
        Assert.Equal(head.Superseded, read.Superseded);
        Assert.Equal(CheckpointRecords.Version, CheckpointRecords.VersionOf(bytes));
        Assert.Null(CheckpointRecords.TryBegin(bytes.AsSpan(0, bytes.Length - 1)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void S2_the_incarnations_of_a_publisher(bool hasMark)
    {
        StreamId[] streams = [.. Enumerable.Range(1, 3).Select(incarnation => _cluster.Stream(incarnation: (ulong)incarnation).Id)];
        IncarnationsRecord record = new(_cluster.Committee.Keys[0], new Topic("orders/€"), hasMark ? new Incarnation(3, 4) : null, streams[..1], streams[1..]);
        byte[] bytes = CheckpointRecords.Incarnations(record);

        IncarnationsRecord read = CheckpointRecords.TryIncarnations(bytes)!;

        Assert.Equal(record, read with { Live = record.Live, Retired = record.Retired });
        Assert.Equal(record.Live, read.Live);
        Assert.Equal(record.Retired, read.Retired);
        Assert.Null(CheckpointRecords.TryIncarnations(bytes.AsSpan(0, bytes.Length - 1)));
    }

    [Fact]
    public void S2_floors_and_runs()
    {
        StreamId stream = _cluster.Stream().Id;

        Assert.True(CheckpointRecords.TryFloor(CheckpointRecords.Floor(stream, new Sequence(9), new Sequence(7)), out StreamId read, out Sequence floor, out Sequence first));
        Assert.Equal((stream, new Sequence(9), new Sequence(7)), (read, floor, first));
        foreach (RunRecord run in new[] { new RunRecord(new Run(7)), new RunRecord(new Run(7), new Mark(9)) })
        {
            Assert.True(WitnessRecords.TryRun(WitnessRecords.Run(run), out RunRecord again));
            Assert.Equal(run, again);
        }
    }

    [Theory]
    [InlineData(5, 5, true)]
    [InlineData(7, 5, true)]
    [InlineData(4, 5, false)]
    [InlineData(5, 6, false)]
    public void S2_a_stream_that_begins_at_or_below_its_floor_and_ends_with_a_certificate(ulong floor, ulong top, bool isWhole)
    {
        BatchStore store = new();
        StreamHeader header = _cluster.Stream().Header;
        StreamIndex index = new(new Sequence(5));
        index.Slots.Add(new StoredSlot(1, 0, 7, BodyLength: 200, 9));
        index.Certificates.Add(new StoredCertificate(top, 1000, new JournalPosition(1, 0, 1200, 3)));
        store.Restore(new StoredStream(header, index, index.First, new StreamTip(index.First, header.Id.Digest, isSigned: true, null)));
        store[header.Id].Planned = (new Sequence(floor), index.First);
        using PageReader pages = new(new SimulatedDisk(), store);

        StoredStream? read = StreamRecords.TryStream(header.Cluster, StreamRecords.Stream(store[header.Id], new Snapshot([])), pages);

        Assert.Equal(isWhole, read?.Floor == new Sequence(floor));
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData(0, true)]
    [InlineData(1, false)]
    [InlineData(1, true)]
    public void W9_a_batch_with_the_base_of_its_ack_and_whether_it_is_signed(int? from, bool isSigned)
    {
        VerifiedStatement statement = _cluster.Stream().AppendMany(2)[1].Statement;
        Assert.True(_cluster.Batches.TryVerifyCovered(statement.Statement.Bytes.Span, statement.Signature, statement.Digest, out VerifiedStatement? unsigned, out _));
        Sequence? ackBase = from is { } value ? new Sequence((ulong)value) : null;

        Assert.True(WitnessRecords.TryBatch(_cluster.Committee.Cluster, WitnessRecords.BatchHead(isSigned ? statement : unsigned, ackBase), out VerifiedStatement read, out Sequence? readBase));

        Assert.Equal((statement.Reference, statement.Signature, isSigned, ackBase), (read.Reference, read.Signature, read.IsSigned, readBase));
    }
}
