using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Sim;
using Bft.Storage;

namespace Bft.Node.Tests.Store;

/// <summary>S2: what changes with time alone survives the restarts of a witness to which nobody publishes.</summary>
public sealed class QuietRestartTests : IDisposable
{
    private const long Hour = 3_600_000;
    private readonly TestCluster _cluster = new();
    private readonly SimulatedDisk _disk = new();
    private ulong _run;

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(1)]
    [InlineData(TopicStreams.FewMax + 1)]
    public void S2_ages_add_up_over_crashes(int streamCount)
    {
        RetentionPolicy policy = new() { Age = TimeSpan.FromSeconds(100), HistoryAge = TimeSpan.FromSeconds(200) };
        TestStream[] streams = [.. Enumerable.Range(1, streamCount).Select(number => _cluster.Stream(incarnation: (ulong)number))];
        using (StoringWitness first = Start(policy))
        {
            Array.ForEach(streams, stream => Store(first, stream, batches: 2));
        }

        List<(ulong Floor, ulong FirstKept)> seen = [];
        for (int i = 0; i < 4; i++)
        {
            using StoringWitness witness = Start(policy);
            witness.Pass(60_000);
            seen.Add((witness.Log(streams[0]).Floor.Value, witness.Log(streams[0]).FirstKept.Value));
        }

        Assert.Equal([(0, 0), (2, 0), (2, 0), (2, 1)], seen);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void S2_a_quiet_witness_writes_nothing_while_no_age_limit_is_ahead(bool hasAge)
    {
        using StoringWitness witness = Start(hasAge ? new RetentionPolicy { Age = TimeSpan.FromSeconds(10) } : new RetentionPolicy { Bytes = 1 << 20 });
        Store(witness, _cluster.Stream(), batches: 1);
        witness.Pass(60_000);
        ulong mark = witness.Journal.Journal.DurableMark;

        witness.Pass(Hour);

        Assert.Equal(mark, witness.Journal.Journal.DurableMark);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void S2_space_that_was_cut_before_a_restart_is_given_back(bool isHistoryCut)
    {
        const int SegmentBytes = 1 << 20;
        TestStream stream = _cluster.Stream();
        using (StoringWitness first = Start(null, SegmentBytes))
        {
            Store(first, stream, batches: 8, bytes: SegmentBytes / 2);
            first.Journal.Checkpoint(first.Role);
        }

        TimeSpan age = TimeSpan.FromSeconds(1);
        RetentionPolicy policy = new() { Age = age, HistoryAge = isHistoryCut ? age : null };
        using (StoringWitness cutting = Start(policy, SegmentBytes))
        {
            // The cut becomes durable, and the witness crashes before its checkpoint.
            cutting.Journal.OnTick(long.MaxValue / 2);
            cutting.Do((_, _) => { });
            Assert.Equal(new Sequence(8), cutting.Log(stream).Floor);
        }

        using StoringWitness witness = Start(policy, SegmentBytes);
        long before = DiskBytes();
        witness.Pass(60_000);

        Assert.InRange(DiskBytes(), 0, before - (2 * SegmentBytes));
    }

    [Theory]
    [InlineData(100)]
    [InlineData(60_000)]
    public void S2_a_witness_that_restarts_often_frees_segments_that_also_hold_lasting_data(int lastingBytes)
    {
        const int SegmentBytes = 1 << 20, Runs = 40;
        (TestStream brief, TestStream lasting) = (_cluster.Stream(), _cluster.Stream(topic: "lasting"));
        RetentionPolicy policy = new() { Age = TimeSpan.FromSeconds(1), HistoryAge = TimeSpan.FromSeconds(1) };
        for (int run = 0; run < Runs; run++)
        {
            using StoringWitness witness = new(_cluster, _disk, policy, SegmentBytes, run: ++_run, keptTopic: "lasting");
            Store(witness, lasting, batches: 1, lastingBytes);
            Store(witness, brief, batches: 4, bytes: SegmentBytes / 12);
            witness.Pass(20_000);
        }

        Assert.InRange(DiskBytes(), 0, (2 * Runs * lastingBytes) + (4 * SegmentBytes));
    }

    private long DiskBytes() => _disk.List().Sum(name =>
    {
        using IDiskFile file = _disk.Open(name);
        return file.Length;
    });

    private StoringWitness Start(RetentionPolicy? policy, int segmentBytes = 1 << 20) => new(_cluster, _disk, policy, segmentBytes, run: ++_run);

    private void Store(StoringWitness witness, TestStream stream, int batches, int bytes = 100)
    {
        for (int i = 0; i < batches; i++)
        {
            witness.OnBatch(stream.Append(new string('x', bytes)));
            witness.Certify(_cluster, stream.Batches[^1]);
        }
    }
}
