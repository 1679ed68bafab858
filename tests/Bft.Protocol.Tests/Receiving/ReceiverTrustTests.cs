using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Tests.Receiving;

public sealed class ReceiverTrustTests : ReceiverFixture
{
    [Fact]
    public void R5_the_server_alone_is_not_enough()
    {
        VerifiedBatch batch = Cluster.Stream().Append();

        Serve(0, batch);
        Serve(0, batch);
        Tip(0, batch);
        Assert.Empty(Effects.Deliveries);

        Tip(3, batch);
        Assert.Equal(Refs(batch), Delivered());
    }

    [Fact]
    public void R5_a_tip_below_the_slot_does_not_count()
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(2);

        Tip(1, batches[0]);
        Tip(2, batches[0]);
        Serve(0, batches);

        Assert.Equal(Refs(batches[0]), Delivered());

        Tip(2, batches[1]);
        Assert.Equal(Refs(batches), Delivered());
    }

    [Fact]
    public void R5_a_tip_above_the_slot_counts()
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(3);

        Tip(1, batches[2]);
        Serve(0, batches[0]);

        Assert.Equal(Refs(batches[0]), Delivered());
    }

    /// <summary>Everybody acked, and nobody is known to hold the certificate: by W11 all may forget it (R5).</summary>
    [Fact]
    public void R5_the_acks_of_all_n_are_not_enough()
    {
        VerifiedBatch batch = Cluster.Stream().Append();
        VerifiedCertificate all = Cluster.Certify(batch.Reference, 0, 0, 1, 2, 3);

        Serve(0, all, batch);
        Role.OnTip(W(0), all, Effects);
        Assert.Empty(Effects.Deliveries);

        Role.OnTip(W(1), all, Effects);
        Assert.Equal(Refs(batch), Delivered());
    }

    [Fact]
    public void R5_a_known_tip_counts_without_its_certificate()
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(2);
        Serve(0, batches);

        Assert.True(Role.IsKnownCovered(batches[0].Reference));
        Role.OnKnownTip(W(1), batches[0].Reference, Effects);
        Assert.Equal(Refs(batches[0]), Delivered());

        Role.OnKnownTip(W(1), batches[1].Reference, Effects);
        Assert.Equal(Refs(batches), Delivered());
    }

    [Fact]
    public void R5_an_unknown_tip_changes_nothing_without_its_certificate()
    {
        TestStream stream = Cluster.Stream();
        VerifiedBatch[] batches = stream.AppendMany(3);
        Serve(0, batches[..2]);

        BatchRef otherDigest = batches[1].Reference with { Digest = batches[2].Digest };
        BatchRef farAbove = batches[2].Reference with { Sequence = new Sequence(Sequence.MaxValue) };
        BatchRef otherStream = batches[1].Reference with { Stream = Cluster.Stream(1).Id };
        foreach (BatchRef tip in new[] { batches[2].Reference, otherDigest, farAbove, otherStream })
        {
            Assert.False(Role.IsKnownCovered(tip));
            Role.OnKnownTip(W(1), tip, Effects);
        }

        Assert.Empty(Effects.Deliveries);
        Assert.Equal(1, Role.StreamCount);
    }

    [Fact]
    public void R5_nor_is_another_digest_known_in_the_slot_delivered_last()
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(2);
        Serve(0, batches);
        Tip(1, batches[1]);
        Assert.Equal(Refs(batches), Delivered());

        Assert.True(Role.IsKnownCovered(batches[1].Reference));
        Assert.False(Role.IsKnownCovered(batches[1].Reference with { Digest = batches[0].Digest }));
    }

    [Fact]
    public void R5_a_batch_that_too_few_hold_is_handed_over_with_back_off()
    {
        VerifiedBatch batch = Cluster.Stream().Append();
        VerifiedCertificate certificate = Serve(2, batch);

        List<int> ticks = [];
        for (int tick = 1; tick <= 40; tick++)
        {
            Effects.Clear();
            Role.OnTick(Effects);
            if (Effects.HandOvers.Count > 0)
            {
                Assert.Equal([new HandOver(W(0), certificate), new HandOver(W(1), certificate), new HandOver(W(3), certificate)], Effects.HandOvers);
                ticks.Add(tick);
            }
        }

        Assert.Equal([5, 15, 35], ticks);

        // The answer to a hand-over is a tip.
        Tip(1, batch);
        Assert.Equal(Refs(batch), Delivered());
        Effects.Clear();
        Tick(1000);
        Assert.Empty(Effects.HandOvers);
    }

    [Fact]
    public void R5_the_back_off_begins_anew_with_the_next_batch()
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(2);
        Serve(0, batches[0]);
        Serve(0, batches[1]);
        Tick(16);
        Tip(1, batches[0]);
        Effects.Clear();

        Tick(Patience.HandOverTicks);

        Assert.All(Effects.HandOvers, handOver => Assert.Equal(batches[1].Reference, handOver.Certificate.Batch));
        Assert.NotEmpty(Effects.HandOvers);
    }

    [Fact]
    public void R4_what_tips_show_and_nobody_serves_is_wanted_with_back_off()
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(2);
        Serve(0, batches[0]);
        Tip(1, batches[1]);
        Tip(2, batches[1]);
        Effects.Clear();

        Tick(Patience.LagTicks - 1);
        Assert.Empty(Effects.Wanted);
        Tick(1);
        Assert.Equal([new Wanted(batches[0].Reference.Stream, new Sequence(1), W(0), WantedReason.Withheld)], Effects.Wanted);

        Tick((2 * Patience.LagTicks) - 1);
        Assert.Single(Effects.Wanted);
        Tick(1);
        Assert.Equal(2, Effects.Wanted.Count);
    }

    [Fact]
    public void R4_a_stream_that_the_server_hides_shows_in_a_tip()
    {
        VerifiedBatch hidden = Cluster.Stream(5).Append();

        Tip(1, hidden);
        Tip(2, hidden);
        Tick(Patience.LagTicks);

        Assert.Equal([new Wanted(hidden.Reference.Stream, Sequence.Zero, NotFrom: null, WantedReason.Withheld)], Effects.Wanted);
    }

    /// <summary>Who serves would be left for it again and again, and nobody could do better.</summary>
    [Fact]
    public void R4_a_certificate_of_another_topic_makes_nobody_lag()
    {
        VerifiedBatch foreign = Cluster.Stream(topic: "another").Append();

        Tip(1, foreign);
        Tick(3 * Patience.CatchUpTicks);

        Assert.Empty(Effects.Wanted);
        Assert.Empty(Effects.Behind);
        Assert.False(Role.Follows(foreign.Reference.Stream));
        Assert.NotEmpty(Effects.HandOvers); // it may be of this one, and known to that witness alone
    }

    [Fact]
    public void R4_a_hidden_stream_shows_in_a_link_too()
    {
        TestStream hidden = Cluster.Stream(incarnation: 1);
        VerifiedBatch target = hidden.Append();
        TestStream linked = Cluster.Stream(incarnation: 2);
        linked.Link = Ancestor.Link(hidden.Header.Incarnation, Sequence.Zero, target.Digest);

        Serve(0, linked.Append());
        Tick(Patience.LagTicks);

        Assert.Equal([new Wanted(hidden.Id, Sequence.Zero, NotFrom: null, WantedReason.Withheld)], Effects.Wanted);
    }

    [Fact]
    public void R5_a_tip_that_nobody_serves_is_handed_over()
    {
        VerifiedCertificate tip = Cluster.Certify(Cluster.Stream().Append().Reference);

        Role.OnTip(W(1), tip, Effects);
        Tick(Patience.LagTicks);

        Assert.Equal([new HandOver(W(0), tip), new HandOver(W(2), tip), new HandOver(W(3), tip)], Effects.HandOvers);
    }

    [Fact]
    public void R4_a_witness_that_serves_does_not_lag_and_one_that_repeats_itself_does()
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(3);
        VerifiedCertificate certificate = Cluster.Certify(batches[2].Reference, from: 0);
        Role.OnTip(W(1), certificate, Effects);
        Tick(Patience.LagTicks - 1);
        ServeStatements(W(0), certificate, Statements(batches));
        Tick(Patience.LagTicks - 1);
        Body(0, batches[1]);
        Tick(Patience.LagTicks - 1);
        ServeStatements(W(0), certificate, Statements(batches));
        Assert.Empty(Effects.Wanted);

        Tick(1);
        Assert.Single(Effects.Wanted);
    }

    [Fact]
    public void R4_who_begins_to_serve_gets_the_full_time()
    {
        VerifiedBatch hidden = Cluster.Stream().Append();
        Tip(1, hidden);
        Tip(2, hidden);
        Tick(Patience.LagTicks - 1);
        Role.OnServing();
        Tick(Patience.LagTicks - 1);
        Assert.Empty(Effects.Wanted);

        Tick(1);
        Assert.Single(Effects.Wanted);
    }

    [Fact]
    public void R4_a_lower_tip_of_another_witness_hides_nothing()
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(2);
        Serve(0, batches[0]);
        Tip(1, batches[1]);
        Tip(3, batches[1]);
        Tip(2, batches[0]);

        Tick(Patience.LagTicks);

        Assert.Equal(new Sequence(1), Assert.Single(Effects.Wanted).First);
        Assert.All(Effects.HandOvers, handOver => Assert.Equal(batches[1].Reference, handOver.Certificate.Batch));
        Assert.NotEmpty(Effects.HandOvers);
    }

    [Fact]
    public void R4_who_trickles_makes_room_for_another_and_who_caught_up_gets_another_turn()
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(4);
        Role = NewRole(new Cursor(new Topic("orders")), Patience with { CatchUpTicks = 35 });
        Tip(1, batches[0]);
        Tick(15);
        Serve(0, batches[0]);
        Tip(1, batches[3]);
        Tick(15);
        Serve(0, batches[1]); // more than was proven when the turn began: the next one begins, up to slot 3
        Tick(15);
        Serve(0, batches[2]);
        Tick(15);
        ServeStatements(W(0), Cluster.Certify(batches[3].Reference), Statements(batches[3]));

        Tick(4);
        Assert.Empty(Effects.Wanted);
        Tick(1);
        Assert.Equal([new Wanted(batches[0].Reference.Stream, new Sequence(3), W(0), WantedReason.Withheld)], Effects.Wanted);
    }

    [Fact]
    public void R4_a_gap_is_wanted_once_until_something_comes_or_another_serves()
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(4);
        Tip(1, batches[3]);
        Serve(0, batches[0]);
        Serve(0, batches[2]);
        Serve(0, batches[3]);
        Assert.Single(Effects.Wanted);

        Serve(0, batches[1]);
        Serve(0, batches[3]);
        Assert.Equal(2, Effects.Wanted.Count);

        Role.OnServing();
        Serve(2, batches[3]);
        Assert.Equal(3, Effects.Wanted.Count);
    }

    [Fact]
    public void R7_after_a_lost_server_the_path_goes_on_without_loss_or_repeat()
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(4);
        Tip(3, batches[3]);
        VerifiedCertificate certificate = Cluster.Certify(batches[2].Reference, from: 0);
        ServeStatements(W(0), certificate, Statements(batches[..3]));
        Body(0, batches[0]);
        Body(0, batches[2]);
        Effects.Ignored.Clear();

        Role.OnDisconnected(W(1), Effects);
        Assert.Empty(Effects.Wanted);
        Role.OnDisconnected(W(0), Effects);
        Assert.Equal([new Wanted(batches[0].Reference.Stream, new Sequence(1), W(0), WantedReason.Lost)], Effects.Wanted);
        Assert.Equal(new Sequence(1), Role.ToSubscription().PositionOf(batches[0].Reference.Stream).Next);

        Serve(1, batches[1..]);
        Assert.Equal(Refs(batches), Delivered());
    }

    [Fact]
    public void R7_what_is_wanted_once_the_server_is_lost_is_wanted_of_anybody()
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(2);
        Serve(0, batches[0]);
        Tip(1, batches[1]);
        Tip(2, batches[1]);
        Role.OnDisconnected(W(0), Effects);
        Effects.Clear();

        Tick(Patience.LagTicks);

        Assert.Null(Assert.Single(Effects.Wanted).NotFrom);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void R1_a_covered_batch_whose_previous_was_not_delivered_stops_the_receiver_with_evidence(int tip)
    {
        TestStream stream = Cluster.Stream();
        VerifiedBatch[] batches = stream.AppendMany(2);
        Serve(0, batches[0]);
        Tip(1, batches[tip]);
        VerifiedBatch otherFirst = stream.Batch(0, Ancestor.None, "the other first");
        VerifiedBatch otherSecond = stream.Batch(1, Ancestor.Previous(otherFirst.Digest), "the other second");

        Serve(0, Cluster.Certify(otherSecond.Reference, 0), otherSecond);

        Assert.Equal(new Slot(stream.Id, Sequence.Zero), Effects.Fork?.Slot);
        AssertNames(Effects.Fork!, 0, 1, 2);
        Effects.Clear();
        Serve(0, batches[1]);
        Tip(1, batches[1]);
        Role.OnKnownTip(W(1), batches[0].Reference, Effects);
        Role.OnAcceptedFloor(stream.Id, new Sequence(9), Effects);
        Role.OnFloor(W(1), new Slot(stream.Id, new Sequence(2)), Cluster.Certify(batches[1].Reference), Effects);
        Role.OnHandOverFetch(W(1), stream.Id, Sequence.Zero, new Sequence(1), Effects);
        Role.OnDisconnected(W(0), Effects);
        Tick(1000);
        Assert.Empty(Effects.Deliveries);
        Assert.Empty(Effects.Wanted);
        Assert.Equal(Enumerable.Repeat(ReceiverIgnored.Stopped, 7), Effects.Ignored);
    }

    [Fact]
    public void R1_no_witness_is_named_for_a_slot_that_its_acks_do_not_reach()
    {
        TestStream stream = Cluster.Stream();
        VerifiedBatch first = stream.Append();
        Serve(0, first);
        Tip(1, first);
        VerifiedBatch otherFirst = stream.Batch(0, Ancestor.None, "the other first");
        VerifiedBatch otherSecond = stream.Batch(1, Ancestor.Previous(otherFirst.Digest), "the other second");

        Serve(0, Cluster.Certify(otherSecond.Reference, 1), otherSecond);

        Assert.NotNull(Effects.Fork?.First);
        AssertNames(Effects.Fork);
    }

    [Fact]
    public void R4_what_is_wanted_after_another_began_to_serve_is_wanted_of_that_one()
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(2);
        ServeStatements(W(0), Cluster.Certify(batches[1].Reference, 0), Statements(batches));
        Tip(1, batches[1]);
        Role.OnServing();
        Effects.Clear();

        Tick(1000);

        // Not of the one that served before: the host would take it for settled, and stay with a new one that withholds.
        Assert.NotEmpty(Effects.Wanted);
        Assert.All(Effects.Wanted, wanted => Assert.Null(wanted.NotFrom));
    }

    [Fact]
    public void C2_a_fork_against_what_was_delivered_before_this_run_stops_too_and_the_witnesses_are_shown_the_other_side()
    {
        TestStream stream = Cluster.Stream();
        VerifiedBatch delivered = stream.Append();
        Cursor cursor = new(new Topic("orders"));
        cursor.Advance(delivered.Reference);
        Role = NewRole(cursor);
        VerifiedBatch other = stream.Batch(0, Ancestor.None, "other");
        VerifiedBatch next = stream.Batch(1, Ancestor.Previous(other.Digest), "next");

        Serve(0, next);

        Assert.NotNull(Effects.Fork);
        Assert.Null(Effects.Fork.First);
        Assert.Empty(Effects.Fork.ToEvidence(Cluster.Committee));
        Assert.Equal([0, 1, 2, 3], Effects.HandOvers.Select(handOver => handOver.To.Value));
        Assert.All(Effects.HandOvers, handOver => Assert.Equal(next.Reference, handOver.Certificate.Batch));
    }

    [Fact]
    public void R1_a_fork_inside_what_is_buffered_names_the_witnesses_in_both_certificates()
    {
        TestStream stream = Cluster.Stream();
        VerifiedBatch[] batches = stream.AppendMany(3);
        VerifiedBatch other = stream.Batch(1, Ancestor.Previous(batches[0].Digest), "other");
        Serve(0, Cluster.Certify(batches[2].Reference, 0, 0, 1, 2), batches);

        ServeStatements(W(1), Cluster.Certify(other.Reference, 0, 1, 2, 3), Statements(batches[0], other));

        Assert.Equal(new Slot(stream.Id, new Sequence(1)), Effects.Fork?.Slot);
        AssertNames(Effects.Fork!, 1, 2);
    }

    [Fact]
    public void R4_two_tips_that_conflict_stop_the_receiver()
    {
        TestStream stream = Cluster.Stream();
        VerifiedBatch one = stream.Batch(0, Ancestor.None, "one");
        VerifiedBatch two = stream.Batch(0, Ancestor.None, "two");

        Role.OnTip(W(0), Cluster.Certify(one.Reference, 0, 0, 1, 2), Effects);
        Role.OnTip(W(3), Cluster.Certify(two.Reference, 0, 1, 2, 3), Effects);

        AssertNames(Effects.Fork!, 1, 2);
    }

    [Fact]
    public void R4_a_range_that_conflicts_with_a_tip_stops_the_receiver()
    {
        TestStream stream = Cluster.Stream();
        VerifiedBatch[] batches = stream.AppendMany(2);
        VerifiedBatch other = stream.Batch(1, Ancestor.Previous(batches[0].Digest), "other");
        Tip(0, other);

        Serve(1, batches);

        AssertNames(Effects.Fork!, 0, 1, 2);
        Assert.Empty(Effects.Deliveries);
    }

    [Fact]
    public void R1_a_fork_in_a_range_that_reaches_beyond_what_is_known_stops_the_receiver()
    {
        TestStream stream = Cluster.Stream();
        VerifiedBatch[] batches = stream.AppendMany(4);
        VerifiedBatch other = stream.Batch(1, Ancestor.Previous(batches[0].Digest), "other");
        VerifiedBatch above = stream.Batch(2, Ancestor.Previous(other.Digest), "above");
        Tip(3, batches[3]);
        Serve(0, batches[..2]);

        ServeStatements(W(1), Cluster.Certify(above.Reference, 1), Statements(other, above));

        Assert.Equal(new Slot(stream.Id, new Sequence(1)), Effects.Fork?.Slot);
        AssertNames(Effects.Fork!, 0, 1, 2);
    }

    /// <summary>A Byzantine publisher and f witnesses can certify a slot above one that never is. All receivers would leave one server after the other for it.</summary>
    [Fact]
    public void R4_a_slot_that_one_witness_alone_has_reached_makes_nobody_lag()
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(4);
        Serve(0, batches[0]);
        Tip(1, batches[0]);
        Tip(2, batches[3]);

        Tick(3 * Patience.CatchUpTicks);

        Assert.Empty(Effects.Wanted);
        Assert.Empty(Effects.Behind);
    }

    /// <summary>Those that are watched beside a liar may have yet to catch up, while the one that is not watched has it.</summary>
    [Fact]
    public void R4_when_one_witness_alone_shows_a_stream_for_long_another_is_watched_too_but_not_for_ever()
    {
        VerifiedBatch alone = Cluster.Stream().Append();
        Role.OnTold(W(1), alone.Reference);
        Role.OnTold(W(2), Cluster.Stream(publisher: 1).Append().Reference);
        Tip(1, alone);

        Tick(3 * Patience.CatchUpTicks);
        Assert.Equal([W(2)], Effects.Behind);

        for (int i = 0; i < 12; i++)
        {
            Effects.Clear();
            Tick(Patience.CatchUpTicks);
        }

        Assert.Empty(Effects.Behind);
        Assert.Empty(Effects.Wanted);
    }

    private void AssertNames(Fork fork, params int[] witnesses)
    {
        EvidenceVerifier verifier = new(Cluster.Committee, Ed25519.Instance);
        List<int> named = [];
        foreach (Evidence evidence in fork.ToEvidence(Cluster.Committee))
        {
            Assert.True(verifier.TryVerify(evidence.Encode(), out VerifiedEvidence? verified, out RejectReason reason), reason.ToString());
            Assert.Equal(fork.Slot, verified.Slot);
            named.Add(verified.Witness!.Value.Value);
        }

        Assert.Equal(witnesses, named);
    }
}
