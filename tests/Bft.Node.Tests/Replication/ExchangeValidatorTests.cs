using Bft.Crypto;
using Bft.Node.Tests.Store;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;
using Bft.Wire.Frames;
using Bft.Wire.Services;

namespace Bft.Node.Tests.Replication;

/// <summary>What a peer tells of its own accord, at a witness that stored four batches of a stream.</summary>
public sealed class ExchangeValidatorTests : IDisposable
{
    private const int Self = 0;
    private const int Peer = 1;
    private readonly TestCluster _cluster = new();
    private readonly TestStream _stream;
    private readonly SimulatedDisk _disk = new();
    private readonly StoringWitness _witness;
    private readonly ExchangeValidator _validator;
    private ulong _mark;

    public ExchangeValidatorTests()
    {
        _stream = _cluster.Stream();
        _stream.AppendMany(5);
        _witness = new StoringWitness(_cluster, _disk);
        _witness.OnBatch([.. _stream.Batches]);
        _witness.Certify(_cluster, _stream[3], from: 0);
        _validator = new ExchangeValidator(_cluster.Committee, new WitnessIndex(Self), new WitnessIndex(Peer), _witness.Store, new CountedSignatures(Ed25519.Instance))
        {
            IsClient = _ => true,
        };
    }

    public void Dispose()
    {
        _witness.Dispose();
        _cluster.Dispose();
    }

    [Fact]
    public void W7_acks_of_what_is_certified_cost_nothing_and_one_that_is_not_makes_the_bundle_count()
    {
        Assert.Equal(default, _validator.Take(Acks(Bundle(Peer, 2, 3))));
        Assert.Equal(2, Assert.IsType<AcksInput>(_validator.Take(Acks(Bundle(Peer, 3, 4))).Input).Acks.Count);
        Assert.NotNull(_validator.Take(Acks(Forged(Bundle(Peer, 3, 4)))).Fault);
    }

    [Fact]
    public void W9_own_acks_count_however_late_they_come()
    {
        Assert.IsType<AcksInput>(_validator.Take(Acks(Bundle(Self, 2, 3))).Input);
    }

    [Fact]
    public void W9_the_root_of_late_acks_is_looked_at_with_the_next_heartbeat()
    {
        Assert.Equal(default, _validator.Take(Acks(Forged(Bundle(Peer, 2, 3)))));
        Assert.NotNull(_validator.Take(new HeartbeatFrame()).Fault);

        Assert.Equal(default, _validator.Take(Acks(Bundle(Peer, 2, 3))));
        Assert.IsType<HeartbeatInput>(_validator.Take(new HeartbeatFrame()).Input);
    }

    [Fact]
    public void W9_it_is_the_last_root_in_whatever_order_they_come()
    {
        AckBundle older = Bundle(Peer, 2, 3);
        _validator.Take(Acks(Forged(Bundle(Peer, 2, 3))));
        _validator.Take(Acks(older));

        Assert.NotNull(_validator.Take(new HeartbeatFrame()).Fault);
    }

    [Fact]
    public void W9_a_recall_shows_acks_of_this_witness_and_of_no_other()
    {
        Assert.IsType<RecallInput>(_validator.Take(new RecallFrame(Bundle(Self, 3).Encode(), new Run(5))).Input);
        Assert.NotNull(_validator.Take(new RecallFrame(Bundle(Peer, 3).Encode(), new Run(5))).Fault);
        Assert.NotNull(_validator.Take(new RecallFrame(Forged(Bundle(Self, 3)).Encode(), new Run(5))).Fault);
        Assert.IsType<RecallInput>(_validator.Take(new RecallFrame(default, new Run(5))).Input);
    }

    [Fact]
    public void W8_a_tip_is_news_or_nothing_or_C2_the_proof_of_a_fork()
    {
        VerifiedBatch beside = _cluster.Stream().Batch(3, Ancestor.Previous(_stream[2].Digest), "beside");

        Assert.IsType<CertificateInput>(_validator.Take(Tip(_stream[4])).Input);
        Assert.Equal(default, _validator.Take(Tip(_stream[3])));
        Assert.IsType<StoredForkInput>(_validator.Take(Tip(beside)).Input);
        Assert.NotNull(_validator.Take(new TipFrame(Tip(_stream[4]).Certificate[1..])).Fault);
    }

