using Bft.Client.Tests.Support;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Publishing;

public sealed class PublisherRecoveryTests : IDisposable
{
    private static readonly StreamId Current = new(Sha256.Hash("a stream that begins now"u8));
    private readonly TestCluster _cluster = new();
    private readonly TemporaryFolder _data = new();
    private readonly TestStream _stream;
    private readonly SentFrames _sent = new();
    private PublisherJournal? _journal;

    public PublisherRecoveryTests()
    {
        Directory.CreateDirectory(_data.Path);
        _stream = _cluster.Stream(incarnation: 5);
    }

    public void Dispose()
    {
        _journal?.Dispose();
        _cluster.Dispose();
        _data.Dispose();
    }

    [Fact]
    public void P7_a_journal_is_continued_when_nobody_shows_more_than_it_holds()
    {
        PublisherRecovery runs = Runs(_stream.AppendMany(2));
        Show(runs, 0, _stream[0]);

        Assert.Equal(StartReason.Resumed, runs.Decide(nowMs: 1000));
        Assert.Equal([_stream[0].Reference, _stream[1].Reference], runs.Continue().Stream.Uncovered.Select(batch => batch.Reference));
    }

    [Fact]
    public void P7_a_journal_below_an_incarnation_that_was_shown_is_not_continued_and_the_next_is_above_both()
    {
        TestStream later = _cluster.Stream(incarnation: 8);
        PublisherRecovery runs = Runs(_stream.AppendMany(1));
        Show(runs, 0, later.Append());

        Assert.Equal(StartReason.JournalBehind, runs.Decide(nowMs: 1000));
        Assert.Equal(later.Header.Incarnation, runs.Succeed().Above);
    }

    [Fact]
    public void W11_what_a_refusal_shows_counts_by_key_and_topic()
    {
        PublisherRecovery runs = Runs(_stream.AppendMany(1));
        runs.OnShown(new WitnessIndex(0), [_cluster.Stream(publisher: 1, incarnation: 9).Append().Statement, _cluster.Stream(topic: "other", incarnation: 9).Append().Statement], null);
        Assert.Equal(StartReason.Resumed, runs.Decide(nowMs: 1000));

        runs.OnShown(new WitnessIndex(0), [_cluster.Stream(incarnation: 9).Append().Statement], null);
        Assert.Equal(StartReason.JournalBehind, runs.Decide(nowMs: 1000));
    }

    [Fact]
    public void P7_an_answer_that_nobody_asked_for_changes_nothing()
    {
        PublisherRecovery runs = Runs(_stream.AppendMany(1));
        VerifiedBatch shown = _cluster.Stream(incarnation: 9).Append();
        Assert.False(runs.TryStanding(new WitnessIndex(0), Standing([], shown)));
        Assert.Equal(StartReason.Resumed, runs.Decide(nowMs: 1000));

        Show(runs, 0, _stream[0]);
        Assert.False(runs.TryStanding(new WitnessIndex(0), Standing([], shown)));
        Assert.Equal(StartReason.Resumed, runs.Decide(nowMs: 1000));
    }

    [Fact]
    public void P7_a_new_incarnation_links_to_what_the_journal_proves_and_every_witness_is_given_that_proof()
    {
        VerifiedBatch[] batches = _stream.AppendMany(2);
        PublisherRecovery runs = Runs(batches, covered: batches[0]);
        runs.OnConnected(new WitnessIndex(0));
        Show(runs, 0, _cluster.Stream(incarnation: 8).Append());

        Assert.Equal(Ancestor.Link(_stream.Header.Incarnation, Sequence.Zero, batches[0].Digest), runs.Succeed().Link);
        runs.OnConnected(new WitnessIndex(2)); // W1: it acks nothing without

        Assert.Equal([0, 2], _sent.Frames.Where(sent => sent.Frame is CertifiedFrame).Select(sent => sent.To.Value));
    }

    [Fact]
    public void P7_what_is_not_certified_is_sent_again_beside_the_new_one_and_what_is_of_no_use_is_given_back()
    {
        PublisherRecovery runs = Runs(_stream.AppendMany(2));
        SharedBody[] bodies = [.. runs.Held.Select(batch => (SharedBody)batch.BodyOwner!)];
        runs.OnConnected(new WitnessIndex(0));
        Show(runs, 0, _stream.Batch(1, Ancestor.Previous(_stream[0].Digest), "another in its slot")); // a copied key: neither is carried on
        Assert.Equal(StartReason.JournalBehind, runs.Decide(nowMs: 1000));
        runs.Succeed();

        runs.FinishShown(Current);

        Assert.Equal([_stream[0].Reference.Slot], _sent.Batches.Select(sent => sent.Slot));
        Assert.Equal([false, true], bodies.Select(SharedBodies.IsGivenBack));
        runs.FinishShown(Current); // another witness has answered
        Assert.Single(_sent.Batches);
        runs.End();
        Assert.True(SharedBodies.IsGivenBack(bodies[0]));
    }

