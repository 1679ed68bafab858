using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Tests.Roles;

public sealed class RecallTests : IDisposable
{
    private const ulong TwoDays = 2 * 24 * 60 * 60 * 1000;
    private const ulong Noticed = 1_000_000;

    private readonly TestCluster _cluster = new();
    private readonly TestStream _stream;
    private ulong _shown;

    public RecallTests()
    {
        _stream = _cluster.Stream();
        _stream.AppendMany(3);
    }

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void W9_no_ack_before_n_f_1_peers_have_answered_and_the_rest_had_ten_seconds()
    {
        TestWitness witness = new(_cluster, answered: false);
        witness.OnBatch(_stream[0]);
        witness.Flush();
        Tick(witness, 0);
        Tick(witness, 20_000);
        witness.Answer(1);
        Assert.Empty(witness.Out.PeerAcks);

        witness.Answer(1);
        Assert.Empty(witness.Out.PeerAcks);

        witness.Answer(3);
        Tick(witness, 20_001);

        Assert.Equal(_stream[0].Reference, Assert.Single(witness.AckLeaves).Statement.Batch);
        Assert.Single(witness.Out.PublisherAcks);
    }

    [Fact]
    public void W9_all_answers_end_the_asking_at_once_and_patience_ends_it_without_the_last()
    {
        TestWitness witness = new(_cluster, answered: false);
        witness.Answer(1, 2, 3);
        Assert.False(witness.Role.IsAsking);

        TestWitness lonely = new(_cluster, answered: false);
        Tick(lonely, 1_000);
        lonely.Answer(1, 2);
        Tick(lonely, 10_999);
        Assert.True(lonely.Role.IsAsking);
        Tick(lonely, 11_000);
        Assert.False(lonely.Role.IsAsking);
    }

