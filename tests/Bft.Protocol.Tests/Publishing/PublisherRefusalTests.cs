using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Roles;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Tests.Publishing;

public sealed class PublisherRefusalTests : PublisherFixture
{
    [Fact]
    public void P6_our_signature_on_another_batch_in_our_slot_is_a_lost_journal()
    {
        VerifiedBatch ours = Durable(1)[0];
        VerifiedBatch other = Other(0, Ancestor.None);
        Connect(0, 1);

        Refuse(2, ours, RefusalReason.Conflict, other.Statement);

        JournalLost lost = Assert.IsType<JournalLost>(Effects.End);
        Assert.Equal(ours.Reference, lost.Ours?.Reference);
        Assert.Equal(other.Reference, lost.Shown?.Reference);
        Assert.Equal(WaitReason.Ended, Role.WhyMustWait(1));
        Assert.Throws<InvalidOperationException>(() => Submit());

        // Nothing more leaves: it would only prove our own key faulty.
        Tick(100);
        Role.OnConnected(W(3), Effects);
        Ack(ours, 0, 1, 3);
        Assert.Empty(Effects.Sends);
        Assert.Empty(Effects.HandOvers);
    }

    [Fact]
    public void P6_our_signature_where_we_signed_nothing_is_a_lost_journal()
    {
        VerifiedBatch ours = Durable(1)[0];
        VerifiedBatch forgotten = Other(1, Ancestor.Previous(ours.Digest));

        Refuse(2, ours, RefusalReason.Conflict, forgotten.Statement);

        JournalLost lost = Assert.IsType<JournalLost>(Effects.End);
        Assert.Null(lost.Ours);
        Assert.Equal(forgotten.Reference, lost.Shown?.Reference);
    }

    [Fact]
    public void P6_what_a_witness_shows_of_another_stream_says_nothing_of_this_one()
    {
        VerifiedBatch ours = Durable(1)[0];
        VerifiedBatch theirs = Cluster.Stream(topic: "another").Append();

        Role.OnCertificate(Cluster.Certify(theirs.Reference), Effects);
        Refuse(2, theirs, RefusalReason.Conflict, Other(0, Ancestor.None).Statement);

        Assert.Null(Role.End);
        Assert.Equal([PublisherIgnored.OtherStream, PublisherIgnored.OtherStream], Effects.Ignored);
        Assert.NotEqual(ours.Reference.Stream, theirs.Reference.Stream);
    }

    [Fact]
    public void P6_after_a_lost_journal_no_certificate_is_handed_over()
    {
        VerifiedBatch[] ours = Durable(2);
        Connect(0, 1, 2, 3);
        Ack(ours[0], 0, 1, 2);
        Refuse(3, ours[1], RefusalReason.Conflict, Other(1, Ancestor.Previous(ours[0].Digest)).Statement);

        Tick(100);

        Assert.Empty(Effects.HandOvers);
    }

    [Fact]
    public void P6_a_certificate_for_what_we_did_not_sign_is_a_lost_journal()
    {
        VerifiedBatch ours = Durable(1)[0];
        VerifiedCertificate tip = Cluster.Certify(Other(7, Ancestor.Previous(ours.Digest)).Reference);

        Role.OnRefusal(W(1), Checked(new Refusal(ours.Reference.Slot, RefusalReason.BelowFloor, Certificate: tip.Certificate)), Effects);

        JournalLost lost = Assert.IsType<JournalLost>(Effects.End);
        Assert.Equal(tip.Batch, lost.Certificate?.Batch);
    }

    [Fact]
    public void P6_a_batch_whose_certificate_retention_has_deleted_is_sent_again_in_a_new_incarnation()
    {
        VerifiedBatch[] ours = Durable(2);
        Refusal gone = new(ours[0].Reference.Slot, RefusalReason.BelowFloor, Certificate: Cluster.Certify(ours[1].Reference).Certificate);

        Role.OnRefusal(W(1), Checked(gone), Effects);
        Assert.Null(Effects.End);
        Role.OnRefusal(W(2), Checked(gone), Effects);

        Assert.IsType<NewIncarnationNeeded>(Effects.End);
    }

    [Fact]
    public void P6_a_refusal_that_proves_nothing_is_not_believed()
    {
        VerifiedBatch ours = Durable(1)[0];
        VerifiedBatch foreign = Cluster.Stream(publisher: 1).Append();
        VerifiedBatch olderRun = Cluster.Stream(incarnation: 0).Append();
        SignedStatement forged = SignedStatement.From(Other(0, Ancestor.None).Statement) with { Signature = ours.Statement.Signature };

        Refuse(0, ours, RefusalReason.Conflict, original: null);
        Refuse(1, ours, RefusalReason.Conflict, foreign.Statement);
        Refuse(2, ours, RefusalReason.Conflict, olderRun.Statement);
        Refuse(3, ours, RefusalReason.Conflict, ours.Statement);
        Role.OnRefusal(W(0), Checked(new Refusal(ours.Reference.Slot, RefusalReason.Conflict, forged)), Effects);

        Assert.Null(Role.End);
        Assert.Empty(Effects.Refused);
        Assert.Equal(5, Effects.Ignored.Count(reason => reason == PublisherIgnored.ProvesNothing));
    }

