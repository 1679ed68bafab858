using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Tests.Witnessing;

public sealed class IncarnationTests : IDisposable
{
    private static readonly NodeLimits Two = new() { LiveIncarnationsMax = 2, RetiredIncarnationsMax = 2 };
    private static readonly TimeSpan Idle = TimeSpan.FromSeconds(31);

    private readonly TestCluster _cluster = new();
    private readonly TestWitness _witness;

    public IncarnationTests()
    {
        _witness = new TestWitness(_cluster, limits: Two);
        _witness.Pass(TimeSpan.FromSeconds(1));
    }

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void W11_there_are_fresh_acks_in_so_many_incarnations_and_the_next_is_refused_full_with_their_originals()
    {
        TestStream first = Acked(1, 3);
        TestStream second = Acked(2, 1);
        TestStream third = _cluster.Stream(incarnation: 3);

        _witness.OnBatch(third.Append());
        _witness.Flush();

        Refusal refusal = Assert.Single(_witness.Out.Refusals).Refusal;
        Assert.Equal(RefusalReason.Full, refusal.Reason);
        Assert.Equal(third[0].Reference.Slot, refusal.Slot);
        Assert.Equal(
            [first[2], second[0], first[1], first[0]],
            refusal.Live.Select(live => first.Batches.Concat(second.Batches).Single(batch => batch.Statement.Statement.Bytes.Span.SequenceEqual(live.Bytes.Span))));
        Assert.Empty(_witness.Out.PeerAcks);
        Assert.Equal(2, _witness.Role.StreamCount);
    }

    [Fact]
    public void W11_a_refusal_shows_no_original_whose_ack_is_not_durable()
    {
        TestStream first = Acked(1, 1);
        TestStream second = _cluster.Stream(incarnation: 2);
        _witness.OnBatch(second.Append());
        _witness.OnBatch(_cluster.Stream(incarnation: 3).Append());

        SignedStatement shown = Assert.Single(Assert.Single(_witness.Out.Refusals).Refusal.Live);
        Assert.True(shown.Bytes.Span.SequenceEqual(first[0].Statement.Statement.Bytes.Span));
    }

    [Fact]
    public void W11_a_refusal_shows_256_originals_at_most()
    {
        Acked(1, 200);
        Acked(2, 100);
        _witness.OnBatch(_cluster.Stream(incarnation: 3).Append());

        Assert.Equal(256, Assert.Single(_witness.Out.Refusals).Refusal.Live.Count);
    }

    [Fact]
    public void W11_a_refusal_shows_the_eight_incarnations_acked_in_last()
    {
        TestWitness witness = new(_cluster, limits: new NodeLimits { LiveIncarnationsMax = 9 });
        TestStream[] live = [.. Enumerable.Range(1, 9).Select(incarnation => _cluster.Stream(incarnation: (ulong)incarnation))];
        foreach (TestStream stream in live)
        {
            witness.OnBatch(stream.Append());
            witness.Flush();
        }

        witness.OnBatch(_cluster.Stream(incarnation: 10).Append());

        Assert.Equal(
            live[1..].Select(stream => Sha256.Hash(stream[0].Statement.Statement.Bytes.Span)),
            Assert.Single(witness.Out.Refusals).Refusal.Live.Select(shown => Sha256.Hash(shown.Bytes.Span)));
    }

    [Fact]
    public void W11_a_newcomer_retires_the_one_acked_in_longest_ago_when_its_uncertified_acks_are_30_s_old()
    {
        TestStream first = Acked(1, 1);
        TestStream second = Acked(2, 1);
        _witness.Pass(TimeSpan.FromSeconds(20));
        _witness.OnBatch(first.Append());
        _witness.Flush();
        _witness.Pass(TimeSpan.FromSeconds(11));
        _witness.Forget();

        Acked(3, 1);

        Assert.Equal(second.Header, Assert.Single(_witness.Journal.OfType<RetiredRecord>()).Header);

        second.AppendMany(2);
        _witness.OnBatch(second[1]);
        Refusal refusal = Assert.Single(_witness.Out.Refusals).Refusal;
        Assert.Equal(RefusalReason.Retired, refusal.Reason);
        Assert.Equal(3, refusal.Live.Count);
    }

