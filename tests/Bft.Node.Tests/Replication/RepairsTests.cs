using System.Text;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Node.Tests.Store;
using Bft.Node.Tests.Support;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;

namespace Bft.Node.Tests.Replication;

/// <summary>Whom a witness asks for what it finds damaged, and what of the answer it writes.</summary>
public sealed class RepairsTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly TestStream _stream;
    private readonly SimulatedDisk _disk = new();
    private readonly StoringWitness _witness;
    private readonly Orders _orders = new();
    private readonly Repairs _repairs;

    public RepairsTests()
    {
        _stream = _cluster.Stream();
        _stream.AppendMany(6);
        _witness = new StoringWitness(_cluster, _disk);
        _witness.OnBatch([.. _stream.Batches]);
        _witness.Certify(_cluster, _stream[4], from: 0);
        _repairs = new Repairs(_witness.Journal, _witness.Store, _orders, () => _witness.Role.Sources);
    }

    public void Dispose()
    {
        _witness.Dispose();
        _cluster.Dispose();
    }

    [Fact]
    public void W8_a_peer_that_is_silent_or_has_nothing_is_followed_by_the_next_and_all_of_them_by_a_pause_that_grows()
    {
        Damage(2);
        Tick(1);
        Tick(1501);
        Assert.Equal(_orders.Asked[0], Assert.Single(_orders.Abandoned));
        for (int i = 0; i < 5; i++)
        {
            Tick(1);
            _repairs.OnEnded(_orders.Asked[^1]);
        }

        Assert.Equal([1, 1, 2, 2, 3, 3], _orders.Asked.Select(order => order.Peer.Value).Order());
        Assert.All(_orders.Asked.Take(3), order => Assert.Null(order.Batch));
        Assert.All(_orders.Asked.Skip(3), order => Assert.Equal(_stream[2].Reference.Digest, order.Batch));
        Assert.All(_orders.Asked, order => Assert.Equal((new Sequence(2), new Sequence(2), false, true), (order.From, order.To, order.IsCertificate, order.WithBodies)));
        foreach (int pause in new[] { 50, 100, 200 })
        {
            Tick(pause - 1);
            int asked = _orders.Asked.Count;
            Assert.Equal(0, asked % 6);
            for (int i = 0; i < 6; i++)
            {
                Tick(1);
                Assert.Equal(asked + i + 1, _orders.Asked.Count);
                _repairs.OnEnded(_orders.Asked[^1]);
            }
        }
    }

    [Fact]
    public void W8_what_no_peer_has_keeps_nothing_else_from_being_repaired()
    {
        Damage(1);
        Damage(3);
        for (int order = 0; order < 6; order++)
        {
            Tick(1);
            _repairs.OnEnded(_orders.Asked[^1]);
        }

        Tick(50);

        Assert.Equal([1UL, 1UL, 1UL, 1UL, 1UL, 1UL, 3UL], _orders.Asked.Select(order => order.From.Value));
    }

    /// <summary>Else what nobody had an hour ago would keep what was found now waiting.</summary>
    [Fact]
    public void W8_damage_that_the_scrub_finds_ends_the_pause_and_the_next_one_is_short_again()
    {
        Damage(1);
        AskAll();
        Tick(49);
        AskAll();

        _repairs.OnScrubbed(new Scrubbed(1, Segment: 1, "The test says so."));

        AskAll();
        Assert.Equal(18, _orders.Asked.Count);
        Tick(49);
        Assert.Equal(18, _orders.Asked.Count);
        Tick(1);
        Assert.Equal(19, _orders.Asked.Count);

        void AskAll()
        {
            for (int order = 0; order < 6; order++)
            {
                Tick(1);
                _repairs.OnEnded(_orders.Asked[^1]);
            }
        }
    }

    [Fact]
    public void W8_who_gives_only_a_part_is_followed_by_the_next_peer_and_who_gives_all_is_asked_again()
    {
        Damage(1);
        Damage(2);
        Answer(1);
        Answer(2);
        Damage(3);
        Answer(3);

        Assert.Equal([1UL, 2UL, 3UL], _orders.Asked.Select(order => order.From.Value));
        Assert.NotEqual(_orders.Asked[0].Peer, _orders.Asked[1].Peer);
        Assert.Equal(_orders.Asked[1].Peer, _orders.Asked[2].Peer);

        void Answer(int slot)
        {
            Tick(1);
            Assert.True(_repairs.OnBody(_orders.Asked[^1], _stream[slot]));
            _witness.Do((_, _) => { });
            _repairs.OnEnded(_orders.Asked[^1]);
        }
    }

    [Fact]
    public void W8_only_what_was_ordered_and_is_damaged_is_written_again()
    {
        Damage(2);
        Damage(3);
        Tick(1);
        RepairOrder order = _orders.Asked[0];
        Assert.Equal((new Sequence(2), new Sequence(3)), (order.From, order.To));

        Assert.False(_repairs.OnBody(order with { Id = order.Id + 1 }, _stream[2])); // of an order that was given up
        Assert.False(_repairs.OnBody(order, _stream[1])); // not ordered
        Assert.True(_repairs.OnBody(order, _stream[2]));
        _witness.Do((_, _) => { });
        Assert.False(_repairs.OnBody(order, _stream[2])); // not damaged any more
        Assert.True(_repairs.OnBody(order, _stream[3]));
        _witness.Do((_, _) => { });

        Assert.Equal(0, _witness.Store.Damages.Count);
        Assert.True(IsRead(2) && IsRead(3));
        _repairs.OnEnded(order);
        Tick(5000);
        Assert.Single(_orders.Asked);
    }

    [Fact]
    public void W8_what_is_found_damaged_above_an_order_waits_for_the_next()
    {
        Damage(2);
        Tick(1);
        Damage(3);

        Assert.False(_repairs.OnBody(_orders.Asked[0], _stream[3]));
    }

    [Fact]
    public void S2_below_the_floor_statements_alone_are_ordered_and_nothing_above_it_with_them()
    {
        _witness.Dispose();
        using StoringWitness witness = new(_cluster, _disk, new RetentionPolicy { Bytes = 0 }, run: 2);
        witness.Pass(60_000);
        witness.Certify(_cluster, _stream[5], from: 5);
        StreamLog log = witness.Log(_stream);
        Assert.Equal((new Sequence(5), new Sequence(6)), (log.Floor, log.End));
        foreach (int slot in new[] { 4, 5 })
        {
            Overwrite(_stream[slot].Statement.Statement.Bytes.ToArray(), at: 0);
            Assert.Throws<StoreDamageException>(() => log.ReadStatement(new Sequence((ulong)slot)));
        }

        new Repairs(witness.Journal, witness.Store, _orders, () => witness.Role.Sources).OnTick();

        RepairOrder order = Assert.Single(_orders.Asked);
        Assert.Equal((new Sequence(4), new Sequence(4), false), (order.From, order.To, order.WithBodies));
    }

    [Fact]
    public void S2_what_was_cut_before_it_came_again_is_asked_of_nobody_and_keeps_nothing_else_from_being_repaired()
    {
        _witness.Dispose();
        using StoringWitness witness = new(_cluster, _disk, new RetentionPolicy { Bytes = 0, HistoryAge = TimeSpan.FromSeconds(10) }, run: 2);
        StreamLog log = witness.Log(_stream);
        witness.Certify(_cluster, _stream[5], from: 5);
        DamageStatement(2);
        DamageStatement(5);
        witness.Pass(60_000);
        Assert.Equal(new Sequence(5), log.FirstKept);

        new Repairs(witness.Journal, witness.Store, _orders, () => witness.Role.Sources).OnTick();

        Assert.Equal(new Sequence(5), Assert.Single(_orders.Asked).From);

        void DamageStatement(int slot)
        {
            Overwrite(_stream[slot].Statement.Statement.Bytes.ToArray(), at: 0);
            Assert.Throws<StoreDamageException>(() => log.ReadStatement(new Sequence((ulong)slot)));
        }
    }

    [Fact]
    public void W8_a_certificate_is_repaired_by_one_of_what_is_stored_and_not_by_one_above()
    {
        StreamLog log = _witness.Log(_stream);
        byte[] bytes = log.ReadCertificate(log.RangeFrom(Sequence.Zero)!.Value).ToArray();
        Overwrite(bytes, at: bytes.Length / 2);
        Assert.Throws<StoreDamageException>(() => log.ReadCertificate(log.RangeFrom(Sequence.Zero)!.Value));
        Tick(1);
        RepairOrder order = _orders.Asked[0];
        Assert.True(order.IsCertificate);

        _repairs.OnCertified(order, _cluster.Certify(_stream[5].Reference, 0), [.. _stream.Batches.Select(batch => batch.Statement)]);
        _witness.Do((_, _) => { });
        Assert.Equal(1, _witness.Store.Damages.Count);

        _repairs.OnCertified(order, _cluster.Certify(_stream[4].Reference, 0), [.. _stream.Batches.Take(5).Select(batch => batch.Statement)]);
        _witness.Do((_, _) => { });
        Assert.Equal(0, _witness.Store.Damages.Count);
        Assert.True(_cluster.Acks.TryVerifyCertificate(log.ReadCertificate(log.RangeFrom(Sequence.Zero)!.Value).Span, out VerifiedCertificate? mended, out _));
        Assert.Equal(_stream[4].Reference, mended.Batch);
    }

    /// <summary>Each of them holds, and none covers what the damaged one did.</summary>
    [Fact]
    public void W8_certificates_of_single_slots_that_leave_others_out_are_not_written()
    {
        StreamLog log = _witness.Log(_stream);
        byte[] bytes = log.ReadCertificate(log.RangeFrom(Sequence.Zero)!.Value).ToArray();
        Overwrite(bytes, at: bytes.Length / 2);
        Assert.Throws<StoreDamageException>(() => log.ReadCertificate(log.RangeFrom(Sequence.Zero)!.Value));
        Tick(1);

        _repairs.OnCertified(_orders.Asked[0], _cluster.Certify(_stream[2].Reference, 2), [_stream[2].Statement]);
        _repairs.OnCertified(_orders.Asked[0], _cluster.Certify(_stream[0].Reference, 0), [_stream[0].Statement]);
        _repairs.OnCertified(_orders.Asked[0], _cluster.Certify(_stream[4].Reference, 4), [_stream[4].Statement]);
        _witness.Do((_, _) => { });
        Assert.Equal(new Sequence(4), log.RangeFrom(new Sequence(1))!.Value.To);
        Assert.Equal(1, _witness.Store.Damages.Count);

        // It is not repaired, so the next peer is asked.
        _repairs.OnEnded(_orders.Asked[0]);
        Tick(1);
        Assert.NotEqual(_orders.Asked[0].Peer, _orders.Asked[1].Peer);
    }

    [Fact]
    public void W7_certificates_that_stand_in_for_another_are_shown_once_they_are_durable()
    {
        StreamLog log = _witness.Log(_stream);
        byte[] bytes = log.ReadCertificate(log.RangeFrom(Sequence.Zero)!.Value).ToArray();
        Overwrite(bytes, at: bytes.Length / 2);
        Assert.Throws<StoreDamageException>(() => log.ReadCertificate(log.RangeFrom(Sequence.Zero)!.Value));
        Tick(1);
        List<BatchRef> mended = [];
        _repairs.Mended = certificate => mended.Add(certificate.Batch);

        // The peer has a certificate of slot 1 too.
        _repairs.OnCertified(_orders.Asked[0], _cluster.Certify(_stream[1].Reference, 0), [.. _stream.Batches.Take(2).Select(batch => batch.Statement)]);
        _repairs.OnCertified(_orders.Asked[0], _cluster.Certify(_stream[4].Reference, 2), [.. _stream.Batches.Skip(2).Take(3).Select(batch => batch.Statement)]);
        Assert.Equal([_stream[1].Reference, _stream[4].Reference], mended);
        Assert.Equal(new Sequence(4), log.RangeFrom(Sequence.Zero)!.Value.To);
        _witness.Do((_, _) => { });

        Assert.Equal([_stream[1].Reference, _stream[4].Reference], [Shown(0), Shown(2)]);

        BatchRef Shown(ulong from) => _cluster.Acks.TryVerifyCertificate(log.ReadCertificate(log.RangeFrom(new Sequence(from))!.Value).Span, out VerifiedCertificate? shown, out _) ? shown.Batch : default;
    }

    private void Tick(int ticks)
    {
        for (int i = 0; i < ticks; i++)
        {
            _repairs.OnTick();
        }
    }

    private void Damage(int slot)
    {
        Overwrite(Encoding.UTF8.GetBytes($"message {slot}"), at: 0);
        Assert.False(IsRead(slot));
    }

    private void Overwrite(byte[] text, int at)
    {
        foreach (string name in _disk.List().ToArray())
        {
            byte[] file = _disk[name];
            if (file.AsSpan().IndexOf(text) is >= 0 and int found)
            {
                file = [.. file];
                file[found + at] ^= 1;
                _disk[name] = file;
                return;
            }
        }

        Assert.Fail("It is nowhere.");
    }

    private bool IsRead(int slot)
    {
        StreamLog log = _witness.Log(_stream);
        byte[] body = new byte[log.BodyLength(new Sequence((ulong)slot))];
        try
        {
            log.ReadBody(new Sequence((ulong)slot), body);
            return Sha256.Hash(body) == Sha256.Hash(_stream[slot].Body.Span);
        }
        catch (StoreDamageException)
        {
            return false;
        }
    }

    private sealed class Orders : NoOutputs
    {
        public List<RepairOrder> Asked { get; } = [];

        public List<RepairOrder> Abandoned { get; } = [];

        public override void Repair(RepairOrder order) => Asked.Add(order);

        public override void Abandon(RepairOrder order) => Abandoned.Add(order);
    }
}