    [Fact]
    public void P6_when_a_stream_is_left_all_witnesses_are_asked_again()
    {
        PublisherRecovery runs = Runs([]);
        foreach (int witness in _cluster.Quorum)
        {
            Show(runs, witness);
        }

        Assert.True(runs.IsAnswered);
        runs.Leave(new(_cluster.Committee, _stream.Header, _stream.Signer, new PublisherTimeouts()), covered: null);
        Assert.False(runs.IsAnswered);
    }

    [Fact]
    public void P6_a_new_incarnation_links_to_what_is_covered_of_the_one_that_is_left()
    {
        PublisherRecovery runs = Runs([]);
        VerifiedBatch covered = _stream.Append();

        runs.Leave(new(_cluster.Committee, _stream.Header, _stream.Signer, new PublisherTimeouts()), _cluster.Certify(covered.Reference));

        Assert.Equal(Ancestor.Link(_stream.Header.Incarnation, Sequence.Zero, covered.Digest), runs.Succeed().Link);
    }

    [Fact]
    public void P7_who_is_connected_and_has_not_answered_is_asked_again()
    {
        PublisherRecovery runs = Runs([]);
        Array.ForEach([0, 1, 2], witness => runs.OnConnected(new WitnessIndex(witness)));
        Show(runs, 0);
        runs.OnDisconnected(new WitnessIndex(2));
        _sent.Frames.Clear();
        for (int tick = 0; tick < PublisherTimeouts.Default.ResendFirstTicks; tick++)
        {
            runs.OnTick();
        }

        Assert.Equal([(1, new InquiryFrame(_stream.Header.Topic))], _sent.Frames.Select(sent => (sent.To.Value, sent.Frame)));
    }

    [Fact]
    public void P5_what_a_new_incarnation_links_to_is_handed_on_until_n_minus_f_witnesses_show_it()
    {
        PublisherRecovery runs = Runs([]);
        VerifiedBatch batch = _stream.Append();
        QuorumCertificate tip = _cluster.Certify(batch.Reference).Certificate;
        Array.ForEach([0, 1, 2, 3], witness => runs.OnConnected(new WitnessIndex(witness)));
        Show(runs, 0, [tip], batch);
        runs.Succeed();
        runs.FinishShown(Current);
        Assert.Equal([1, 2, 3], HandedTo(PublisherTimeouts.Default.HandOverTicks));

        Show(runs, 1, [tip], batch);
        Show(runs, 2, [tip], batch);

        Assert.Empty(HandedTo(PublisherTimeouts.Default.ResendMaxTicks));

        int[] HandedTo(int ticks)
        {
            _sent.Frames.Clear();
            for (int tick = 0; tick < ticks; tick++)
            {
                runs.OnTick();
            }

            return [.. _sent.Frames.Where(sent => sent.Frame is CertifiedFrame).Select(sent => sent.To.Value)];
        }
    }

    [Fact]
    public void P7_a_start_that_ends_before_it_is_answered_gives_back_what_the_journal_held()
    {
        PublisherRecovery runs = Runs(_stream.AppendMany(2));
        SharedBody[] bodies = [.. runs.Held.Select(batch => (SharedBody)batch.BodyOwner!)];

        runs.End();

        Assert.Equal([true, true], bodies.Select(SharedBodies.IsGivenBack));
    }

    [Fact]
    public void P6_a_refused_batch_is_not_fetched_from_a_witness_that_shows_it()
    {
        VerifiedBatch refused = _cluster.Stream(incarnation: 2).Append();
        using (PublisherJournal journal = Open())
        {
            journal.RefuseFrom(refused.Reference.Slot);
            journal.Flush();
        }

        PublisherRecovery runs = Runs([]);
        Show(runs, 0, refused, _stream.Append());
        runs.FinishShown(Current);

        Assert.Equal([_stream.Id], runs.Finishing.Select(role => role.Header.Id));
    }

