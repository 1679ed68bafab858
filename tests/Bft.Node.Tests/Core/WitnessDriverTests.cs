using Bft.Configuration;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Node.Tests.Core;

/// <summary>The driver with nobody around it: inputs in, commits performed when the test says so.</summary>
public sealed class WitnessDriverTests : IDisposable
{
    private static readonly WitnessIndex Self = new(0);
    private static readonly Run Run = new(5);

    private readonly TestCluster _cluster = new();
    private readonly TestStream _stream;
    private readonly Sent _sent = new();
    private readonly WitnessRole _role;
    private readonly WitnessJournal _journal;
    private readonly WitnessDriver _driver;
    private long _now = 1_000_000;

    public WitnessDriverTests()
    {
        _stream = _cluster.Stream();
        BatchStore store = new();
        _role = new WitnessRole(_cluster.Committee, Self, _cluster.SignerOf(Self), NodeLimits.Default);
        _journal = WitnessJournal.Open(new SimulatedDisk(), new JournalOptions { NewId = new JournalId(7), SegmentBytes = 64 * 1024 }, _cluster.Committee, Self, Ed25519.Instance, _role, store);
        _driver = new WitnessDriver(_role, _journal, store, _sent);
        _driver.Start(Run);
        Tick(1);
        for (int peer = 1; peer < CommitteeSize.Min; peer++)
        {
            _driver.Apply(new RecallInput(new WitnessIndex(peer), [], null, Run));
        }

        Commit();
        _sent.Clear();
    }

    public void Dispose()
    {
        _journal.Dispose();
        _cluster.Dispose();
    }

    [Fact]
    public void S2_a_clean_stop_records_how_long_the_witness_has_run()
    {
        _driver.Tick(_now + 5000);
        Assert.Equal(0, _journal.Journal.PendingBytes);

        _driver.Seal(isProof: true);

        // A clock that the last commit lacked would be appended now.
        _journal.RecordClock();
        Assert.Equal(0, _journal.Journal.PendingBytes);
    }

    [Fact]
    public void W1_an_ack_leaves_when_the_commit_of_its_record_was_performed_and_not_before()
    {
        _driver.Apply(new BatchInput(_stream.Append()));
        JournalCommit commit = _driver.Seal()!;
        commit.Perform();
        Assert.Empty(_sent.Publishers);
        Assert.Empty(_sent.Peers);

        _driver.OnDurable(commit);

        Assert.IsType<AcksFrame>(Assert.Single(_sent.Publishers));
        Assert.IsType<AcksFrame>(Assert.Single(_sent.Peers));
        Assert.Equal(new Mark(commit.Mark), _driver.DurableMark);
    }

    [Fact]
    public void W1_an_answer_waits_until_all_that_it_may_reveal_is_durable()
    {
        List<string> told = [];
        _driver.Apply(Inquiry("before"));
        Assert.Equal(["before"], told);

        _driver.Apply(new BatchInput(_stream.Append()));
        _driver.Apply(Inquiry("while it waits"));
        JournalCommit commit = _driver.Seal()!;
        _driver.Apply(Inquiry("while it is flushed"));
        Assert.Equal(["before"], told);

        commit.Perform();
        _driver.OnDurable(commit);
        Assert.Equal(["before", "while it waits", "while it is flushed"], told);

        InquiryInput Inquiry(string name) => new(_stream.Header.Topic, _stream.Header.Publisher, (_, _) => told.Add(name));
    }

    [Fact]
    public void P7_bodies_are_for_who_published_them()
    {
        _driver.Apply(new BatchInput(_stream.Append()));
        Commit();
        FetchFrame fetch = new(_stream.Id, Sequence.Zero, Sequence.Zero, WithBodies: true);
        List<IPublishReply> others = [];
        List<IPublishReply> own = [];

        _driver.Apply(new OwnBodiesInput(fetch, _cluster.Stream(publisher: 1).Header.Publisher, 1024, (reply, _) => others.Add(reply)));
        _driver.Apply(new OwnBodiesInput(fetch, _stream.Header.Publisher, 1024, (reply, _) => own.Add(reply)));

        Assert.Empty(others);
        Assert.Equal(_stream[0].Body.ToArray(), Assert.IsType<BodyFrame>(Assert.Single(own)).Body.ToArray());
    }