    [Fact]
    public void S2_tips_of_stored_slots_reach_the_core_with_the_next_heartbeat_or_in_a_full_group()
    {
        _witness.Role.Floors.OnPeerTip(new WitnessIndex(2), _stream[3].Reference.Slot);
        Assert.Equal(default, _validator.Take(Tip(_stream[2])));

        _witness.Do(_validator.Take(new HeartbeatFrame()).Input!.Apply);
        Assert.Equal(new Sequence(3), _witness.Role.Floors.ReplicatedEnd(_stream.Id));

        TipFrame tip = Tip(_stream[3]);
        _witness.Do(Assert.Single(Enumerable.Range(0, 300).Select(_ => _validator.Take(tip).Input).OfType<CoreInput>()).Apply);
        Assert.Equal(new Sequence(4), _witness.Role.Floors.ReplicatedEnd(_stream.Id));
    }

    /// <summary>It is repaired, and the tip comes again: who tells it did nothing wrong.</summary>
    [Fact]
    public void C2_a_tip_beside_a_batch_that_cannot_be_read_here_proves_nothing_and_ends_no_call()
    {
        VerifiedBatch beside = _cluster.Stream().Batch(3, Ancestor.Previous(_stream[2].Digest), "beside");
        byte[] statement = _stream[3].Statement.Statement.Bytes.ToArray();
        string name = _disk.List().First(file => _disk[file].AsSpan().IndexOf(statement) >= 0);
        byte[] bytes = _disk[name];
        bytes[bytes.AsSpan().IndexOf(statement)] ^= 1;
        _disk[name] = bytes;

        Assert.Equal(default, _validator.Take(Tip(beside)));

        Assert.Equal(1, _witness.Store.Damages.Count);
    }

    [Fact]
    public void W8_what_is_certified_and_not_stored_costs_no_signatures_for_whoever_catches_up_wants_it_all()
    {
        TipFrame news = Tip(_stream[4]);
        _validator.Take(news);
        Assert.Equal(Allowance.CostOf(news), _validator.Cost);

        AcksFrame acks = Acks(Bundle(Peer, 4));
        _validator.Take(acks);
        Assert.Equal(Allowance.CostOf(acks) + Allowance.Signature, _validator.Cost);
    }

    [Fact]
    public void W10_evidence_that_proves_nothing_ends_the_call()
    {
        SignedStatement one = SignedStatement.From(_stream[4].Statement);
        SignedStatement other = SignedStatement.From(_cluster.Stream().Batch(4, Ancestor.Previous(_stream[3].Digest), "beside").Statement);

        Assert.IsType<EvidenceInput>(_validator.Take(new EvidenceFrame(new PublisherEquivocation(one, other).Encode())).Input);
        Assert.NotNull(_validator.Take(new EvidenceFrame(new PublisherEquivocation(one, one).Encode())).Fault);
    }

    /// <summary>A peer is held back by what of its own waits for the core: what counted for nothing could be any number.</summary>
    [Fact]
    public void C3_all_that_waits_for_the_core_counts_for_at_least_as_much_as_came()
    {
        VerifiedBatch beside = _cluster.Stream().Batch(3, Ancestor.Previous(_stream[2].Digest), "beside");
        byte[] acks = Bundle(Peer, 3, 4).Encode();
        byte[] recall = Bundle(Self, 3).Encode();
        byte[] evidence = new PublisherEquivocation(SignedStatement.From(_stream[3].Statement), SignedStatement.From(beside.Statement)).Encode();
        (IExchangeRequest Frame, int Length)[] frames =
        [
            (new AcksFrame(acks), acks.Length),
            (new RecallFrame(recall, new Run(5)), recall.Length),
            (new EvidenceFrame(evidence), evidence.Length),
            (Tip(_stream[4]), Tip(_stream[4]).Certificate.Length),
            (Tip(beside), Tip(beside).Certificate.Length),
        ];

        Assert.All(frames, one => Assert.InRange(_validator.Take(one.Frame).Input!.Bytes, one.Length, 100 * one.Length));
    }

    private AckBundle Bundle(int witness, params int[] slots) =>
        _cluster.Bundle(witness, new Run(1), new Mark(++_mark), [.. slots.Select(slot => new AckStatement(_stream[slot].Reference, _stream[slot].Sequence))]);

    private static AckBundle Forged(AckBundle bundle)
    {
        using Ed25519Signer nobody = TestCluster.SignerOf('n', 0);
        return bundle with { Signature = bundle.Root.Sign(nobody) };
    }

    private static AcksFrame Acks(AckBundle bundle) => new(bundle.Encode());

    private TipFrame Tip(VerifiedBatch batch) => new(_cluster.Certify(batch.Reference).Certificate.Bytes);
}
