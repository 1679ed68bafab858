using Bft.Protocol.Certifying;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Tests.Receiving;

/// <summary>R4: what witnesses have cut, and what they tell of all their streams; R5: what a witness asks for that was handed over to it.</summary>
public sealed class ReceiverFloorTests : ReceiverFixture
{
    private readonly VerifiedBatch[] _batches;
    private readonly StreamId _stream;

    public ReceiverFloorTests()
    {
        _batches = Cluster.Stream().AppendMany(4);
        _stream = _batches[0].Reference.Stream;
    }

    [Fact]
    public void R4_what_n_f_witnesses_have_cut_is_skipped_and_the_stream_goes_on_from_the_lowest_floor()
    {
        Floor(0, 2);
        Assert.Equal([new Wanted(_stream, Sequence.Zero, W(0), WantedReason.Cut)], Effects.Wanted);
        Floor(1, 3);
        Assert.Empty(Effects.Skipped);

        Floor(2, 3);
        Assert.Equal([new Skipped(_stream, Sequence.Zero, new Sequence(2))], Effects.Skipped);

        Serve(0, _batches[2..]);
        Assert.Equal(Refs(_batches[2..]), Delivered());
    }

    [Theory]
    [InlineData(2UL, false)]
    [InlineData(3UL, true)]
    public void R4_the_serving_witness_is_left_if_its_floor_is_above_the_accepted_one(ulong floor, bool isLeft)
    {
        Floor(0, 2);
        Floor(1, 3);

        Floor(2, floor);

        Assert.Equal([new Skipped(_stream, Sequence.Zero, new Sequence(2))], Effects.Skipped);
        Assert.Equal(isLeft, Effects.Wanted.Contains(new Wanted(_stream, new Sequence(2), W(2), WantedReason.Cut)));
    }