    [Fact]
    public async Task Answers_are_charged_for_when_they_are_made()
    {
        _driver.Apply(new BatchInput(_stream.Append()));
        Commit();
        ClusterFile cluster = PolicyFile.Of(_cluster, "  \"*\": {}\nsharing:\n  bytesPerSecond: 10\n");
        FetchFrame fetch = new(_stream.Id, Sequence.Zero, Sequence.Zero, WithBodies: true);
        PublicKey publisher = _stream.Header.Publisher;

        foreach ((CoreInput question, bool isAnswered) in ((CoreInput, bool)[])
        [
            (new OwnBodiesInput(fetch with { From = new Sequence(7), To = new Sequence(9) }, publisher, 1024, (_, _) => { }), false),
            (new OwnBodiesInput(fetch, publisher, 1024, (_, _) => { }), true),
            (new InquiryInput(_stream.Header.Topic, publisher, (_, _) => { }), true),
        ])
        {
            AdmissionQueue admissions = new(() => cluster, new AdmissionBound(1_000_000, 1_000_000), TimeProvider.System);
            question.Grant = await admissions.AskAsync(publisher, new PublishCost(1, 1), after: null, default);
            _driver.Apply(question);

            using AdmissionQueue.Admission next = await admissions.AskAsync(publisher, new PublishCost(1, 1), after: null, default);
            Assert.Equal(isAnswered, !next.Given.IsCompleted);
        }
    }

    [Fact]
    public void What_a_batch_holds_is_given_back_when_it_is_durable_and_at_once_when_it_says_nothing_new()
    {
        Held body = new();
        Held turn = new();
        Held again = new();
        VerifiedBatch batch = _cluster.WithOwner(_stream.Append(), body);
        _driver.Apply(new BatchInput(batch) { Grant = turn });
        JournalCommit commit = _driver.Seal()!;
        commit.Perform();
        Assert.False(body.IsOver || turn.IsOver);

        _driver.OnDurable(commit);
        Assert.True(body.IsOver && turn.IsOver);

        Held repeated = new();
        _driver.Apply(new BatchInput(_cluster.WithOwner(_stream[0], repeated)) { Grant = again });
        Assert.True(again.IsOver && repeated.IsOver);
    }

    [Fact]
    public void W4_what_waits_for_its_predecessor_keeps_its_memory()
    {
        VerifiedBatch first = _stream.Append();
        Held body = new();
        _driver.Apply(new BatchInput(_cluster.WithOwner(_stream.Append(), body)));
        Assert.False(body.IsOver);

        _driver.Apply(new BatchInput(first));
        Assert.False(body.IsOver);

        Commit();
        Assert.True(body.IsOver);
    }

    [Fact]
    public void W7_the_peers_acks_of_a_lone_commit_wait_and_W9_its_root_is_told_with_a_heartbeat_when_they_were_needless()
    {
        _driver.Apply(new BatchInput(_stream.Append()));
        Commit(isAlone: true);
        Assert.Single(_sent.Publishers);
        Assert.Empty(_sent.Peers);
        Assert.True(_driver.IsDelayingAcks);

        _driver.Apply(new CertificateInput(_cluster.Certify(_stream[0].Reference, from: null, 1, 2, 3), []));
        Commit(isAlone: true);
        Assert.False(_driver.IsDelayingAcks);
        Assert.DoesNotContain(_sent.Peers, frame => frame is AcksFrame);

        Tick(100);
        Assert.Single(_sent.Peers, frame => frame is AcksFrame);
        Assert.Single(_sent.Publishers, frame => frame is TipFrame); // P5: it looks at its tips once in a tick
    }

    [Fact]
    public void W7_acks_stay_untold_while_each_batch_brings_the_last_certificate_and_the_last_ones_are_told()
    {
        _driver.Apply(new BatchInput(_stream.Append()));
        Commit(isAlone: true);
        for (int i = 0; i < 5; i++)
        {
            _driver.Apply(new CertificateInput(_cluster.Certify(_stream[i].Reference, from: null, 1, 2, 3), []));
            _driver.Apply(new BatchInput(_stream.Append()));
            Commit(isAlone: true);
            Tick(1);
            Assert.True(_driver.IsDelayingAcks);
        }

        _sent.Peers.Clear();
        Tick(1);

        Assert.False(_driver.IsDelayingAcks);
        Assert.Contains(_sent.Peers, frame => frame is AcksFrame);
    }

    [Fact]
    public void W9_acks_that_came_late_are_remembered_for_the_peer_that_signed_them()
    {
        VerifiedBatch batch = _stream.Append();
        AckBundle late = _cluster.Bundle(1, new Run(3), new Mark(8), new AckStatement(batch.Reference, Sequence.Zero));
        _driver.Apply(new HeartbeatInput(new WitnessIndex(1), null, null, _cluster.Verify(late)));

        _driver.Apply(new RecallInput(new WitnessIndex(1), [], asks: new Run(4), answers: null));
        Commit();

        RecallFrame answer = Assert.IsType<RecallFrame>(_sent.Peers.First(frame => frame is RecallFrame));
        Assert.True(AckBundle.TryParse(_cluster.Committee.Cluster, answer.Bundle.Span, out AckBundle? held));
        Assert.Equal((late.Root, new Run(4)), (held.Root, answer.Answers));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(ulong.MaxValue)] // whoever has its key names runs as he likes
    public void W9_nothing_that_was_held_is_told_once_memory_is_lost(ulong run)
    {
        _driver.Apply(new BatchInput(_stream.Append()));
        Commit(isAlone: true);
        AckBundle forgotten = _cluster.Bundle(Self.Value, new Run(run), new Mark(9), new AckStatement(_stream[0].Reference, Sequence.Zero));

        _driver.Apply(new RecallInput(new WitnessIndex(1), _cluster.Verify(forgotten), null, null));
        Tick(100);

        Assert.Equal(WitnessState.NotAcking, _driver.State);
        Assert.DoesNotContain(_sent.Peers, frame => frame is AcksFrame);
        Assert.Contains(_sent.Lines, line => line.Contains("DATA LOSS", StringComparison.Ordinal));
    }

