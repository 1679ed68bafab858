using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Tests.Witnessing;

/// <summary>Witness 0 takes over from a committee of the same four. It needs the inventories of two peers, which the tests play.</summary>
public sealed class TakeOverTests : IDisposable
{
    private const int Second = 50;

    private readonly Dictionary<int, Peer> _peers = new() { [1] = new Peer() };
    private TestCluster _cluster = new();
    private TestWitness _witness;

    public TakeOverTests() => _witness = NewWitness(NodeLimits.Default);

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void E6_incarnations_that_an_inventory_calls_retired_are_neither_barred_nor_passed_on()
    {
        TestStream live = _cluster.Stream();
        _peers[3] = new Peer { Retired = [_cluster.Stream(incarnation: 86_400_000).Header] };

        Change();
        Run(1);
        _witness.OnBatch(live.Append());
        _witness.Flush();

        Assert.True(_witness.Role.HasTakenOver);
        Assert.Equal(live[0].Reference, Assert.Single(_witness.AckLeaves).Statement.Batch);
        Assert.Empty(Inventory().Retired);
    }

    [Fact]
    public void E6_a_live_stream_goes_on_although_its_key_has_retired_higher_incarnations()
    {
        _witness = NewWitness(new NodeLimits { LiveIncarnationsMax = 2 });
        TestStream live = _cluster.Stream(incarnation: 1);
        foreach (ulong incarnation in (ulong[])[2, 3, 4])
        {
            _witness.Pass(TimeSpan.FromSeconds(31));
            _witness.OnBatch(live.Append(), _cluster.Stream(incarnation: incarnation).Append());
        }

        _peers[2] = new Peer();
        Change();
        Run(1);
        _witness.OnBatch(live.Append());
        _witness.Flush();

        Assert.NotEmpty(_witness.Journal.OfType<RetiredRecord>());
        Assert.Contains(_witness.AckLeaves, leaf => leaf.Statement.Batch == live[3].Reference);
        Assert.Empty(Inventory().Retired);
    }

    [Fact]
    public void E6_an_entry_without_a_signed_original_only_keeps_its_own_inventory_from_counting()
    {
        TestStream live = _cluster.Stream();
        _peers[3] = new Peer { Open = [live.Append().Reference with { Digest = Sha256.Hash("invented"u8) }] };

        Change();
        Run(60 * Second);
        Assert.False(_witness.Role.HasTakenOver);
        Assert.Empty(Inventory().Open);

        _peers[2] = new Peer();
        Run(10 * Second);
        _witness.OnBatch(live[0]);
        _witness.Flush();
        Assert.True(_witness.Role.HasTakenOver);
        Assert.Single(_witness.AckLeaves);
    }

    [Fact]
    public void E6_an_inventory_of_any_length_is_read_with_a_bounded_number_of_pending_entries()
    {
        _witness = NewWitness(new NodeLimits { InventoryPendingMax = 4 });
        _peers[2] = Peer.Holding(Enumerable.Range(0, 40).Select(publisher => _cluster.Stream(publisher).Append())) with { PageSize = 3 };

        Change();
        for (int tick = 0; tick < 10 * Second; tick++)
        {
            Run(1);
            Assert.InRange(_witness.Role.PendingEntriesMax, 0, 4 + 3);
        }

        Assert.True(_witness.Role.HasTakenOver);
        Assert.Equal(40, Inventory().Open.Count);
    }

    [Theory]
    [InlineData("orders", 4 * 2)]
    [InlineData(TestWitness.Unlisted, 2)]
    public void E6_beyond_a_peers_share_only_originals_are_recorded_and_other_peers_keep_their_shares(string topic, int share)
    {
        _witness = NewWitness(new NodeLimits { UncertifiedSlotsMax = 2 });
        _peers[3] = Peer.Holding(Holes(topic, incarnation: 1, count: 20));
        _peers.Remove(1);
        Change();
        Run(10 * Second);
        Assert.Equal(share, _witness.BatchRecords.Count());
        Assert.Equal(20 - share, _witness.Journal.OfType<ReservedRecord>().Count());

        _peers[1] = Peer.Holding(Holes(topic, incarnation: 2, count: share));
        Run(10 * Second);

        Assert.True(_witness.Role.HasTakenOver);
        Assert.Equal(2 * share, _witness.BatchRecords.Count());
    }