    [Fact]
    public void P7_the_stream_that_goes_on_is_not_finished_beside_itself()
    {
        PublisherRecovery runs = Runs(_stream.AppendMany(1));
        runs.OnConnected(new WitnessIndex(0));
        runs.Continue();
        Show(runs, 0, _stream[0]);
        _sent.Frames.Clear();

        runs.FinishShown(_stream.Id);

        Assert.Empty(_sent.Frames);
    }

    /// <summary>A start that finds these in its journal.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void P7_a_certified_journal_that_no_witness_knows_of_is_set_aside_and_its_certificate_is_not_shown(bool isShown)
    {
        PublisherRecovery runs = Runs(_stream.AppendMany(2), covered: _stream[0]);
        Show(runs, 0, isShown ? [_stream[0]] : []);

        StartReason reason = runs.Decide(nowMs: 1000);
        IReadOnlyList<VerifiedBatch> again = runs.TakeRepeated(reason);

        Assert.Equal(isShown ? [] : [_stream[1].Reference], again.Select(batch => batch.Reference));
        Assert.Equal(isShown ? StartReason.Resumed : StartReason.ClusterReset, reason);
        (Incarnation above, Ancestor link) = runs.Succeed();
        Assert.Equal(_stream.Header.Incarnation, above);
        Assert.Equal(isShown, link != default);
    }

    private PublisherRecovery Runs(VerifiedBatch[] batches, VerifiedBatch? covered = null)
    {
        using (PublisherJournal journal = Open())
        {
            journal.Append(_stream.Header.Incarnation);
            Array.ForEach(batches, batch => journal.Append(SharedBodies.Owned(_cluster, batch)));
            if (covered is not null)
            {
                journal.Append(_cluster.Certify(covered.Reference));
            }

            journal.Flush();
        }

        _journal = Open();
        return new PublisherRecovery(_cluster.Committee, _stream.Header.Topic, _stream.Signer, Ed25519.Instance, new PublisherTimeouts(), _journal, _cluster.Acks, _sent);
    }

    /// <summary>Another incarnation would have to be above it, and no witness would take that for days. One witness may keep such a run alone, and show it for ever.</summary>
    [Theory]
    [InlineData(1, false, false)]
    [InlineData(2, false, true)]
    [InlineData(0, true, true)]
    public void P7_a_run_of_a_clock_far_ahead_goes_on_when_a_correct_witness_knows_of_it(int witnesses, bool isCertified, bool goesOn)
    {
        TestStream ahead = _cluster.Stream(incarnation: Incarnation.AheadMax + 10);
        VerifiedBatch[] batches = ahead.AppendMany(2);
        using (PublisherJournal journal = Open())
        {
            journal.Append(ahead.Header.Incarnation);
            Array.ForEach(batches, batch => journal.Append(SharedBodies.Owned(_cluster, batch)));
            if (isCertified)
            {
                journal.Append(_cluster.Certify(batches[0].Reference));
            }

            journal.Flush();
        }

        _journal = Open();
        PublisherRecovery runs = new(_cluster.Committee, ahead.Header.Topic, ahead.Signer, Ed25519.Instance, new PublisherTimeouts(), _journal, _cluster.Acks, _sent);
        for (int witness = 0; witness < witnesses; witness++)
        {
            Show(runs, witness, batches[0]);
        }

        StartReason reason = runs.Decide(nowMs: 0);
        Assert.Equal(goesOn, runs.TakeRepeated(reason).Count == 0);
        Assert.Equal(goesOn ? StartReason.Resumed : StartReason.ClockAhead, reason);
        Assert.Equal(goesOn, runs.Succeed().Above >= ahead.Header.Incarnation);
    }

    private PublisherJournal Open() => PublisherJournal.Open(FileDisk.At(_data.Path), new JournalId(7));

    private void Show(PublisherRecovery runs, int witness, params VerifiedBatch[] originals) => Show(runs, witness, [], originals);

    private void Show(PublisherRecovery runs, int witness, QuorumCertificate[] tips, params VerifiedBatch[] originals)
    {
        runs.OnConnected(new WitnessIndex(witness));
        Assert.True(runs.TryStanding(new WitnessIndex(witness), Standing(tips, originals)));
    }

    private CheckedStanding Standing(QuorumCertificate[] tips, params VerifiedBatch[] originals) =>
        CheckedStanding.Check(_stream.Signer.PublicKey, _stream.Header.Topic, [.. originals.Select(batch => SignedStatement.From(batch.Statement))], tips, _cluster.Batches, _cluster.Acks);
}