    [Fact]
    public void R4_a_floor_at_the_next_slot_has_cut_nothing_that_is_missing()
    {
        Floor(0, 0);
        Role.OnAcceptedFloor(_stream, Sequence.Zero, Effects);

        Assert.Empty(Effects.Wanted);
        Assert.Empty(Effects.Skipped);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void R4_a_tip_below_the_slot_counts_whether_it_comes_before_the_first_floor_or_after_it(bool isBefore)
    {
        Serve(0, _batches[0]);
        Role.OnTold(W(2), _batches[0].Reference);
        Tip(isBefore ? 2 : 1, _batches[0]);
        Floor(0, 3);
        Tip(2, _batches[0]);

        Floor(1, 3);

        Assert.Equal([new Skipped(_stream, new Sequence(1), new Sequence(3))], Effects.Skipped);
    }

    /// <summary>It stored more since, and nobody heard.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void R4_the_last_tip_of_a_witness_that_is_watched_no_more_says_nothing_about_what_it_lacks(bool isBefore)
    {
        Serve(0, _batches[0]);
        Role.OnTold(W(2), _batches[0].Reference);
        Tip(2, _batches[0]);
        if (isBefore)
        {
            Role.OnUnwatched(W(2));
        }

        Floor(0, 3);
        Role.OnUnwatched(W(2));
        Floor(1, 3);

        Assert.Empty(Effects.Skipped);
    }

    [Fact]
    public void R4_nor_does_the_last_tip_of_a_witness_whose_call_is_over()
    {
        Serve(0, _batches[0]);
        Floor(0, 3);
        Tip(2, _batches[0]);
        Role.OnDisconnected(W(2), Effects);

        Floor(1, 3);

        Assert.Empty(Effects.Skipped);
    }

    [Fact]
    public void R4_what_waits_below_an_accepted_floor_takes_no_more_room()
    {
        Serve(0, _batches[..2]);
        Assert.NotEqual(0, Role.BufferedBytes);

        Role.OnAcceptedFloor(_stream, new Sequence(2), Effects);

        Assert.Equal(0, Role.BufferedBytes);
    }

    [Fact]
    public void R4_above_an_accepted_floor_the_stream_follows_no_batch_that_was_delivered()
    {
        Serve(0, _batches[0]);
        Tip(1, _batches[0]);
        Role.OnAcceptedFloor(_stream, new Sequence(2), Effects);

        Serve(0, _batches[2..]);
        Tip(1, _batches[3]);

        Assert.Null(Effects.Fork);
        Assert.Equal(Refs(_batches[0], _batches[2], _batches[3]), Delivered());
    }

    [Fact]
    public void R4_a_floor_needs_a_certificate_of_its_stream_at_or_above_the_slot_before()
    {
        VerifiedBatch foreign = Cluster.Stream(publisher: 1).Append();

        Floor(0, 4);
        Assert.Empty(Effects.Misbehaved);
        Floor(1, 5);
        Role.OnFloor(W(2), new Slot(_stream, Sequence.Zero), Cluster.Certify(foreign.Reference), Effects);

        Assert.Equal([new Misbehaved(W(1), RejectReason.OtherSlot), new Misbehaved(W(2), RejectReason.OtherSlot)], Effects.Misbehaved);
        Assert.Equal(1, Role.StreamCount);
    }

    [Fact]
    public void R4_a_witness_whose_complete_list_lacks_the_stream_counts_among_those_that_lack_the_slot()
    {
        Floor(0, 2);
        Floor(1, 2);
        Role.OnListEnd(W(3), new TipList().ToDigest(), Effects);
        Assert.Empty(Effects.Skipped);

        Floor(1, 2);

        Assert.Single(Effects.Skipped);
    }

    [Fact]
    public void R4_a_witness_whose_complete_list_has_the_stream_does_not_lack_the_slot()
    {
        TipList told = new();
        told.Set(_batches[3].Reference);
        Role.OnTold(W(3), _batches[3].Reference);
        Floor(0, 2);
        Role.OnListEnd(W(3), told.ToDigest(), Effects);

        Floor(1, 2);

        Assert.Empty(Effects.Skipped);
    }

    [Fact]
    public void R4_a_list_that_is_not_what_its_digest_is_over_is_misbehaviour_and_one_watched_anew_begins_empty()
    {
        TipList told = new();
        told.Set(_batches[1].Reference);
        Role.OnTold(W(1), _batches[0].Reference);
        Role.OnTold(W(1), _batches[1].Reference);
        Role.OnListEnd(W(1), told.ToDigest(), Effects);
        Assert.Empty(Effects.Misbehaved);

        Role.OnUnwatched(W(1));
        Role.OnListEnd(W(1), told.ToDigest(), Effects);

        Assert.Equal([new Misbehaved(W(1), RejectReason.OtherDigest)], Effects.Misbehaved);
    }

    [Fact]
    public void R4_a_list_with_more_streams_than_are_followed_is_not_compared()
    {
        Role = NewRole(new Cursor(new Topic("orders")), Patience with { StreamsMax = 1 });
        Role.OnTold(W(1), _batches[0].Reference);
        Role.OnTold(W(1), Cluster.Stream(publisher: 1).Append().Reference);

        Role.OnListEnd(W(1), default, Effects);

        Assert.Empty(Effects.Misbehaved);
    }

    [Fact]
    public void R4_a_watched_witness_that_lacks_for_long_what_others_proved_makes_room_for_another()
    {
        Tip(0, _batches[1]);
        Tip(1, _batches[1]);
        Role.OnTold(W(1), _batches[1].Reference);
        Role.OnTold(W(2), _batches[0].Reference);

        Tick(Patience.CatchUpTicks);
        Assert.Empty(Effects.Behind);
        Tick(Patience.CatchUpTicks);

        Assert.Equal([W(2)], Effects.Behind);
    }

    [Fact]
    public void R4_which_one_lacks_it_is_seen_among_many_streams()
    {
        VerifiedBatch other = Cluster.Stream(publisher: 1).Append();
        Tip(1, _batches[1]);
        Tip(2, _batches[1]);
        Role.OnTold(W(0), _batches[0].Reference);
        Role.OnTold(W(0), other.Reference);
        Role.OnTold(W(1), _batches[1].Reference);
        Serve(1, other);
        Tip(2, other);

        Tick(2 * Patience.CatchUpTicks);

        Assert.Equal([W(0)], Effects.Behind);
    }

    /// <summary>R4: it may be of another topic, so that only now and then another witness is watched for it.</summary>
    [Fact]
    public void R4_for_what_one_witness_alone_shows_another_is_watched_at_the_third_look_and_four_times_at_most()
    {
        Tip(3, _batches[1]);
        Role.OnTold(W(0), _batches[0].Reference);
        Role.OnTold(W(3), _batches[1].Reference);
        List<int> looks = [];
        for (int look = 1; look <= 20; look++)
        {
            Tick(Patience.CatchUpTicks);
            looks.AddRange(Effects.Behind.Select(_ => look));
            Assert.All(Effects.Behind, witness => Assert.Equal(W(0), witness));
            Effects.Clear();
        }

        Assert.Equal([3, 6, 9, 12], looks);
    }

    [Fact]
    public void R4_a_stream_is_the_topics_by_a_cursor_by_what_is_served_by_a_link_and_by_f_plus_1_tips()
    {
        Tip(0, _batches[0]);
        Assert.False(Role.Follows(_stream));
        Tip(1, _batches[0]);
        Assert.True(Role.Follows(_stream));

        TestStream linked = Cluster.Stream(publisher: 1, incarnation: 9);
        TestStream target = Cluster.Stream(publisher: 1);
        linked.Link = Ancestor.Link(target.Header.Incarnation, Sequence.Zero, target.Append().Digest);
        Serve(0, linked.Append());
        Assert.True(Role.Follows(linked.Id));
        Assert.True(Role.Follows(target.Id));

        Cursor cursor = new(new Topic("orders"));
        cursor.Advance(_batches[0].Reference);
        Role = NewRole(cursor);
        Tip(0, _batches[1]);
        Assert.True(Role.Follows(_stream));
    }

    [Fact]
    public void R4_the_highest_slot_that_a_link_leads_to_counts()
    {
        Serve(0, _batches[0]);
        Tip(1, _batches[0]);
        foreach ((ulong incarnation, int target) in new[] { (8UL, 2), (9UL, 1) })
        {
            TestStream linked = Cluster.Stream(incarnation: incarnation);
            linked.Link = Ancestor.Link(new Incarnation(1, 7), _batches[target].Sequence, _batches[target].Digest);
            Serve(0, linked.Append());
        }

        Serve(0, _batches[1]);
        Tip(1, _batches[1]);
        Effects.Wanted.Clear();
        Tick(Patience.LagTicks + 1);

        Assert.Equal([new Wanted(_stream, new Sequence(2), W(0), WantedReason.Withheld)], Effects.Wanted);
    }

    [Fact]
    public void R5_a_witness_gets_what_waits_here_of_the_slots_it_asks_for_and_no_second_answer_at_once()
    {
        Serve(0, _batches[..2]);
        Serve(0, _batches[2..]);

        Ask(3);
        Assert.Equal(Refs(_batches[1..3]), Refs(Effects.Answers.SelectMany(answer => answer.Batches)));
        Assert.All(Effects.Answers, answer => Assert.Equal(W(3), answer.To));

        Ask(3);
        Assert.Equal(ReceiverIgnored.TooSoon, Effects.Ignored[^1]);
        Assert.Equal(2, Effects.Answers.Count);
        Ask(2);
        Tick(Patience.HandOverTicks);
        Ask(3);
        Assert.Equal(6, Effects.Answers.Count);

        void Ask(int from) => Role.OnHandOverFetch(W(from), _stream, new Sequence(1), new Sequence(2), Effects);
    }

    [Fact]
    public void R5_an_answer_has_no_more_bodies_than_it_may()
    {
        Role = NewRole(new Cursor(new Topic("orders")), Patience with { HandOverBytesMax = 2 * _batches[0].Body.Length });
        Serve(0, _batches);

        Role.OnHandOverFetch(W(3), _stream, Sequence.Zero, new Sequence(3), Effects);

        HandOverAnswer answer = Assert.Single(Effects.Answers);
        Assert.Equal(Refs(_batches[..2]), Refs(answer.Batches));
        Assert.Equal(4, answer.Range.Statements.Count);
    }

    [Fact]
    public void R5_nor_a_first_body_that_is_larger()
    {
        Role = NewRole(new Cursor(new Topic("orders")), Patience with { HandOverBytesMax = _batches[0].Body.Length - 1 });
        Serve(0, _batches);

        Role.OnHandOverFetch(W(3), _stream, Sequence.Zero, new Sequence(3), Effects);

        Assert.Empty(Assert.Single(Effects.Answers).Batches);
    }

    [Fact]
    public void R5_a_tip_that_comes_late_lowers_none()
    {
        Tip(1, _batches[1]);
        Tip(1, _batches[0]);
        Serve(0, _batches[..2]);

        Assert.Equal(Refs(_batches[..2]), Delivered());
    }

    [Fact]
    public void R5_a_certificate_is_handed_over_to_those_whose_tip_is_lower_too()
    {
        Tip(1, _batches[0]);
        Serve(0, _batches[..2]);

        Tick(Patience.HandOverTicks);

        Assert.Equal([1, 2, 3], Effects.HandOvers.Select(handOver => handOver.To.Value));
    }

    private void Floor(int from, ulong floor) =>
        Role.OnFloor(W(from), new Slot(_stream, new Sequence(floor)), Cluster.Certify(_batches[3].Reference, 0), Effects);
}