    [Fact]
    public void P6_a_bad_certificate_in_a_refusal_is_left_out()
    {
        VerifiedBatch ours = Durable(1)[0];
        QuorumCertificate whole = Cluster.Certify(ours.Reference).Certificate;
        QuorumCertificate underQuorum = new(whole.Batch, whole.Epoch, [.. whole.Entries.Take(2)]);

        CheckedRefusal refusal = Checked(new Refusal(ours.Reference.Slot, RefusalReason.Conflict, Certificate: underQuorum));

        Assert.Null(refusal.Certificate);
    }

    [Fact]
    public void P6_of_the_live_originals_in_a_refusal_those_that_are_signed_are_taken()
    {
        VerifiedBatch ours = Durable(1)[0];
        SignedStatement live = SignedStatement.From(ours.Statement);

        CheckedRefusal refusal = Checked(new Refusal(ours.Reference.Slot, RefusalReason.Full) { Live = [live with { Signature = default }, live] });

        Assert.Equal([ours.Reference], refusal.Live.Select(original => original.Reference));
    }

    [Fact]
    public void P6_the_certificate_in_a_refusal_covers()
    {
        VerifiedBatch ours = Durable(1)[0];

        Role.OnRefusal(W(0), Checked(new Refusal(ours.Reference.Slot, RefusalReason.Conflict, Certificate: Cluster.Certify(ours.Reference).Certificate)), Effects);

        Assert.Equal([0ul], Covered());
        Assert.Null(Role.End);
    }

    [Fact]
    public void P6_f_plus_1_permanent_refusals_are_an_error_and_fewer_are_not()
    {
        VerifiedBatch ours = Durable(1)[0];

        Refuse(3, ours, RefusalReason.NotAllowed);
        Refuse(3, ours, RefusalReason.NotAllowed);
        Assert.Empty(Effects.Refused);

        Refuse(1, ours, RefusalReason.NotAllowed);
        Assert.Equal([new BatchRefused(ours.Sequence, RefusalReason.NotAllowed)], Effects.Refused);
        Refuse(0, ours, RefusalReason.NotAllowed);
        Assert.Single(Effects.Refused);
        Assert.Null(Role.End);
    }

    [Theory]
    [InlineData(RefusalReason.Malformed)]
    [InlineData(RefusalReason.NotAllowed)]
    [InlineData(RefusalReason.OverLimit)]
    [InlineData(RefusalReason.BadSignature)]
    [InlineData(RefusalReason.OtherCluster)]
    [InlineData(RefusalReason.ProvenFaulty)]
    [InlineData(RefusalReason.UnknownTopic)]
    public void P6_these_reasons_are_permanent(RefusalReason reason)
    {
        VerifiedBatch ours = Durable(1)[0];

        Refuse(0, ours, reason);
        Refuse(1, ours, reason);

        Assert.Equal([new BatchRefused(ours.Sequence, reason)], Effects.Refused);
    }

    [Fact]
    public void P6_faulty_witnesses_cannot_hide_the_limit_of_a_guest()
    {
        using TestCluster seven = new(7);
        SentBatch sent = new(seven.Stream(0, "orders").Append());
        Refusal lie = new(default, RefusalReason.OverLimit) { Limit = ExceededLimit.KeyStreams };
        sent.OnRefused(W(0), lie, enough: 3);
        sent.OnRefused(W(1), lie with { Limit = ExceededLimit.GuestStreams }, enough: 3);

        Assert.Equal(ExceededLimit.GuestStreams, sent.OnRefused(W(2), lie, enough: 3)?.Limit);
    }

    [Fact]
    public void P6_of_several_reasons_the_most_frequent_is_told()
    {
        using TestCluster seven = new(7);
        PublisherRole role = new(seven.Committee, new StreamHeader(seven.Committee.Cluster, Signer.PublicKey, Header.Topic, Header.Incarnation), Signer, Patience);
        role.Continue();
        (BodyDescription description, byte[] body) = TestStream.Body(seven.Committee.Limits, "m");
        VerifiedBatch ours = role.Submit(description, body, null, Effects);
        role.OnDurable(ours.Sequence, Effects);
        foreach ((int witness, RefusalReason reason) in new[] { RefusalReason.Malformed, RefusalReason.OverLimit, RefusalReason.OverLimit }.Index())
        {
            role.OnRefusal(W(witness), CheckedRefusal.Check(new Refusal(ours.Reference.Slot, reason), seven.Batches, seven.Acks), Effects);
        }

        Assert.Equal([new BatchRefused(ours.Sequence, RefusalReason.OverLimit)], Effects.Refused);
    }

