using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Tests.Witnessing;

/// <summary>S3: a witness that lags behind floors. n = 4, f = 1: three lack the slot, two of them by floor; the witness itself is one of the three.</summary>
public sealed class SkippingTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly TestStream _stream;
    private readonly TestWitness _witness;

    public SkippingTests()
    {
        _stream = _cluster.Stream();
        _stream.AppendMany(10);
        _witness = new TestWitness(_cluster);
        _witness.OnBatch(_stream[0]);
        _witness.OnCertificate(_cluster.Certify(_stream[0].Reference));
        _witness.OnCertificate(_cluster.Certify(_stream[9].Reference));
        _witness.Flush();
        _witness.Forget();
    }

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void S3_below_an_accepted_floor_bodies_are_skipped_and_statements_and_certificates_stored()
    {
        Name(1, 5);
        Show(4, 0);
        Assert.Empty(_witness.Journal.OfType<SkippedRecord>());
        Assert.Null(_witness.Tip);

        Name(2, 6);
        _witness.Flush();

        Assert.Equal([1UL, 2, 3, 4], _witness.Journal.OfType<SkippedRecord>().Select(record => record.Statement.Sequence.Value));
        Assert.Equal(new Sequence(5), Assert.Single(_witness.Journal.OfType<FloorRecord>()).Floor);
        Assert.Equal(new Sequence(4), _witness.Tip);

        Show(9, 5);
        _witness.Flush();
        Assert.Equal(new Sequence(4), _witness.Tip);
        _witness.OnBatch(_stream.Batches.Skip(5).ToArray());
        _witness.Flush();
        Assert.Equal(new Sequence(9), _witness.Tip);
        Assert.Empty(_witness.AckLeaves);
    }

    [Fact]
    public void S3_the_body_at_the_floor_is_not_skipped()
    {
        Name(1, 5);
        Name(2, 5);
        Show(9, 0);
        _witness.Flush();

        Assert.Equal([1UL, 2, 3, 4], _witness.Journal.OfType<SkippedRecord>().Select(record => record.Statement.Sequence.Value));
    }

    [Fact]
    public void S3_a_body_that_is_here_is_not_skipped()
    {
        Show(4, 0);
        _witness.OnBatch(_stream[3]);
        Name(1, 5);
        Name(2, 5);

        Assert.Equal([1UL, 2, 4], _witness.Journal.OfType<SkippedRecord>().Select(record => record.Statement.Sequence.Value));
    }

    [Fact]
    public void S3_a_floor_that_has_risen_is_recorded_again()
    {
        Show(9, 0);
        Name(1, 5);
        Name(2, 5);
        Name(1, 8);
        Name(2, 8);

        Assert.Equal([5UL, 8], _witness.Journal.OfType<FloorRecord>().Select(record => record.Floor.Value));
    }

    [Fact]
    public void S3_what_is_below_the_floor_is_asked_for_without_bodies()
    {
        Assert.False(NextFetch().IsWithoutBodies);
        Name(1, 5);
        Name(2, 5);
        FetchOrder order = NextFetch();
        Assert.Equal((new Sequence(1), new Sequence(5)), (order.From, order.BodiesFrom));
        Assert.True(order.IsWithoutBodies);

        Show(4, 0);
        _witness.Flush();
        Assert.False(NextFetch().IsWithoutBodies);
    }

    [Fact]
    public void S3_one_floor_is_not_enough_and_lacking_peers_count()
    {
        Name(1, 5);
        Show(4, 0);
        Lacks(2);
        Assert.Empty(_witness.Journal.OfType<FloorRecord>());

        // Two of the peers have it by floor, and the third by its tip: the witness need not even be counted.
        Name(3, 7);
        Assert.Equal(new Sequence(5), Assert.Single(_witness.Journal.OfType<FloorRecord>()).Floor);
    }

    [Fact]
    public void S3_where_statements_have_gone_too_the_chain_goes_on_from_a_certificate_right_below()
    {
        Name(1, 7);
        Name(2, 7);
        NameStatements(1, 4);
        Assert.Equal(new Sequence(1), NextFetch().From);
        NameStatements(3, 5);

        // The lowest one that is left; it has its certificate.
        Assert.Equal(new Sequence(4), NextFetch().From);
        Show(6, 4);
        _witness.Flush();

        JumpRecord jump = Assert.Single(_witness.Journal.OfType<JumpRecord>());
        Assert.Equal(_stream[3].Reference, jump.Certificate.Batch);
        Show(6, 4);
        _witness.Flush();
        Assert.Equal(new Sequence(6), _witness.Tip);
        Assert.Equal([4UL, 5, 6], _witness.Journal.OfType<SkippedRecord>().Select(record => record.Statement.Sequence.Value));
        Assert.Equal(new Sequence(7), NextFetch().From);

        _witness.Restart();
        _witness.Flush();
        _witness.Forget();
        _witness.OnCertificate(_cluster.Certify(_stream[7].Reference), _stream[7]);
        _witness.OnBatch(_stream[7]);
        _witness.Flush();
        Assert.Equal(new Sequence(7), _witness.Tip);

        // Nothing below is ever acked afresh.
        _witness.OnBatch(_stream[2], _stream[5]);
        _witness.Flush();
        Assert.Empty(_witness.AckLeaves);
    }

    [Fact]
    public void S3_what_a_jump_gave_up_counts_as_stored_after_a_restart_too()
    {
        Name(1, 7);
        Name(2, 7);
        NameStatements(1, 4);
        NameStatements(3, 5);
        _witness.Flush();
        Assert.Single(_witness.Journal.OfType<JumpRecord>());

        _witness.Restart();
        _witness.OnBatch(_stream[3]);

        Assert.Single(_witness.Out.Offers);
    }

    [Fact]
    public void C3_what_was_held_below_such_a_certificate_takes_no_more_room()
    {
        _witness.OnBatch(_stream[3]);
        Assert.Equal(_stream[3].Body.Length, _witness.Role.HeldBodyBytes);

        Name(1, 7);
        Name(2, 7);
        NameStatements(1, 5);
        NameStatements(3, 5);
        _witness.Flush();

        Assert.Single(_witness.Journal.OfType<JumpRecord>());
        Assert.Equal(0, _witness.Role.HeldBodyBytes);
    }

    [Fact]
    public void S3_a_jump_waits_for_a_statement_that_says_whose_stream_it_is()
    {
        TestWitness witness = new(_cluster);
        witness.OnCertificate(_cluster.Certify(_stream[9].Reference));
        NameStatements(1, 4, witness);
        NameStatements(3, 4, witness);
        witness.OnTicks(120);
        Assert.Empty(witness.Journal.OfType<JumpRecord>());
        Assert.Equal(new Sequence(4), witness.Out.Fetches[^1].From);

        witness.OnCertificate(_cluster.Certify(_stream[9].Reference), _stream[9]);

        Assert.Equal(_stream[3].Reference, Assert.Single(witness.Journal.OfType<JumpRecord>()).Certificate.Batch);
    }

    [Fact]
    public void S3_a_higher_certificate_shown_later_does_not_replace_the_one_right_below_the_floor()
    {
        NameStatements(1, 4);
        _witness.Do((role, effects) => role.Floors.OnFloor(
            new WitnessIndex(1), new Slot(_stream.Id, new Sequence(4)), _cluster.Certify(_stream[9].Reference), isOfStatements: true, effects));
        NameStatements(3, 5);

        Assert.Equal(_stream[3].Reference, Assert.Single(_witness.Journal.OfType<JumpRecord>()).Certificate.Batch);
    }

    [Fact]
    public void S3_what_came_before_a_jump_was_performed_is_not_given_up()
    {
        TestWitness witness = new(_cluster);
        for (int slot = 0; slot < 6; slot++)
        {
            witness.OnCertificate(_cluster.Certify(_stream[slot].Reference));
        }

        // No statement has said whose stream it is: the certificate has to wait.
        NameStatements(1, 4, witness);
        NameStatements(3, 4, witness);
        witness.OnBatch([.. _stream.Batches.Take(6)]);
        witness.OnCertificate(_cluster.Certify(_stream[6].Reference), _stream[6]);
        witness.Flush();

        Assert.Empty(witness.Journal.OfType<JumpRecord>());
        Assert.Equal(new Sequence(5), witness.Tip);
    }

    [Fact]
    public void S3_fresh_acks_go_on_above_what_was_skipped()
    {
        Name(1, 10);
        Name(2, 10);
        Show(9, 0);
        _witness.Flush();
        Assert.Equal(new Sequence(9), _witness.Tip);

        _witness.OnBatch(_stream.Append());
        _witness.Flush();
        AckStatement ack = Assert.Single(_witness.AckLeaves).Statement;
        Assert.Equal((_stream[10].Reference, new Sequence(10)), (ack.Batch, ack.Base));
    }

    [Fact]
    public void S3_a_floor_without_its_proof_counts_for_nothing()
    {
        Name(1, 5);
        _witness.Do((role, effects) => role.Floors.OnFloor(
            new WitnessIndex(2), new Slot(_stream.Id, new Sequence(8)), _cluster.Certify(_stream[5].Reference), isOfStatements: false, effects));
        Show(4, 0);
        Assert.Empty(_witness.Journal.OfType<FloorRecord>());
    }

    /// <summary>Not the first time: retention may have moved its floor meanwhile, and the only other one may be a liar's, above all that is kept.</summary>
    [Fact]
    public void S3_a_peer_that_three_times_does_not_serve_the_slot_that_it_named_is_believed_no_more()
    {
        Show(4, 0);
        Name(1, 5);
        for (int floor = 1; floor < 5; floor++)
        {
            Name(3, floor);
        }

        Assert.Equal([2UL, 3, 5], _witness.Journal.OfType<FloorRecord>().Select(record => record.Floor.Value));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void S3_a_peer_that_stores_nothing_so_high_is_one_of_the_n_minus_f(bool isOfStatements)
    {
        using TestCluster cluster = new(witnesses: 7); // f = 2: five lack the slot, three of them by floor
        TestStream stream = cluster.Stream();
        stream.AppendMany(10);
        TestWitness witness = new(cluster);
        witness.OnCertificate(cluster.Certify(stream[9].Reference), stream[9]);
        Name(1, 2, 3);
        Assert.Equal(Sequence.Zero, NextFrom());

        witness.Do((role, _) => role.Floors.OnLacking(new WitnessIndex(4), new Slot(stream.Id, Sequence.Zero)));
        Name(3);
        Assert.Equal(new Sequence(5), NextFrom());

        void Name(params int[] peers) => Assert.All(peers, peer => witness.Do((role, effects) => role.Floors.OnFloor(
            new WitnessIndex(peer), new Slot(stream.Id, new Sequence(5)), cluster.Certify(stream[4].Reference), isOfStatements, effects)));

        Sequence NextFrom()
        {
            witness.OnTicks(120);
            return isOfStatements ? witness.Out.Fetches[^1].From : witness.Out.Fetches[^1].BodiesFrom;
        }
    }

    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(7)]
    public void S3_after_an_outage_all_peers_are_asked_for_their_floors(int n)
    {
        // Two searches are under way, for what is certified and for its lowest batch alone. Where they share a turn each asks every other peer, which may be one too few.
        using TestCluster cluster = new(n);
        TestStream stream = cluster.Stream();
        stream.AppendMany(5);
        TestWitness witness = new(cluster);
        VerifiedCertificate certificate = cluster.Certify(stream[4].Reference, 0);
        witness.OnCertificate(certificate, [.. stream.Batches]);
        witness.Flush();
        for (int tick = 0; tick < 60_000 && witness.Tip is null; tick++)
        {
            witness.OnTicks(1);
            FetchOrder[] orders = [.. witness.Out.Fetches];
            witness.Out.Fetches.Clear();
            foreach (FetchOrder order in orders)
            {
                if (tick > 6000 && order.Batch is null)
                {
                    witness.Do((role, effects) => role.Floors.OnFloor(order.Peer, new Slot(stream.Id, new Sequence(5)), certificate, false, effects));
                    witness.Flush();
                }

                witness.Do((role, effects) => role.OnFetchEnded(order, effects));
            }
        }

        Assert.Equal(new Sequence(4), witness.Tip);
    }

    [Fact]
    public void S3_one_liar_that_names_the_next_slot_stops_no_jump()
    {
        using TestCluster cluster = new();
        TestStream stream = cluster.Stream();
        stream.AppendMany(10);
        TestWitness witness = new(cluster);
        witness.OnBatch(stream[0]);
        witness.OnCertificate(cluster.Certify(stream[0].Reference));
        witness.OnCertificate(cluster.Certify(stream[9].Reference));
        witness.Flush();

        // Its certificate is above the slot, so it is a proof, and nothing to go on from.
        OnFloor(peer: 3, floor: 2, certified: 9);
        OnFloor(peer: 2, floor: 6, certified: 5);
        OnFloor(peer: 1, floor: 5, certified: 4);
        witness.Flush();

        Assert.Equal(new Sequence(5), witness.Tip);

        void OnFloor(int peer, ulong floor, int certified) =>
            witness.Do((role, effects) => role.Floors.OnFloor(new WitnessIndex(peer), new Slot(stream.Id, new Sequence(floor)), cluster.Certify(stream[certified].Reference), isOfStatements: true, effects));
    }

    [Fact]
    public void S3_a_floor_named_in_one_catch_up_does_not_count_in_the_next()
    {
        _stream.AppendMany(12);
        Name(1, 20);
        Show(9, 0);
        _witness.OnBatch([.. _stream.Batches.Take(10)]);
        _witness.Flush();
        Assert.Equal(new Sequence(9), _witness.Tip);
        _witness.OnTicks(1);

        _witness.OnCertificate(_cluster.Certify(_stream[21].Reference));
        Name(2, 20);
        Assert.False(NextFetch().IsWithoutBodies);
        Name(1, 20);
        Assert.True(NextFetch().IsWithoutBodies);
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public void B4_one_floor_skips_only_what_a_policy_may_delete_and_deletes_nothing(bool storesFirst, bool mayDelete)
    {
        TestWitness witness = storesFirst ? _witness : new TestWitness(_cluster);

        RestoreWithOneFloor(witness, mayDelete, answering: 3, ticks: 300);

        Assert.Equal(!mayDelete ? 0 : storesFirst ? 4 : 5, witness.Journal.OfType<SkippedRecord>().Count());
        Assert.Empty(witness.Journal.OfType<FloorRecord>());
    }

    [Theory]
    [InlineData(950, 0)]
    [InlineData(1300, 4)]
    public void B4_one_floor_counts_only_when_the_last_member_has_had_its_time_to_answer(int ticks, int skipped)
    {
        RestoreWithOneFloor(_witness, mayDelete: true, answering: 2, ticks);

        Assert.Equal(skipped, _witness.Journal.OfType<SkippedRecord>().Count());
    }

    /// <summary>Witness 1 has the newest snapshot, and has deleted the first five bodies.</summary>
    private void RestoreWithOneFloor(TestWitness witness, bool mayDelete, int answering, int ticks)
    {
        witness.Role.Floors.MayDelete = _ => mayDelete;
        witness.Do((role, effects) => role.Changes.OnCommittee(_cluster.Restored(), effects));
        witness.OnCertificate(_cluster.Certify(_stream[9].Reference));
        VerifiedCertificate proof = _cluster.Certify(_stream[4].Reference, 0);

        // The peer with the floor shows its statements, and so the topic, only when it is asked without bodies.
        for (int tick = 0; tick < ticks; tick++)
        {
            foreach ((WitnessIndex? to, CommitteeMessage message) in witness.Out.CommitteeMessages.ToArray())
            {
                if (message is InventoryRequest request && to is { } peer && peer.Value <= answering)
                {
                    InventoryPage page = new(request.From, null, new Run(1), default, peer.Value == 1 ? [_stream[9].Reference] : [], [], []);
                    witness.Do((role, effects) => role.Changes.OnPage(peer, page, effects));
                }
            }

            witness.Out.CommitteeMessages.Clear();
            FetchOrder[] orders = [.. witness.Out.Fetches];
            witness.Out.Fetches.Clear();
            foreach (FetchOrder order in orders)
            {
                witness.Do((role, effects) =>
                {
                    if (order.Peer.Value != 1 || order.From.Value >= 5)
                    {
                        role.Floors.OnLacking(order.Peer, new Slot(_stream.Id, order.From));
                    }
                    else if (order.IsWithoutBodies)
                    {
                        role.OnCertificate(proof, [.. _stream.Batches.Take(5).Select(batch => batch.Statement)], effects);
                    }
                    else
                    {
                        role.Floors.OnFloor(order.Peer, new Slot(_stream.Id, new Sequence(5)), proof, isOfStatements: false, effects);
                    }

                    role.OnFetchEnded(order, effects);
                });
            }

            witness.OnTicks(1);
            witness.Flush();
        }
    }

    private void Name(int peer, int floor) => _witness.Do((role, effects) => role.Floors.OnFloor(
        new WitnessIndex(peer), new Slot(_stream.Id, new Sequence((ulong)floor)), _cluster.Certify(_stream[floor - 1].Reference), isOfStatements: false, effects));

    private void NameStatements(int peer, int floor, TestWitness? witness = null) => (witness ?? _witness).Do((role, effects) => role.Floors.OnFloor(
        new WitnessIndex(peer), new Slot(_stream.Id, new Sequence((ulong)floor)), _cluster.Certify(_stream[floor - 1].Reference), isOfStatements: true, effects));

    private void Lacks(int peer) => _witness.Do((role, _) => role.Floors.OnLacking(new WitnessIndex(peer), new Slot(_stream.Id, new Sequence(1))));

    /// <summary>A certificate with the statements down to a slot, no bodies.</summary>
    private void Show(int top, int from) =>
        _witness.OnCertificate(_cluster.Certify(_stream[top].Reference, (ulong)from), [.. _stream.Batches.Skip(from).Take(top - from + 1)]);

    private FetchOrder NextFetch()
    {
        _witness.Out.Fetches.Clear();
        _witness.OnTicks(120);
        return _witness.Out.Fetches[^1];
    }
}
