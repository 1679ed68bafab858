using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Sim;
using Bft.Storage;

namespace Bft.Node.Tests.Store;

/// <summary>What a reader gets while records are moved, mended, skipped or not durable yet.</summary>
public sealed class StreamLogTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly TestStream _stream;
    private readonly StoringWitness _witness;

    public StreamLogTests()
    {
        _stream = _cluster.Stream();
        _witness = new StoringWitness(_cluster, new SimulatedDisk(), segmentBytes: 1 << 20);
    }

    public void Dispose()
    {
        _witness.Dispose();
        _cluster.Dispose();
    }

    /// <summary>Both are decided by the running witness; only the replay meets them one after the other.</summary>
    [Fact]
    public void S3_a_cut_that_was_decided_before_a_jump_and_recorded_behind_it_takes_nothing_back()
    {
        VerifiedBatch[] batches = _stream.AppendMany(12);
        _witness.OnBatch(batches[..10]);
        _witness.Certify(_cluster, batches[9], from: 0);
        StreamLog log = _witness.Log(_stream);
        VerifiedCertificate above = _cluster.Certify(batches[11].Reference);
        _witness.Store.OnJump(new JumpRecord(_stream.Header, above), default, now: 0);
        _witness.Store.OnStoredTip(new StoredTip(_stream.Header, new Sequence(10), above));

        log.Replay(new Sequence(5), Sequence.Zero);

        Sequence first = new(12);
        Assert.Equal((first, first, (first, first)), (log.Floor, log.FirstKept, log.Planned));
    }

    [Fact]
    public void A_slot_is_stored_up_to_the_tip_and_a_batch_is_certified_as_soon_as_its_certificate_is_recorded()
    {
        VerifiedBatch[] batches = _stream.AppendMany(3);
        _witness.OnBatch(batches);
        _witness.Certify(_cluster, batches[0]);
        _witness.Journal.Append(new CertificateRecord(_cluster.Certify(batches[1].Reference)));

        BatchStore store = _witness.Store;
        Assert.Equal([true, false, false], batches.Select(batch => store.IsStored(batch.Reference.Slot)));
        Assert.Equal([true, true, false], batches.Select(batch => store.IsCertified(batch.Reference)));
        Assert.False(store.IsStored(_cluster.Stream(publisher: 1).Append().Reference.Slot));
    }

    [Fact]
    public void W6_a_batch_above_the_tip_is_found_when_it_is_durable()
    {
        VerifiedBatch batch = _stream.Append();
        _witness.Journal.Append(new BatchRecord(batch, Sequence.Zero));
        Assert.Null(_witness.Log(_stream).FindAboveTip(batch.Sequence, batch.Digest));

        _witness.Pass(1);

        Assert.Equal(batch.Reference, _witness.Log(_stream).FindAboveTip(batch.Sequence, batch.Digest)?.Statement.Reference);
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(4096, 1)]
    [InlineData(4097, 2)]
    [InlineData(100_000, 4)]
    public void Bodies_are_named_up_to_so_many_bytes_a_block_for_each_and_one_at_least(int bytesMax, int expected)
    {
        _witness.OnBatch(_stream.AppendMany(4));

        Assert.Equal(
            Enumerable.Range(0, expected).Select(slot => new Sequence((ulong)slot)),
            _witness.Log(_stream).RecordedBodies(Sequence.Zero, new Sequence(3), bytesMax).Select(body => body.Sequence));
    }

    [Fact]
    public void W5_of_two_batches_in_a_slot_both_bodies_are_named()
    {
        _witness.Journal.Append(new BatchRecord(_stream.Batch(0, Ancestor.None, "acked"), Sequence.Zero));
        _witness.Journal.Append(new BatchRecord(_stream.Batch(0, Ancestor.None, "covered"), null));

        Assert.Equal([Sequence.Zero, Sequence.Zero], _witness.Log(_stream).RecordedBodies(Sequence.Zero, Sequence.Zero, 1).Select(body => body.Sequence));
    }

    [Fact]
    public void S3_a_lower_floor_brings_no_body_back()
    {
        Store(4);
        _witness.Journal.Append(new FloorRecord(_stream.Header, new Sequence(3)));
        _witness.Journal.Append(new FloorRecord(_stream.Header, new Sequence(1)));

        Assert.Equal(new Sequence(3), _witness.Log(_stream).Floor);
    }

    [Fact]
    public void W11_what_is_certified_is_not_forgotten()
    {
        Store(1);

        _witness.Journal.Append(new ForgottenRecord(_stream.Id));

        Assert.Equal(_stream[0].Reference, _witness.Log(_stream).Tip);
    }

    [Fact]
    public void What_moved_while_it_was_read_is_read_where_it_lies_now_and_is_no_damage()
    {
        Store(2);
        StreamLog log = _witness.Log(_stream);
        JournalPosition now = log.Index[new Sequence(1)].Body(log.StatementLength);
        JournalPosition before = now with { Checksum = now.Checksum + 1 };
        byte[] body = new byte[now.Length];
        DamagedPart part = new(_stream.Id, new Sequence(1));

        _witness.Store.Read(before, () => now, body, part);

        Assert.True(body.AsSpan().SequenceEqual(_stream[1].Body.Span));
        Assert.Equal(0, _witness.Store.Damages.Count);
        Assert.Throws<StoreDamageException>(() => _witness.Store.Read(before, () => before, body, part));
        Assert.True(_witness.Store.Damages.Contains(part));
    }

    [Fact]
    public void The_certificate_of_a_range_is_never_that_of_a_wider_one_which_took_its_place()
    {
        Store(4);
        StreamLog log = _witness.Log(_stream);
        StoredRange range = log.RangeFrom(new Sequence(1))!.Value;
        StoredRange read = range with { Certificate = range.Certificate with { Checksum = range.Certificate.Checksum + 1 } };
        _witness.Journal.AppendMended(_cluster.Certify(_stream[2].Reference, from: 1), new Sequence(1));
        _witness.Pass(1);
        Assert.Equal(new Sequence(2), log.RangeFrom(new Sequence(1))!.Value.To);

        Assert.Throws<StoreDamageException>(() => log.ReadCertificate(read));
    }

    private void Store(int batches)
    {
        foreach (VerifiedBatch batch in _stream.AppendMany(batches))
        {
            _witness.OnBatch(batch);
            _witness.Certify(_cluster, batch);
        }
    }

    [Fact]
    public void W11_what_a_forgotten_stream_leaves_on_the_disk_is_given_back()
    {
        _witness.OnBatch([.. Enumerable.Range(0, 3).Select(_ => _stream.Append(new string('x', 500_000)))]);
        _witness.Journal.Checkpoint(_witness.Role);
        Assert.False(_witness.Journal.IsCheckpointDue);

        _witness.Journal.Append(new ForgottenRecord(_stream.Id));

        Assert.True(_witness.Journal.IsCheckpointDue);
    }
}