    [Fact]
    public void E6_originals_beyond_a_share_are_taken_ever_more_slowly()
    {
        _witness = NewWitness(new NodeLimits { UncertifiedSlotsMax = 2 });
        _peers[3] = Peer.Holding(Holes(TestWitness.Unlisted, incarnation: 1, count: 200));

        Change();
        Run(100);
        int early = _witness.Journal.OfType<ReservedRecord>().Count();
        Run(300);

        Assert.InRange(early, 20, 50);
        Assert.InRange(_witness.Journal.OfType<ReservedRecord>().Count(), early + 1, 2 * (early + 4));
    }

    [Fact]
    public void E5_an_inventory_names_what_was_learned_in_a_take_over_only_once_that_has_finished()
    {
        VerifiedBatch own = _cluster.Stream(0).Append(), learned = _cluster.Stream(1).Append();
        _witness.OnBatch(own);
        _peers[1] = Peer.Holding([own, learned]);

        Change();
        Run(Second);
        Assert.Equal(2, _witness.BatchRecords.Count());
        Assert.Equal([own.Reference], Inventory().Open);

        _peers[2] = new Peer();
        Run(10 * Second);
        Assert.Equal(2, Inventory().Open.Count);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void E6_a_batch_whose_body_is_lost_reserves_its_slot_and_holds_up_nothing_else(bool hasCheckpoint)
    {
        TestStream stream = _cluster.Stream();
        _peers[2] = Peer.Holding([stream.Append()]) with { HasBodies = false };

        Change();
        Run(Second);
        _witness.Restart(hasCheckpoint);
        _witness.OnBatch(stream.Batch(0, Ancestor.None, "rival"), _cluster.Stream(1).Append());
        _witness.Flush();

        Assert.True(_witness.Role.HasTakenOver);
        Assert.NotEqual(stream.Id, Assert.Single(_witness.AckLeaves).Statement.Batch.Stream);
        Assert.Contains(stream[0].Reference, Inventory().Open);
    }

    [Fact]
    public void E6_a_reserved_batch_is_acked_when_its_body_arrives()
    {
        VerifiedBatch batch = _cluster.Stream().Append();
        _peers[2] = Peer.Holding([batch]) with { HasBodies = false };
        Change();
        Run(11 * Second);

        _witness.OnBatch(batch);
        _witness.Flush();

        Assert.Equal(batch.Reference, Assert.Single(_witness.AckLeaves).Statement.Batch);
    }

    [Fact]
    public void E6_one_peer_that_hides_a_body_does_not_spare_the_fetch_from_another()
    {
        VerifiedBatch batch = _cluster.Stream().Append();
        _peers.Remove(1);
        _peers[3] = Peer.Holding([batch]) with { HasBodies = false };
        Change();
        Run(11 * Second);
        Assert.Single(_witness.Journal.OfType<ReservedRecord>());

        _peers[1] = Peer.Holding([batch]);
        Run(10 * Second);

        Assert.True(_witness.Role.HasTakenOver);
        Assert.Equal(batch, Assert.Single(_witness.BatchRecords).Batch);
    }

    [Fact]
    public void E6_a_tip_whose_only_body_was_deleted_is_reserved_from_its_floor_and_its_statement()
    {
        VerifiedBatch batch = _cluster.Stream().Append();
        VerifiedCertificate certificate = _cluster.Certify(batch.Reference, null, 1, 2, 3);
        _peers[2] = new Peer { Tips = [batch.Reference] };
        Change();

        for (int second = 0; second < 12; second++)
        {
            Run(Second);
            _witness.OnCertificate(certificate, batch);
            _witness.Do((role, effects) => role.Floors.OnFloor(new WitnessIndex(2), new Slot(batch.Reference.Stream, new Sequence(1)), certificate, false, effects));
        }

        Assert.True(_witness.Role.HasTakenOver);
        Assert.Equal([batch.Reference], Inventory().Open);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void E6_a_stream_that_is_damaged_at_more_than_f_is_set_aside_and_holds_up_nothing_else(bool hasCheckpoint)
    {
        TestStream damaged = _cluster.Stream();
        damaged.AppendMany(601);
        BatchRef tip = damaged[599].Reference;
        _peers[1] = new Peer { Tips = [tip], Open = [DamagedStreams.EntryFor(tip)] };
        _peers[2] = new Peer { Tips = [tip], Open = [DamagedStreams.EntryFor(tip), damaged[600].Reference], Batches = [damaged[600]] };

        Change();
        Run(29 * Second);
        Assert.False(_witness.Role.HasTakenOver);
        Run(3 * Second);
        Assert.Contains(_witness.BatchRecords, record => record.Batch == damaged[600]);
        _witness.Restart(hasCheckpoint);
        _witness.OnBatch(damaged.Batch(0, Ancestor.None, "rival"), _cluster.Stream(1).Append());
        _witness.Flush();

        Assert.True(_witness.Role.HasTakenOver);
        Assert.NotEqual(damaged.Id, Assert.Single(_witness.AckLeaves).Statement.Batch.Stream);
        Assert.Equal(RefusalReason.Retired, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
        TestStream next = _cluster.Stream(incarnation: 2);
        next.Link = Ancestor.Link(damaged.Header.Incarnation, damaged[600].Sequence, damaged[600].Digest);
        _witness.OnCertificate(CertifyInNewEpoch(damaged[600].Reference));
        _witness.OnBatch(next.Append());
        _witness.Flush();
        Assert.Contains(_witness.AckLeaves, leaf => leaf.Statement.Batch == next[0].Reference);
        Assert.Equal([tip], Inventory().Tips);
        Assert.Equal([DamagedStreams.EntryFor(tip), damaged[600].Reference], Inventory().Open.Where(open => open.Stream == damaged.Id));
    }

    [Fact]
    public void E6_one_peer_cannot_have_a_stream_set_aside()
    {
        BatchRef tip = _cluster.Stream().AppendMany(600)[^1].Reference;
        _peers[1] = new Peer { Tips = [tip] };
        _peers[3] = new Peer { Tips = [tip], Open = [DamagedStreams.EntryFor(tip)] };

        Change();
        Run(100 * Second);

        Assert.False(_witness.Role.HasTakenOver);
    }

    [Fact]
    public void E6_two_liars_cannot_take_turns_to_keep_a_correct_peer_from_being_asked()
    {
        _cluster.Dispose();
        _cluster = new TestCluster(7);
        _witness = NewWitness(NodeLimits.Default);
        VerifiedBatch batch = _cluster.Stream().Append();
        _peers[1] = _peers[2] = new Peer { Open = [batch.Reference] };
        (_peers[3], _peers[4], _peers[5], _peers[6]) = (new Peer(), new Peer(), new Peer(), Peer.Holding([batch]));
        FetchOrder? stalled = null;

        Change();
        Run(10 * Second, order =>
        {
            // Each liar ends its fetch when the other one is asked.
            (FetchOrder? ended, stalled) = order.Peer.Value > 2 ? (order, stalled) : (stalled, order);
            if (ended is not null)
            {
                Serve(ended);
            }
        });

        Assert.True(_witness.Role.HasTakenOver);
    }

    [Fact]
    public void E6_the_batches_below_tips_do_not_use_up_the_share_of_the_open_ones()
    {
        _witness = NewWitness(new NodeLimits { UncertifiedSlotsMax = 2 });
        VerifiedBatch[] history = _cluster.Stream().AppendMany(40);
        VerifiedBatch open = _cluster.Stream(incarnation: 2).Append();
        _peers[2] = new Peer { Tips = [history[^1].Reference], Open = [open.Reference], Batches = history };
        Change();
        Run(5 * Second);
        Assert.NotEmpty(_witness.Journal.OfType<ReservedRecord>());

        _peers[2] = _peers[2] with { Batches = [.. history, open] };
        Run(10 * Second);

        Assert.Contains(_witness.BatchRecords, record => record.Batch == open);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void C3_padding_closes_the_witness_to_no_new_stream(bool isRestarted)
    {
        _witness = NewWitness(new NodeLimits { UncertifiedSlotsMax = 4, StreamsPerPublisherMax = 4, StreamsMax = 8, StreamsGuaranteed = 1 });
        _peers[3] = Peer.Holding(Enumerable.Range(0, 32).SelectMany(i => Holes("orders", (ulong)i + 1, count: 1)));
        Change();
        Run(10 * Second);
        if (isRestarted)
        {
            _witness.Restart(hasCheckpoint: true);
        }

        _witness.OnBatch([.. Enumerable.Range(1, 5).Select(i => _cluster.Stream(0, "orders", (ulong)i).Append()), _cluster.Stream(9).Append()]);
        _witness.Flush();

        Assert.Equal(RefusalReason.OverLimit, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
        Assert.Contains(_witness.AckLeaves, leaf => leaf.Statement.Batch.Stream == _cluster.Stream(9).Id);
    }

    [Fact]
    public void E6_open_batches_are_absorbed_however_far_above_the_stored_tip_they_are()
    {
        VerifiedBatch[] all = _cluster.Stream().AppendMany(600);
        _peers[2] = Peer.Holding(all[590..]) with { Tips = [all[9].Reference], Batches = all, HasBodies = false };

        Change();
        Run(15 * Second);

        Assert.True(_witness.Role.HasTakenOver);
        Assert.Equal(20, Inventory().Open.Count);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void R11_a_member_that_only_keeps_a_peers_tip_acks_and_takes_over_once_it_stores_that(bool hasRoom)
    {
        VerifiedBatch commit = _cluster.Stream().Append();
        _peers[2] = new Peer { Tips = [commit.Reference], Batches = [commit] };
        _witness.Role.FetchOnlyIf(_ => hasRoom);
        Change();

        Run(20 * Second);
        Assert.Contains(_witness.AckLeaves, leaf => leaf.Statement.Batch == commit.Reference);
        Assert.Equal(!hasRoom, _witness.Role.HasTakenOver);

        _witness.OnCertificate(_cluster.Certify(commit.Reference, null, 1, 2, 3));
        Run(Second);
        Assert.True(_witness.Role.HasTakenOver);
        Assert.Equal(commit.Sequence, _witness.Tip);
    }

    [Fact]
    public void R11_a_tip_whose_certificate_never_comes_holds_up_only_its_own_inventory()
    {
        VerifiedBatch uncertified = _cluster.Stream().Append();
        _peers[2] = new Peer { Tips = [uncertified.Reference], Batches = [uncertified] };
        _peers[3] = new Peer();
        Change();

        Run(Second);

        Assert.True(_witness.Role.HasTakenOver);
    }

    [Fact]
    public void E6_a_member_that_stays_behind_a_busy_stream_takes_over()
    {
        TestStream stream = _cluster.Stream();
        stream.AppendMany(7);
        Change();

        for (int second = 0; second < 10; second++)
        {
            _peers[2] = new Peer { Tips = [stream.Append().Reference], TakenOver = new Epoch(1) };
            Run(Second);
            _witness.OnCertificate(_cluster.Certify(stream[second].Reference, null, 1, 2, 3), stream[second]);
            _witness.OnBatch(stream[second]);
        }

        Assert.True(_witness.Role.HasTakenOver);
    }

    [Fact]
    public void E6_an_inventory_that_was_absorbed_still_counts_when_a_later_reading_names_more()
    {
        Change();
        Run(Second);
        _peers[1] = new Peer { Open = [_cluster.Stream().Append().Reference], TakenOver = new Epoch(1) };
        Run(7 * Second);

        _peers[2] = new Peer();
        Run(10 * Second);

        Assert.True(_witness.Role.HasTakenOver);
    }

    [Fact]
    public void E7_a_kept_batch_is_acked_in_an_incarnation_that_this_witness_has_retired()
    {
        _witness = NewWitness(new NodeLimits { LiveIncarnationsMax = 2 });
        foreach (ulong incarnation in (ulong[])[2, 3, 4])
        {
            _witness.OnBatch(_cluster.Stream(incarnation: incarnation).Append());
            _witness.Pass(TimeSpan.FromSeconds(31));
        }

        VerifiedBatch open = _cluster.Stream(incarnation: 1).Append();
        _peers[2] = Peer.Holding([open]);
        Change();
        Run(Second);

        Assert.Contains(_witness.AckLeaves, leaf => leaf.Statement.Batch == open.Reference);
    }

    /// <summary>Returns batches that can never be acked, because the first slot of their stream stays empty.</summary>
    private VerifiedBatch[] Holes(string topic, ulong incarnation, int count) => _cluster.Stream(0, topic, incarnation).AppendMany(count + 1)[1..];

    private TestWitness NewWitness(NodeLimits limits)
    {
        TestWitness witness = new(_cluster, limits: limits);
        witness.Pass(TimeSpan.FromSeconds(1));
        return witness;
    }

    private void Change()
    {
        Committee first = _cluster.Committee;
        CommitteeChange change = CommitteeChange.Create(first, first.Members.Select(index => new CommitteeMember(index, first.KeyOf(index), "https://w:1", default)));
        Votes votes = new(change, VoteKind.Confirmation, 1, []);
        votes = votes with { Signatures = [.. first.Members.Select(index => votes.SignedBy(index, _cluster.SignerOf(index)).Signatures[0])] };
        Assert.True(first.TryFollow(votes.Encode(), Ed25519.Instance, out Committee? next, out _));
        _witness.Flush();
        _witness.Forget();
        _witness.Do((role, effects) => role.Changes.OnCommittee(next, effects));
        _witness.Answer([.. Enumerable.Range(1, first.Size.Count - 1)]);
    }

    private VerifiedCertificate CertifyInNewEpoch(BatchRef batch)
    {
        Committee committee = _witness.Role.Committee;
        AckVerifier verifier = new(committee, Ed25519.Instance, rememberedRootsMax: 4);
        AckStatement claim = new(batch, batch.Sequence);
        MerkleTree tree = new([claim.LeafHash(committee.Cluster, committee.Epoch)]);
        CertificateEntry EntryOf(WitnessIndex signer)
        {
            AckRootStatement root = new(committee.Cluster, committee.Epoch, signer, new Run(1), new Mark(0), 1, tree.Root);
            AckBundle bundle = new(root, root.Sign(_cluster.SignerOf(signer)), [new AckLeaf(claim, 0, tree.PathOf(0))]);
            Assert.True(verifier.TryVerify(bundle, out VerifiedAck[]? acks, out _));
            return CertificateEntry.From(acks[0]);
        }

        QuorumCertificate certificate = new(batch, committee.Epoch, [.. committee.Members.Skip(1).Select(EntryOf)]);
        Assert.True(verifier.TryVerify(certificate, out VerifiedCertificate? verified, out _));
        return verified;
    }

    private InventoryPage Inventory() => _witness.Role.Changes.PageFor(new InventoryRequest(new InventoryCursor(new Epoch(1), 0)))!;

    /// <summary>In each tick, the peers that are present answer what the witness asked in the tick before.</summary>
    private void Run(int ticks, Action<FetchOrder>? serve = null)
    {
        for (int tick = 0; tick < ticks; tick++)
        {
            (WitnessIndex? To, CommitteeMessage Message)[] messages = [.. _witness.Out.CommitteeMessages];
            FetchOrder[] fetches = [.. _witness.Out.Fetches];
            _witness.Out.CommitteeMessages.Clear();
            _witness.Out.Fetches.Clear();
            foreach ((WitnessIndex? to, CommitteeMessage message) in messages)
            {
                if (message is InventoryRequest request && _peers.TryGetValue(to!.Value.Value, out Peer? peer))
                {
                    _witness.Do((role, effects) => role.Changes.OnPage(to.Value, peer.PageFor(request.From), effects));
                }
            }

            Array.ForEach(fetches, serve ?? Serve);
            _witness.OnTicks(1);
            _witness.Flush();
        }
    }

    private void Serve(FetchOrder order) => _witness.Do((role, effects) =>
    {
        if (_peers.GetValueOrDefault(order.Peer.Value) is { } peer && Array.Find(peer.Batches, batch => batch.Digest == order.Batch) is { } found)
        {
            if (peer.HasBodies)
            {
                role.Changes.OnBatchToKeep(found, effects);
            }
            else if (order.IsBodyOptional)
            {
                role.Changes.OnOriginalToKeep(order.Peer, found.Statement, effects);
            }
        }

        role.OnFetchEnded(order, effects);
    });

    private sealed record Peer
    {
        public VerifiedBatch[] Batches { get; init; } = [];

        public BatchRef[] Tips { get; init; } = [];

        public BatchRef[] Open { get; init; } = [];

        public StreamHeader[] Retired { get; init; } = [];

        public Epoch TakenOver { get; init; }

        public bool HasBodies { get; init; } = true;

        public int PageSize { get; init; } = InventoryPage.EntriesMax;

        public static Peer Holding(IEnumerable<VerifiedBatch> batches)
        {
            VerifiedBatch[] all = [.. batches];
            return new Peer { Batches = all, Open = [.. all.Select(batch => batch.Reference)] };
        }

        public InventoryPage PageFor(InventoryCursor cursor) => new(
            cursor, cursor.List + PageSize < Open.Length ? cursor with { List = cursor.List + PageSize } : null,
            new Run(1), TakenOver, Tips, [.. Open.Skip(cursor.List).Take(PageSize)], Retired);
    }
}