    [Fact]
    public void W11_an_incarnation_with_nothing_uncertified_goes_at_once()
    {
        TestStream first = Acked(1, 2);
        TestStream second = Acked(2, 1);
        _witness.OnCertificate(_cluster.Certify(second[0].Reference));
        _witness.Flush();
        _witness.OnCertificate(_cluster.Certify(first[0].Reference));
        _witness.Flush();

        Acked(3, 1);
        Assert.Equal(second.Header, Assert.Single(_witness.Journal.OfType<RetiredRecord>()).Header);
    }

    [Fact]
    public void W11_none_at_or_below_the_highest_retired_joins_but_what_is_listed_there_goes_on()
    {
        TestStream low = Acked(1, 1);
        Acked(5, 1);
        _witness.OnBatch(low.Append());
        _witness.Flush();
        _witness.Pass(Idle);
        _witness.OnBatch(low.Append());
        _witness.Flush();
        Acked(6, 1); // retires 5
        _witness.Forget();

        _witness.OnBatch(_cluster.Stream(incarnation: 4).Append());
        _witness.OnBatch(low.Append());
        _witness.Flush();

        Assert.Equal(RefusalReason.Retired, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
        Assert.Equal(low[3].Reference, Assert.Single(_witness.AckLeaves).Statement.Batch);
    }

    [Fact]
    public void W11_the_highest_retired_stays_the_highest_when_a_lower_one_is_retired_after_it()
    {
        TestStream low = Acked(1, 1);
        Acked(5, 1);
        _witness.Pass(TimeSpan.FromSeconds(1));
        _witness.OnBatch(low.Append());
        _witness.Pass(Idle);
        Acked(6, 1); // retires 5
        _witness.Pass(Idle);
        Acked(7, 1); // retires 1
        _witness.Forget();
        Assert.Equal([5UL, 1], _witness.Journal.OfType<RetiredRecord>().Select(record => record.Header.Incarnation.Counter));

        _witness.Pass(Idle);
        _witness.OnBatch(_cluster.Stream(incarnation: 4).Append());

        Assert.Equal(RefusalReason.Retired, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
    }

    [Fact]
    public void W11_a_jump_of_the_clock_makes_no_ack_old()
    {
        Acked(1, 1);
        Acked(2, 1);
        _witness.Do((role, effects) => role.OnTick(100_000_000, effects));

        _witness.OnBatch(_cluster.Stream(incarnation: 3).Append());

        Assert.Equal(RefusalReason.Full, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
    }

    [Fact]
    public void W11_a_clock_that_goes_back_makes_no_ack_younger()
    {
        Acked(1, 1);
        Acked(2, 1);
        _witness.Pass(Idle);
        _witness.Do((role, effects) => role.OnTick(0, effects));

        Acked(3, 1);
    }

    [Fact]
    public void W11_an_ack_of_30_s_is_not_old_yet()
    {
        _witness.Pass(Idle); // however long it has been running
        Acked(1, 1);
        Acked(2, 1);
        _witness.Pass(TimeSpan.FromSeconds(30));

        _witness.OnBatch(_cluster.Stream(incarnation: 3).Append());

        Assert.Equal(RefusalReason.Full, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(true, true)]
    [InlineData(false, false)]
    [InlineData(false, true)]
    public void W11_a_refusal_names_a_stored_tip_where_the_publisher_s_signature_is_stored_with_it(bool isSigned, bool hasCheckpoint)
    {
        TestStream first = _cluster.Stream(incarnation: 1);
        first.AppendMany(3);
        Assert.True(_cluster.Batches.TryVerifyCovered(first[1].Statement.Statement.Bytes.Span, default, first[1].Digest, out VerifiedStatement? unsigned, out _));
        Assert.True(_cluster.Batches.TryVerifyBody(unsigned, first[1].Body, null, out VerifiedBatch? fetched, out _));
        TestWitness witness = new(_cluster, limits: Two);
        witness.OnBatch(first[0]);
        witness.OnCertificate(_cluster.Certify(first[1].Reference, 0));
        witness.OnBatch(isSigned ? first[1] : fetched);
        witness.Flush();
        witness.Restart(hasCheckpoint);
        witness.OnBatch(first[2], _cluster.Stream(incarnation: 2).Append(), _cluster.Stream(incarnation: 3).Append());

        Assert.Equal(isSigned ? [first[1].Reference] : [], Assert.Single(witness.Out.Refusals).LiveTips);
    }

    [Fact]
    public void W11_retired_acks_stay_and_are_repeated_and_exchanged()
    {
        TestStream first = Acked(1, 1);
        Acked(2, 1);
        _witness.Pass(Idle);
        Acked(3, 1);
        _witness.Forget();

        _witness.OnBatch(first[0]);
        Assert.Equal(first[0].Reference, Assert.Single(Assert.Single(_witness.Out.PublisherAcks).Bundle.Leaves).Statement.Batch);
        _witness.OnPeer(1);
        Assert.Contains(_witness.Out.PeerResends, resend => resend.Bundle.Leaves[0].Statement.Batch == first[0].Reference);
        Assert.Empty(_witness.Out.Refusals);
    }

    [Fact]
    public void W5_a_certificate_is_taken_in_a_retired_incarnation_and_its_body_is_stored_without_an_ack()
    {
        TestStream first = Acked(1, 1);
        Acked(2, 1);
        _witness.Pass(Idle);
        Acked(3, 1);
        _witness.Forget();
        first.AppendMany(2);

        _witness.OnCertificate(_cluster.Certify(first[1].Reference, 0), first[1], first[0]);
        _witness.OnBatch(first[1], first[2]);
        _witness.Flush();

        Assert.Equal(new Sequence(1), _witness.Tip);
        Assert.Empty(_witness.AckLeaves);
        Assert.Equal(RefusalReason.Retired, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W2_what_is_stored_in_a_retired_incarnation_is_answered_as_ever_after_a_restart(bool hasCheckpoint)
    {
        TestStream first = Acked(1, 1);
        _witness.OnCertificate(_cluster.Certify(first[0].Reference));
        Acked(2, 1);
        Acked(3, 1);
        _witness.Restart(hasCheckpoint);
        _witness.Forget();

        _witness.OnBatch(first[0]);

        Assert.Equal(first[0].Statement, Assert.Single(_witness.Out.Offers).Offered);
        Assert.Empty(_witness.Out.Refusals);
    }

    [Fact]
    public void W11_nor_is_there_a_fresh_ack_below_a_certificate_far_above()
    {
        TestStream first = Acked(1, 1);
        Acked(2, 1);
        _witness.Pass(Idle);
        Acked(3, 1);
        first.AppendMany(5);

        _witness.OnCertificate(_cluster.Certify(first[5].Reference), first[5]);
        _witness.OnBatch(first[1]);
        _witness.Flush();

        Assert.Empty(_witness.AckLeaves);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W11_the_lists_are_rebuilt_by_replay(bool hasCheckpoint)
    {
        TestStream first = Acked(1, 1);
        TestStream second = Acked(2, 1);
        _witness.Pass(Idle);
        _witness.OnBatch(first.Append());
        _witness.Flush();
        TestStream third = Acked(3, 1); // retires 2

        _witness.Restart(hasCheckpoint);
        _witness.Flush();
        _witness.Forget();

        _witness.OnBatch(second.Append());
        Assert.Equal(RefusalReason.Retired, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
        _witness.OnBatch(_cluster.Stream(incarnation: 4).Append());
        Assert.Equal(RefusalReason.Full, _witness.Out.Refusals[1].Refusal.Reason);
        _witness.OnBatch(first.Append(), third.Append());
        _witness.Flush();
        Assert.Equal([first[2].Reference, third[1].Reference], _witness.AckLeaves.Select(leaf => leaf.Statement.Batch));

        // Nobody's acks are older than the restart for all that is known.
        _witness.Pass(TimeSpan.FromSeconds(29));
        _witness.OnBatch(_cluster.Stream(incarnation: 4).Append());
        Assert.Equal([RefusalReason.Retired, RefusalReason.Full, RefusalReason.Full], _witness.Out.Refusals.Select(refusal => refusal.Refusal.Reason));
        _witness.Pass(TimeSpan.FromSeconds(10));
        Acked(4, 1);
        Assert.Equal(first.Header, _witness.Journal.OfType<RetiredRecord>().Last().Header);
    }

    [Fact]
    public void W11_an_incarnation_takes_one_place_after_a_restart_however_much_was_acked_in_it()
    {
        Acked(1, 3);
        _witness.Restart();
        _witness.Flush();

        Acked(2, 1);

        Assert.Empty(_witness.Out.Refusals);
    }

    [Fact]
    public void W11_a_checkpoint_keeps_the_highest_retired_where_no_live_one_was_acked_in()
    {
        TestWitness witness = new(_cluster, limits: new NodeLimits { LiveIncarnationsMax = 1 });
        TestStream retired = _cluster.Stream(incarnation: 1);
        TestStream held = _cluster.Stream(incarnation: 2);
        held.AppendMany(2);
        witness.OnBatch(retired.Append());
        witness.Flush();
        witness.Pass(2 * Idle);
        witness.OnBatch(held[1]);
        witness.Checkpoint();
        witness.Restart();

        witness.OnBatch(retired.Append());

        Assert.Equal(RefusalReason.Retired, Assert.Single(witness.Out.Refusals).Refusal.Reason);
    }

    [Fact]
    public void W11_a_checkpoint_lists_none_that_was_never_acked_in()
    {
        TestStream stored = _cluster.Stream(incarnation: 1);
        stored.AppendMany(3);
        _witness.OnCertificate(_cluster.Certify(stored[0].Reference));
        _witness.OnBatch(stored[0], stored[2]);
        _witness.Checkpoint();
        _witness.Restart();
        _witness.Flush();

        Acked(2, 1);
        Acked(3, 1);

        Assert.Empty(_witness.Journal.OfType<RetiredRecord>());
    }

    [Fact]
    public void W11_a_checkpoint_lists_what_was_acked_in_though_all_of_it_is_certified()
    {
        TestStream first = Acked(1, 1);
        TestStream second = Acked(2, 1);
        _witness.OnCertificate(_cluster.Certify(first[0].Reference));
        _witness.OnCertificate(_cluster.Certify(second[0].Reference));
        _witness.Checkpoint();
        _witness.Restart();
        _witness.Flush();

        Acked(3, 1);

        Assert.Equal(first.Header, Assert.Single(_witness.Journal.OfType<RetiredRecord>()).Header);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W11_a_retired_stream_keeps_its_acks_and_goes_on_telling_them(bool hasCheckpoint)
    {
        List<TestStream> streams = [];
        for (ulong incarnation = 1; incarnation <= 20; incarnation++)
        {
            streams.Add(Acked(incarnation, 1));
            _witness.Pass(Idle);
        }

        _witness.Restart(hasCheckpoint);
        _witness.Flush();
        _witness.Forget();
        _witness.OnPeer(1);

        Assert.Equal(
            streams.Select(stream => stream.Id).Order(),
            _witness.Out.PeerResends.SelectMany(resend => resend.Bundle.Leaves).Select(leaf => leaf.Statement.Batch.Stream).Order());
        _witness.OnBatch(streams[0].Batch(0, Ancestor.None, "rival"), streams[1].Append());
        Assert.Equal([RefusalReason.Conflict, RefusalReason.Retired], _witness.Out.Refusals.Select(refusal => refusal.Refusal.Reason));
    }

    /// <summary>Their publisher may hold a certificate, which it completed with a faulty witness's ack.</summary>
    [Fact]
    public void W11_a_batch_that_f_plus_one_have_acked_is_fetched_and_acked_in_a_retired_incarnation()
    {
        TestStream retired = RetiredUnseen();
        _witness.OnBatch(retired[0]);
        _witness.OnAcks(_cluster.Ack(1, retired[0].Reference));
        _witness.OnBatch(retired[0]);
        Assert.Equal([RefusalReason.Retired, RefusalReason.Retired], _witness.Out.Refusals.Select(refusal => refusal.Refusal.Reason));

        _witness.OnAcks(_cluster.Ack(2, retired[0].Reference));
        _witness.OnTicks(100);
        Assert.Contains(_witness.Out.Fetches, fetch => fetch.Batch == retired[0].Digest);
        _witness.OnBatch(retired[0]);
        _witness.Flush();

        Assert.Equal(retired[0].Reference, Assert.Single(_witness.Out.StoredTips).Certificate.Batch);
    }

    /// <summary>It could not be acked here: each fetch would bring it in vain, and take a place from what is certified.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W11_an_incarnation_in_which_an_earlier_release_may_have_forgotten_acks_is_never_acked_in_again(bool isFromCheckpoint)
    {
        TestStream retired = RetiredUnseen();
        StreamId[] lost = [_cluster.Stream(incarnation: 2).Id, _cluster.Stream(incarnation: 3).Id];
        IncarnationsRecord list = Assert.Single(_witness.Role.Memory.Remembered().OfType<IncarnationsRecord>());
        if (isFromCheckpoint)
        {
            _witness.Role.Memory.RestoreIncarnations(list with { Retired = lost });
        }
        else
        {
            _witness.Role.Memory.RestoreForgotten(lost[0]);
        }

        _witness.Restart(hasCheckpoint: true);
        _witness.Flush();
        _witness.Pass(Idle);
        _witness.OnAcks(_cluster.Ack(1, retired[0].Reference), _cluster.Ack(2, retired[0].Reference));
        _witness.OnTicks(100);
        Assert.Contains(_witness.Out.Fetches, fetch => fetch.Stream == retired.Id);

        _witness.OnBatch(retired[0]);
        Assert.Equal(RefusalReason.Retired, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
        _witness.OnTicks(1);
        _witness.Forget();
        _witness.OnTicks(2000);
        Assert.DoesNotContain(_witness.Out.Fetches, fetch => fetch.Stream == retired.Id);

        // W5: a certificate is another matter.
        _witness.OnCertificate(_cluster.Certify(retired[0].Reference));
        _witness.OnTicks(100);
        Assert.Contains(_witness.Out.Fetches, fetch => fetch.Stream == retired.Id);
    }

    [Fact]
    public void C3_a_stream_that_is_forgotten_gives_its_place_and_what_it_held_back()
    {
        TestWitness witness = new(_cluster, limits: Two with { StreamsPerPublisherMax = 15 });
        for (ulong incarnation = 1; incarnation <= 25; incarnation += 2)
        {
            TestStream held = _cluster.Stream(incarnation: incarnation);
            held.AppendMany(2);
            witness.OnBatch(held[1], _cluster.Stream(incarnation: incarnation + 1).Append());
            witness.Flush();
            witness.Pass(Idle);
            Assert.InRange(witness.Role.HeldBodyBytes, 0, held[1].Body.Length);
        }

        Assert.Empty(witness.Out.Refusals);
    }

    [Fact]
    public void W11_an_incarnation_more_than_a_day_ahead_of_the_clock_is_held_back()
    {
        const ulong Day = 24UL * 60 * 60 * 1000;
        _witness.Do((role, effects) => role.OnTick(5_000_000, effects));

        _witness.OnBatch(_cluster.Stream(incarnation: 5_000_000 + Day).Append());
        Assert.Empty(_witness.Out.Refusals);
        _witness.OnBatch(_cluster.Stream(incarnation: 5_000_001 + Day).Append());

        Assert.Equal(RefusalReason.TooFarAhead, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
    }

    [Fact]
    public void W11_what_was_never_acked_in_makes_room_first_and_leaves_no_trace()
    {
        TestStream held = _cluster.Stream(incarnation: 1);
        held.AppendMany(2);
        _witness.OnBatch(held[1]);
        Acked(2, 1);
        Assert.Equal(2, _witness.Role.StreamCount);

        Acked(3, 1);

        Assert.Equal(2, _witness.Role.StreamCount);
        Assert.Empty(_witness.Journal.OfType<RetiredRecord>());
        _witness.OnBatch(held[0]);
        Assert.Equal(RefusalReason.Full, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
    }

    [Fact]
    public void W6_nothing_is_fetched_any_more_of_a_stream_that_was_forgotten()
    {
        TestStream held = _cluster.Stream(incarnation: 1);
        held.AppendMany(2);
        _witness.OnBatch(held[1]);
        _witness.OnAcks(_cluster.Ack(1, held[0].Reference), _cluster.Ack(2, held[0].Reference));
        _witness.OnTicks(200);
        Assert.NotEmpty(_witness.Out.Fetches);

        Acked(2, 1);
        Acked(3, 1);
        _witness.Forget();
        _witness.OnTicks(1000);

        Assert.Empty(_witness.Out.Fetches);
    }

    [Fact]
    public void W11_it_does_so_before_an_older_one_that_could_be_retired()
    {
        Acked(1, 1);
        _witness.Pass(Idle);
        TestStream held = _cluster.Stream(incarnation: 2);
        held.AppendMany(2);
        _witness.OnBatch(held[1]);

        Acked(3, 1);

        Assert.Empty(_witness.Journal.OfType<RetiredRecord>());
    }

    [Fact]
    public void W10_a_publisher_proven_in_a_stream_that_was_forgotten_gets_no_fresh_ack_when_it_comes_back()
    {
        TestStream held = _cluster.Stream(incarnation: 5);
        held.AppendMany(2);
        _witness.OnBatch(held[1], held.Batch(1, Ancestor.Previous(held[0].Digest), "other"));
        Assert.Single(_witness.Out.Evidence);
        Acked(2, 1);
        Acked(3, 1);
        Assert.Equal(2, _witness.Role.StreamCount);
        _witness.Pass(Idle);

        _witness.OnBatch(held[0]);
        _witness.Flush();

        Assert.DoesNotContain(_witness.BatchRecords, record => record.Batch == held[0]);
        Assert.Equal(RefusalReason.ProvenFaulty, _witness.Out.Refusals[^1].Refusal.Reason);
    }

    [Fact]
    public void W11_topics_and_publishers_have_lists_of_their_own()
    {
        Acked(1, 1);
        Acked(2, 1);
        _witness.OnBatch(_cluster.Stream(topic: "other", incarnation: 3).Append(), _cluster.Stream(publisher: 1, incarnation: 3).Append());

        Assert.Empty(_witness.Out.Refusals);
    }

    [Fact]
    public void W4_a_stream_that_was_forgotten_while_it_waited_for_its_link_s_target_comes_back()
    {
        TestStream target = _cluster.Stream(incarnation: 1);
        target.Append();
        TestStream linked = _cluster.Stream(incarnation: 9);
        linked.Link = Ancestor.Link(target.Header.Incarnation, Sequence.Zero, target[0].Digest);
        _witness.OnBatch(linked.Append());
        Acked(2, 1);
        Acked(3, 1); // takes its place
        _witness.Pass(Idle);

        _witness.OnBatch(linked[0]);
        _witness.OnCertificate(_cluster.Certify(target[0].Reference), target[0]);
        _witness.OnBatch(target[0]);
        _witness.Flush();

        Assert.Contains(_witness.BatchRecords, record => record.Batch == linked[0]);
    }

    [Fact]
    public void W11_what_is_held_in_an_incarnation_that_made_room_is_not_acked_when_its_predecessor_is_stored()
    {
        TestStream stored = _cluster.Stream(incarnation: 1);
        stored.AppendMany(3);
        _witness.OnCertificate(_cluster.Certify(stored[0].Reference));
        _witness.OnBatch(stored[0], stored[2]);
        _witness.Flush();
        Acked(2, 1);
        Acked(3, 1); // takes its place

        _witness.OnCertificate(_cluster.Certify(stored[1].Reference));
        _witness.OnBatch(stored[1]);
        _witness.Flush();

        Assert.Equal(new Sequence(1), _witness.Tip);
        Assert.Empty(_witness.AckLeaves);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W11_a_retired_incarnation_of_which_something_was_certified_since_is_not_forgotten(bool hasCheckpoint)
    {
        TestStream first = Acked(1, 1);
        Acked(2, 1);
        _witness.Pass(Idle);
        Acked(3, 1); // retires 1
        _witness.OnCertificate(_cluster.Certify(first[0].Reference));
        _witness.Flush();
        _witness.Restart(hasCheckpoint);
        _witness.Flush();
        _witness.Pass(Idle);
        for (ulong incarnation = 4; incarnation <= 8; incarnation++)
        {
            _witness.Pass(Idle);
            Acked(incarnation, 1);
        }

        _witness.OnBatch(first[0]);

        Assert.Equal(first[0].Statement, Assert.Single(_witness.Out.Offers).Offered);
    }

    [Fact]
    public void W11_after_a_checkpoint_each_newcomer_takes_the_place_of_one_that_is_live()
    {
        Acked(1, 1);
        Acked(2, 1);
        _witness.Restart(hasCheckpoint: true);
        _witness.Flush();
        _witness.Pass(2 * Idle);
        Acked(3, 1);
        _witness.Pass(Idle);
        Acked(4, 1);

        Assert.Equal([1UL, 2], _witness.Journal.OfType<RetiredRecord>().Select(record => record.Header.Incarnation.Counter));
    }

    [Fact]
    public void W6_what_found_no_place_is_fetched_again()
    {
        Acked(1, 1);
        Acked(2, 1);
        TestStream third = _cluster.Stream(incarnation: 3);
        _witness.OnAcks(_cluster.Ack(1, third.Append().Reference), _cluster.Ack(2, third[0].Reference));
        _witness.OnBatch(third[0]);
        Assert.Equal(RefusalReason.Full, Assert.Single(_witness.Out.Refusals).Refusal.Reason);

        _witness.OnTicks(2000);

        Assert.Contains(_witness.Out.Fetches, fetch => fetch.Stream == third.Id);
    }

    /// <summary>One witness can make such a certificate, and would stop the stream here for good.</summary>
    [Fact]
    public void W11_a_certificate_that_does_not_reach_down_to_a_new_stream_s_first_batch_keeps_nobody_from_acking_it()
    {
        TestStream stream = _cluster.Stream(incarnation: 1);
        stream.AppendMany(4);
        _witness.OnCertificate(_cluster.Certify(stream[3].Reference, 3));

        _witness.OnBatch(stream[0], stream[1], stream[2]);
        _witness.Flush();

        Assert.Equal([stream[0].Reference, stream[1].Reference, stream[2].Reference], _witness.AckLeaves.Select(leaf => leaf.Statement.Batch));
    }

    [Fact]
    public void C3_what_was_acked_in_a_retired_stream_counts_as_uncertified()
    {
        TestWitness witness = new(_cluster, limits: Two with { UncertifiedSlotsMax = 5 });
        for (ulong incarnation = 1; incarnation <= 12; incarnation++)
        {
            witness.OnBatch(_cluster.Stream(incarnation: incarnation).Append());
            witness.Flush();
            witness.Pass(Idle);
        }

        Assert.Equal(5, witness.BatchRecords.Count());
    }

    /// <summary>Returns a stream with one batch that the witness has not seen, below incarnations that it has retired.</summary>
    private TestStream RetiredUnseen()
    {
        TestStream retired = _cluster.Stream(incarnation: 1);
        retired.Append();
        for (ulong incarnation = 2; incarnation <= 5; incarnation++)
        {
            Acked(incarnation, 1);
            _witness.Pass(Idle);
        }

        return retired;
    }

    private TestStream Acked(ulong incarnation, int batches)
    {
        TestStream stream = _cluster.Stream(incarnation: incarnation);
        _witness.OnBatch(stream.AppendMany(batches));
        _witness.Flush();
        Assert.All(stream.Batches, batch => Assert.Contains(_witness.AckLeaves, leaf => leaf.Statement.Batch == batch.Reference));
        _witness.Out.PeerAcks.Clear();
        return stream;
    }
}