    [Fact]
    public void W9_patience_does_not_end_it_with_fewer_than_n_f_1_answers()
    {
        TestWitness witness = new(_cluster, answered: false);
        Tick(witness, 0);
        witness.Answer(1);
        Tick(witness, 1_000_000);

        Assert.True(witness.Role.IsAsking);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W9_an_ack_that_was_withheld_completes_a_certificate_when_the_asking_ends(bool endsByPatience)
    {
        TestWitness witness = new(_cluster, answered: false);
        Tick(witness, 0);
        witness.OnBatch(_stream[0]);
        witness.Flush();
        witness.OnAcks(_cluster.Ack(1, _stream[0].Reference), _cluster.Ack(2, _stream[0].Reference));
        Assert.Empty(witness.Journal.OfType<CertificateRecord>());

        witness.Answer(endsByPatience ? [1, 2] : [1, 2, 3]);
        Tick(witness, endsByPatience ? 20_000UL : 1);

        Assert.Equal(_stream[0].Reference, Assert.Single(witness.Journal.OfType<CertificateRecord>()).Certificate.Batch);
        Assert.DoesNotContain(witness.Out.Recalls, recall => recall.Peer.Value == witness.Index);
    }

    [Fact]
    public void W9_what_was_stored_while_it_asked_is_not_acked_any_more()
    {
        TestWitness witness = new(_cluster, answered: false);
        witness.OnBatch(_stream[0], _stream[1]);
        witness.OnCertificate(_cluster.Certify(_stream[0].Reference, null, 1, 2, 3));
        witness.Flush();
        witness.Answer(1, 2, 3);

        Assert.Equal([_stream[1].Reference], witness.AckLeaves.Select(leaf => leaf.Statement.Batch));
    }

    [Fact]
    public void W9_a_clock_that_went_back_starts_the_ten_seconds_anew()
    {
        TestWitness witness = new(_cluster, answered: false);
        witness.Answer(1, 2);
        Tick(witness, 5_000_000);
        Tick(witness, 1_000);
        Tick(witness, 10_999);
        Assert.True(witness.Role.IsAsking);
        Tick(witness, 11_000);
        Assert.False(witness.Role.IsAsking);
    }

    [Fact]
    public void W9_an_answer_to_an_earlier_run_does_not_count()
    {
        TestWitness witness = new(_cluster, answered: false);
        witness.Do((role, effects) =>
        {
            for (int peer = 1; peer < 4; peer++)
            {
                role.OnRecall(new WitnessIndex(peer), [], null, new Run(999), effects);
            }
        });

        Assert.True(witness.Role.IsAsking);
    }

    [Fact]
    public void W9_the_question_is_repeated_to_those_who_have_not_answered()
    {
        TestWitness witness = new(_cluster, answered: false);
        witness.OnPeer(2);
        Assert.Equal(new PeerRecall(new WitnessIndex(2), null, new Run(1), null), Assert.Single(witness.Out.Recalls));
        witness.Forget();

        witness.Answer(2);
        witness.OnTicks(25);

        Assert.Equal([1, 3], witness.Out.Recalls.Select(recall => recall.Peer.Value));
        Assert.All(witness.Out.Recalls, recall => Assert.Equal(new Run(1), recall.Asks));
        witness.OnPeer(2);
        Assert.Null(witness.Out.Recalls[^1].Asks);
    }

    [Fact]
    public void W9_a_witness_that_asks_answers_and_its_answer_asks_nothing()
    {
        TestWitness witness = new(_cluster, answered: false);
        witness.Do((role, effects) => role.OnRecall(new WitnessIndex(1), [], new Run(77), null, effects));

        Assert.Equal(new PeerRecall(new WitnessIndex(1), null, null, new Run(77)), Assert.Single(witness.Out.Recalls));
    }

    [Fact]
    public void W9_a_question_that_comes_again_and_again_is_answered_as_often_as_a_correct_witness_asks()
    {
        TestWitness witness = new(_cluster);
        for (ulong run = 1; run <= 1000; run++)
        {
            witness.Do((role, effects) => role.OnRecall(new WitnessIndex(1), [], new Run(run), null, effects));
        }

        Assert.Single(witness.Out.Recalls);
        witness.OnTicks(25);
        witness.Do((role, effects) => role.OnRecall(new WitnessIndex(1), [], new Run(1001), null, effects));
        Assert.Equal(new Run(1001), witness.Out.Recalls[^1].Answers);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W9_the_highest_root_of_a_peer_is_told_and_survives_a_restart(bool hasCheckpoint)
    {
        TestWitness witness = new(_cluster);
        VerifiedAck low = _cluster.Ack(2, _stream[0].Reference);
        VerifiedAck high = _cluster.Verify(_cluster.Bundle(2, new Run(1), new Mark(1), new AckStatement(_stream[1].Reference, Sequence.Zero)))[0];
        witness.OnAcks(high, low);
        witness.OnTicks(1);
        witness.Flush();
        witness.Restart(hasCheckpoint);
        witness.OnPeer(2);

        AckBundle? told = witness.Out.Recalls[^1].Bundle;
        Assert.Equal(high.Root.Statement, told?.Root);
        Assert.Equal(high.Batch, Assert.Single(_cluster.Verify(told!)).Batch);
        witness.OnTicks(1000);
        Assert.Single(witness.Journal.OfType<PeerRootRecord>());
    }

    [Fact]
    public void W9_a_peer_s_root_is_recorded_at_once_when_its_run_is_new_and_else_every_500_ticks()
    {
        TestWitness witness = new(_cluster);
        See(run: 1);
        witness.OnTicks(100);
        Assert.Equal(1, Recorded());

        See(run: 1);
        witness.OnTicks(100);
        Assert.Equal(1, Recorded());
        See(run: 2);
        witness.OnTicks(1);
        Assert.Equal(2, Recorded());

        See(run: 2);
        witness.OnTicks(1000);
        Assert.Equal(3, Recorded());

        void See(ulong run) => witness.OnAcks(_cluster.Verify(_cluster.Bundle(2, new Run(run), new Mark(++_shown), new AckStatement(_stream[0].Reference, Sequence.Zero))));
        int Recorded() => witness.Journal.OfType<PeerRootRecord>().Count();
    }

    [Fact]
    public void W9_a_root_that_a_stored_certificate_carries_survives_a_restart_without_a_record_of_its_own()
    {
        TestWitness witness = new(_cluster, index: 3);
        VerifiedCertificate certificate = _cluster.Certify(_stream[0].Reference);
        witness.OnCertificate(certificate);
        witness.OnBatch(_stream[0]);
        witness.Flush();
        Assert.Empty(witness.Journal.OfType<PeerRootRecord>());
        witness.Restart();
        witness.OnPeer(1);

        Assert.Equal(certificate.AckOf(new WitnessIndex(1), _cluster.Committee)!.Root.Statement, witness.Out.Recalls[^1].Bundle?.Root);
        Assert.Single(_cluster.Verify(witness.Out.Recalls[^1].Bundle!));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W9_a_wiped_witness_never_acks_again_where_it_may_have_acked(bool hasCheckpoint)
    {
        VerifiedAck forgotten = _cluster.Verify(_cluster.Bundle(0, new Run(55), new Mark(3), new AckStatement(_stream[0].Reference, Sequence.Zero)))[0];
        TestWitness wiped = new(_cluster, answered: false);
        wiped.OnBatch(_stream[0]);
        wiped.Flush();
        wiped.Do((role, effects) => role.OnRecall(new WitnessIndex(1), [forgotten], null, new Run(1), effects));
        wiped.Answer(1, 2, 3);
        wiped.OnAcks(forgotten);
        wiped.OnBatch(_stream[1]);
        wiped.Flush();

        Assert.NotNull(wiped.Out.LostMemory);
        Assert.Empty(wiped.Out.PeerAcks);
        Assert.Single(wiped.Journal.OfType<LostMemoryRecord>());
        Assert.Equal(_stream[0], Assert.Single(wiped.BatchRecords).Batch);

        wiped.Restart(hasCheckpoint);
        wiped.Answer(1, 2, 3);
        wiped.OnBatch(_stream[1], _stream[2]);
        wiped.Flush();
        Assert.True(wiped.Role.IsSilenced);
        Assert.Empty(wiped.Out.PeerAcks);
        Assert.Empty(wiped.Out.PublisherAcks);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W9_a_wiped_witness_acks_again_what_begins_two_days_later(bool isRestarted)
    {
        TestWitness wiped = Wiped();
        TestStream within = _cluster.Stream(incarnation: Noticed + TwoDays);
        TestStream beyond = _cluster.Stream(incarnation: Noticed + TwoDays + 1);
        Tick(wiped, Noticed + TwoDays);
        wiped.OnBatch(within.Append());
        Assert.True(wiped.Role.IsSilenced);

        if (isRestarted)
        {
            wiped.Restart(hasCheckpoint: true);
        }

        Tick(wiped, Noticed + TwoDays + 1);
        wiped.OnBatch(_stream[1], within[0], beyond.Append());
        wiped.Flush();

        Assert.False(wiped.Role.IsSilenced);
        Assert.Equal([beyond[0].Reference], wiped.AckLeaves.Select(leaf => leaf.Statement.Batch));
    }

    [Fact]
    public void W9_a_publisher_whose_old_stream_stands_still_is_told_once_a_new_one_would_help()
    {
        TestWitness wiped = Wiped();
        Tick(wiped, Noticed + TwoDays + (TwoDays / 4));
        wiped.OnBatch(_stream[0], _stream[1], _stream[1]);
        Assert.Empty(wiped.Out.Refusals);

        Tick(wiped, Noticed + TwoDays + (TwoDays / 4) + 1); // a publisher's clock may be behind
        wiped.OnBatch(_stream[2]);
        Assert.Empty(wiped.Out.Refusals);
        wiped.OnBatch(_stream[0], _stream[2]);

        Assert.All(wiped.Out.Refusals, refusal => Assert.Equal(RefusalReason.Retired, refusal.Refusal.Reason));
        Assert.Equal([_stream[0].Reference.Slot, _stream[2].Reference.Slot], wiped.Out.Refusals.Select(refusal => refusal.Refusal.Slot));
        wiped.OnCertificate(_cluster.Certify(_stream[0].Reference, null, 1, 2, 3));
        wiped.Flush();
        Assert.Equal(Sequence.Zero, wiped.Tip);
    }

    [Fact]
    public void W9_old_roots_do_not_make_it_forget_again_and_a_second_loss_does()
    {
        TestWitness wiped = Wiped();
        Tick(wiped, Noticed + 1000);
        wiped.OnAcks(Mine(run: 0, mark: 901));
        Assert.Single(wiped.Journal.OfType<LostMemoryRecord>());

        wiped.Restart(hasCheckpoint: true);
        wiped.OnAcks(Mine(run: 0, mark: 902));
        Assert.Single(wiped.Journal.OfType<LostMemoryRecord>());

        wiped.OnAcks(Mine(run: 100, mark: 1));
        Assert.Equal(2, wiped.Journal.OfType<LostMemoryRecord>().Count());
    }

    [Fact]
    public void W9_an_earlier_run_that_still_acks_keeps_the_one_that_took_its_place_silent()
    {
        TestWitness wiped = Wiped();
        TestStream beyond = _cluster.Stream(incarnation: Noticed + TwoDays + 1);
        Tick(wiped, Noticed + TwoDays + 1);
        wiped.OnBatch(beyond.Append());
        Assert.False(wiped.Role.IsSilenced);

        wiped.OnAcks(_cluster.Verify(_cluster.Bundle(0, new Run(0), new Mark(4), new AckStatement(beyond[0].Reference, Sequence.Zero))));

        Assert.True(wiped.Role.IsSilenced);
        Assert.Equal(2, wiped.Journal.OfType<LostMemoryRecord>().Count());
    }

    [Fact]
    public void W9_a_run_has_a_name_above_all_before_whatever_the_clock_says()
    {
        TestWitness witness = new(_cluster);
        witness.Restart();
        Assert.Equal(Run.At(5, 9), witness.Role.Memory.NextRun(5, 9));
        Assert.Equal(new Run(3), witness.Role.Memory.NextRun(0, 1));

        Run forgotten = Run.At(7, 1);
        witness.OnAcks(Mine(forgotten.Value, mark: 1));
        Assert.True(witness.Role.Memory.NextRun(6, 0) > forgotten);
    }

    [Fact]
    public void W9_runs_on_copies_of_one_disk_differ_in_name_though_the_clock_is_behind_it()
    {
        TestWitness witness = new(_cluster);
        witness.Restart();
        Run rolledBack = witness.Role.Memory.NextRun(0, 1);

        Assert.NotEqual(rolledBack, witness.Role.Memory.NextRun(0, 2));
    }

    [Theory]
    [InlineData(100, 1)]
    [InlineData(ulong.MaxValue, 0)]
    public void W9_who_has_its_key_cannot_fill_its_journal_with_losses(ulong run, ulong step)
    {
        TestWitness witness = new(_cluster);
        for (ulong i = 0; i < 10; i++)
        {
            witness.OnAcks(Mine(run + (i * step), mark: 1));
        }

        Assert.Single(witness.Journal.OfType<LostMemoryRecord>());
    }

    [Fact]
    public void W9_a_later_loss_takes_back_nothing_when_the_clock_went_back()
    {
        TestWitness wiped = Wiped();
        Tick(wiped, Noticed - 1000);
        wiped.OnAcks(Mine(run: 100, mark: 1));

        Assert.Equal(Noticed + TwoDays, wiped.Out.LostMemory?.Until);
    }

    [Fact]
    public void W9_a_forgotten_run_that_began_later_than_the_clock_says_counts_from_then()
    {
        TestWitness wiped = new(_cluster);
        Tick(wiped, 1000);
        wiped.OnAcks(Mine(Run.At(5000, 0).Value, mark: 1));

        Assert.Equal(5000 + TwoDays, wiped.Out.LostMemory?.Until);
    }

    [Fact]
    public void W9_a_peer_that_lost_its_memory_is_held_to_its_later_runs_whose_marks_begin_anew()
    {
        TestWitness witness = new(_cluster);
        AckStatement leaf = new(_stream[0].Reference, Sequence.Zero);
        witness.OnAcks(_cluster.Verify(_cluster.Bundle(2, new Run(8), new Mark(4), leaf)));
        witness.OnAcks(_cluster.Verify(_cluster.Bundle(2, new Run(7), new Mark(900), leaf)));
        witness.OnPeer(2);

        Assert.Equal(new Run(8), witness.Out.Recalls[^1].Bundle?.Root.Run);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W9_lost_memory_shows_at_any_time_in_acks_and_in_certificates(bool inCertificate)
    {
        TestWitness witness = new(_cluster);
        witness.OnBatch(_stream[0]);
        witness.Flush();
        witness.Forget();
        if (inCertificate)
        {
            witness.OnCertificate(CertifiedWithAForgottenAck(_stream[0].Reference));
        }
        else
        {
            witness.OnAcks(_cluster.Verify(_cluster.Bundle(0, new Run(55), new Mark(1), new AckStatement(_stream[2].Reference, Sequence.Zero))));
        }

        witness.OnBatch(_stream[1]);
        witness.OnPeer(1);
        witness.Flush();

        Assert.NotNull(witness.Out.LostMemory);
        Assert.Empty(witness.Out.PeerAcks);
        Assert.Empty(witness.Out.PeerResends);
    }

    [Fact]
    public void W9_lost_memory_shows_in_a_certificate_against_a_stored_slot_too()
    {
        TestWitness witness = new(_cluster);
        VerifiedCertificate stored = _cluster.Certify(_stream[0].Reference, null, 1, 2, 3);
        witness.OnBatch(_stream[0]);
        witness.OnCertificate(stored);
        witness.Flush();

        VerifiedCertificate other = CertifiedWithAForgottenAck(_stream.Batch(0, Ancestor.None, "other").Reference);
        witness.Do((role, effects) => role.Conflicts.OnStoredFork(stored, [_stream[0].Statement], other, effects));

        Assert.NotNull(witness.Out.LostMemory);
    }

    [Fact]
    public void W9_with_lost_memory_what_is_certified_is_still_stored()
    {
        TestWitness witness = new(_cluster);
        witness.OnAcks(_cluster.Verify(_cluster.Bundle(0, new Run(55), new Mark(1), new AckStatement(_stream[0].Reference, Sequence.Zero))));
        witness.OnBatch(_stream[0]);
        witness.OnCertificate(_cluster.Certify(_stream[0].Reference, null, 1, 2, 3));
        witness.Flush();

        Assert.Equal(Sequence.Zero, witness.Tip);
    }

    [Fact]
    public void W9_with_lost_memory_nothing_uncertified_is_fetched()
    {
        TestWitness witness = new(_cluster);
        witness.OnAcks(_cluster.Verify(_cluster.Bundle(0, new Run(55), new Mark(1), new AckStatement(_stream[2].Reference, Sequence.Zero))));
        witness.OnAcks(_cluster.Ack(1, _stream[0].Reference), _cluster.Ack(2, _stream[0].Reference));
        witness.OnTicks(200);

        Assert.Empty(witness.Out.Fetches);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W9_marks_up_to_the_last_one_replayed_are_remembered_and_one_above_is_not(bool hasCheckpoint)
    {
        TestWitness witness = new(_cluster);
        witness.OnBatch(_stream[0]);
        witness.Flush();
        Mark shown = witness.Out.PeerAcks[^1].Root.Mark;
        witness.Restart();
        witness.Restart(hasCheckpoint);

        witness.OnAcks(_cluster.Verify(_cluster.Bundle(0, new Run(1), shown, new AckStatement(_stream[0].Reference, Sequence.Zero))));
        Assert.False(witness.Role.IsSilenced);

        witness.OnAcks(_cluster.Verify(_cluster.Bundle(0, new Run(1), new Mark(shown.Value + 1), new AckStatement(_stream[0].Reference, Sequence.Zero))));
        Assert.True(witness.Role.IsSilenced);
    }

    /// <summary>A certificate that holds an ack of witness 0, from a run that it has no record of.</summary>
    [Fact]
    public void W9_of_six_witnesses_four_others_have_to_answer()
    {
        using TestCluster six = new(witnesses: 6); // f = 1: a quorum is four, and n − f are five
        TestWitness witness = new(six, answered: false);
        Tick(witness, 0);
        witness.Answer(1, 2, 3);
        Tick(witness, 1_000_000);
        Assert.True(witness.Role.IsAsking);

        witness.Answer(4);
        Tick(witness, 1_000_001);
        Assert.False(witness.Role.IsAsking);
    }

    [Fact]
    public void W9_a_root_of_this_run_above_its_last_commit_shows_a_snapshot_that_was_put_back_with_its_memory()
    {
        TestWitness witness = new(_cluster);
        witness.OnBatch(_stream[0]);
        witness.Flush();
        AckRootStatement last = Assert.Single(witness.Out.PeerAcks).Root;
        witness.OnAcks(Mine(last.Run.Value, last.Mark.Value));
        Assert.False(witness.Role.IsSilenced);
        witness.Forget();

        witness.Do((role, effects) => role.OnRecall(new WitnessIndex(1), Mine(last.Run.Value, last.Mark.Value + 1), null, null, effects));
        witness.OnBatch(_stream[1]);
        witness.Flush();

        Assert.True(witness.Role.IsSilenced);
        Assert.Empty(witness.Out.PeerAcks);
        Assert.Single(witness.Journal.OfType<LostMemoryRecord>());
    }

    private VerifiedCertificate CertifiedWithAForgottenAck(BatchRef batch)
    {
        VerifiedAck forgotten = _cluster.Verify(_cluster.Bundle(0, new Run(55), new Mark(1), new AckStatement(batch, batch.Sequence)))[0];
        VerifiedAck[] acks = [forgotten, _cluster.Ack(1, batch), _cluster.Ack(2, batch)];
        QuorumCertificate certificate = new(batch, _cluster.Committee.Epoch, [.. acks.Select(CertificateEntry.From)]);
        Assert.True(_cluster.Acks.TryVerify(certificate, out VerifiedCertificate? verified, out _));
        return verified;
    }

    /// <summary>Witness 0, which was shown at <see cref="Noticed"/> what it had acked in a run that it has no record of.</summary>
    private TestWitness Wiped()
    {
        TestWitness wiped = new(_cluster);
        Tick(wiped, Noticed);
        wiped.OnAcks(Mine(run: 0, mark: 3));
        return wiped;
    }

    private VerifiedAck[] Mine(ulong run, ulong mark) => _cluster.Verify(_cluster.Bundle(0, new Run(run), new Mark(mark), new AckStatement(_stream[0].Reference, Sequence.Zero)));

    private static void Tick(TestWitness witness, ulong now) => witness.Do((role, effects) => role.OnTick((long)now, effects));
}