    [Fact]
    public void W9_two_days_after_memory_was_lost_it_says_that_it_acks_again()
    {
        _driver.Apply(new RecallInput(new WitnessIndex(1), _cluster.Verify(_cluster.Bundle(Self.Value, new Run(0), new Mark(9), new AckStatement(_stream.Append().Reference, Sequence.Zero))), null, null));
        _driver.Tick(_now + 172_800_000);
        Assert.Equal(WitnessState.NotAcking, _driver.State);

        _driver.Tick(_now + 172_800_001);
        Assert.Equal(WitnessState.Serving, _driver.State);
        Assert.Contains(_sent.Lines, line => line.StartsWith("The waiting period after the data loss is over", StringComparison.Ordinal));
    }

    [Fact]
    public void W9_a_later_loss_is_logged_though_it_is_silent_already()
    {
        AckStatement leaf = new(_stream.Append().Reference, Sequence.Zero);
        foreach (ulong run in (ulong[])[0, 100])
        {
            _driver.Apply(new RecallInput(new WitnessIndex(1), _cluster.Verify(_cluster.Bundle(Self.Value, new Run(run), new Mark(9), leaf)), null, null));
        }

        Assert.Equal(2, _sent.Lines.Count(line => line.StartsWith("DATA LOSS", StringComparison.Ordinal)));
    }

    [Fact]
    public void C2_a_certificate_that_leads_down_to_another_batch_than_the_stored_tip_convicts_who_signed_both()
    {
        int[] signers = [1, 2, 3];
        VerifiedBatch beside = _stream.Batch(0, Ancestor.None, "beside");
        VerifiedBatch above = _stream.Batch(1, Ancestor.Previous(beside.Digest), "above it");
        _driver.Apply(new BatchInput(_stream.Append()));
        _driver.Apply(new CertificateInput(_cluster.Certify(_stream[0].Reference, from: null, signers), []));
        Commit();

        _driver.Apply(new CertificateInput(_cluster.Certify(above.Reference, from: 0, signers), [above.Statement]));

        Assert.Equal(signers, _role.Evidence.Select(evidence => evidence.Witness!.Value.Value).Order());
    }

    [Fact]
    public void S2_a_checkpoint_waits_for_the_commit_under_way_and_is_none_of_the_role_s()
    {
        _driver.Apply(new BatchInput(_stream.Append()));
        JournalCommit commit = _driver.Seal()!;
        _driver.IsCheckpointWanted = true;
        Tick(1);
        Assert.Null(_driver.Seal());
        commit.Perform();
        _driver.OnDurable(commit);
        Mark before = _role.DurableMark;

        Tick(1);
        JournalCommit checkpoint = _driver.Seal()!;
        Assert.True(checkpoint.IsCheckpoint);
        checkpoint.Perform();
        _driver.OnDurable(checkpoint);

        Assert.Equal(before, _role.DurableMark);
        Assert.Equal(new Mark(checkpoint.Mark), _driver.DurableMark);
    }

    private void Commit(bool isAlone = false)
    {
        while (_driver.Seal() is { } commit)
        {
            commit.Perform();
            _driver.OnDurable(commit, isAlone);
        }
    }

    private void Tick(int count)
    {
        for (int i = 0; i < count; i++)
        {
            _driver.Tick(_now += 20);
        }
    }

    private sealed class Held : IDisposable
    {
        public bool IsOver { get; private set; }

        public void Dispose()
        {
            Assert.False(IsOver);
            IsOver = true;
        }
    }

    /// <summary>What left.</summary>
    private sealed class Sent : NoOutputs
    {
        public List<IExchangeRequest> Peers { get; } = [];

        public List<IPublishReply> Publishers { get; } = [];

        public List<string> Lines { get; } = [];

        public void Clear()
        {
            Peers.Clear();
            Publishers.Clear();
        }

        public override void ToPeer(WitnessIndex? peer, IExchangeRequest frame, int bytes) => Peers.Add(frame);

        public override void TipToPeer(WitnessIndex? peer, StreamId stream, TipFrame tip) => Peers.Add(tip);

        public override void ToPublisher(PublicKey publisher, Slot slot, IPublishReply frame, int bytes) => Publishers.Add(frame);

        public override void TipToPublisher(PublicKey publisher, Slot slot, TipFrame tip) => Publishers.Add(tip);

        public override void Log(string line) => Lines.Add(line);
    }
}