    [Fact]
    public void P6_refusals_of_what_is_covered_are_no_error()
    {
        VerifiedBatch[] batches = Durable(2);
        Role.OnCertificate(Cluster.Certify(batches[1].Reference), Effects);

        Refuse(0, batches[1], RefusalReason.NotAllowed);
        Refuse(1, batches[1], RefusalReason.NotAllowed);

        Assert.Empty(Effects.Refused);
    }

    [Fact]
    public void P6_a_late_refusal_that_shows_our_original_is_no_lost_journal()
    {
        VerifiedBatch ours = Durable(1)[0];
        Ack(ours, 0, 1, 2);

        Refuse(3, ours, RefusalReason.Conflict, ours.Statement);

        Assert.Null(Role.End);
    }

    [Fact]
    public void P6_retriable_refusals_are_no_error()
    {
        VerifiedBatch ours = Durable(1)[0];

        foreach (int witness in Enumerable.Range(0, 4))
        {
            Refuse(witness, ours, RefusalReason.OutOfWindow);
            Refuse(witness, ours, RefusalReason.ShuttingDown);
            Refuse(witness, ours, RefusalReason.TooFarAhead);
        }

        Assert.Empty(Effects.Refused);
        Assert.Null(Role.End);
    }

    [Fact]
    public void P6_retired_by_f_plus_1_calls_for_a_new_incarnation()
    {
        VerifiedBatch ours = Durable(1)[0];

        Refuse(0, ours, RefusalReason.Retired);
        Assert.Null(Role.End);

        Refuse(1, ours, RefusalReason.Retired);
        Assert.Equal(new NewIncarnationNeeded(RefusalReason.Retired), Effects.End);
        Assert.Equal(WaitReason.Ended, Role.WhyMustWait(1));

        // What is under way may still be covered.
        Ack(ours, 0, 1, 2);
        Assert.Equal([0ul], Covered());
    }

    [Fact]
    public void P6_retired_by_one_calls_for_a_new_incarnation_when_nothing_is_covered_in_time()
    {
        VerifiedBatch[] batches = Durable(2);

        Refuse(0, batches[1], RefusalReason.Full);
        Tick(Patience.RetiredTicks - 1);
        Ack(batches[0], 1, 2, 3);
        Tick(Patience.RetiredTicks);
        Assert.Null(Role.End);

        Refuse(0, batches[1], RefusalReason.Full);
        Tick(Patience.RetiredTicks - 1);
        Assert.Null(Role.End);
        Tick(1);
        Assert.Equal(new NewIncarnationNeeded(RefusalReason.Full), Role.End);
    }

    [Fact]
    public void P6_a_call_that_is_repeated_does_not_put_off_the_time_out()
    {
        VerifiedBatch ours = Durable(1)[0];

        Refuse(0, ours, RefusalReason.Full);
        Tick(Patience.RetiredTicks - 1);
        Refuse(0, ours, RefusalReason.Full);
        Tick(1);

        Assert.Equal(new NewIncarnationNeeded(RefusalReason.Full), Role.End);
    }

    [Fact]
    public void P6_a_lost_journal_is_said_even_after_a_retired_incarnation()
    {
        VerifiedBatch ours = Durable(1)[0];
        Refuse(0, ours, RefusalReason.Retired);
        Refuse(1, ours, RefusalReason.Retired);

        Refuse(2, ours, RefusalReason.Conflict, Other(0, Ancestor.None).Statement);

        Assert.IsType<JournalLost>(Role.End);
    }

    [Fact]
    public void P6_a_retired_incarnation_is_not_said_after_a_lost_journal()
    {
        VerifiedBatch ours = Durable(1)[0];
        Refuse(2, ours, RefusalReason.Conflict, Other(0, Ancestor.None).Statement);

        Refuse(0, ours, RefusalReason.Retired);
        Refuse(1, ours, RefusalReason.Retired);

        Assert.IsType<JournalLost>(Role.End);
    }

    [Fact]
    public void P6_what_was_submitted_is_still_sent_after_a_new_incarnation_was_called_for()
    {
        VerifiedBatch ours = Durable(1)[0];
        Refuse(0, ours, RefusalReason.Full);
        Refuse(1, ours, RefusalReason.Full);
        Effects.Clear();

        Role.OnConnected(W(2), Effects);

        Assert.Equal([0ul], SentTo(2));
    }

    private CheckedRefusal Checked(Refusal refusal) => CheckedRefusal.Check(refusal, Cluster.Batches, Cluster.Acks);

    private void Refuse(int witness, VerifiedBatch batch, RefusalReason reason, VerifiedStatement? original = null) =>
        Role.OnRefusal(W(witness), Checked(new Refusal(batch.Reference.Slot, reason, original is null ? null : SignedStatement.From(original))), Effects);
}
