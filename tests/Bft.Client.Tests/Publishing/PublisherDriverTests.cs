using Bft.Client.Tests.Support;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Verification;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Publishing;

/// <summary>The driver with nobody around it: frames in, frames out.</summary>
public sealed class PublisherDriverTests : IAsyncDisposable
{
    private static readonly PublisherTimeouts Patience = new() { ResendFirstTicks = 10, ResendMaxTicks = 40, HandOverTicks = 5, RetiredTicks = 50 };
    private static readonly Topic Topic = new("orders");

    private readonly LocalCluster _cluster = new();
    private readonly Outputs _outputs;
    private readonly TemporaryFolder _data = new();

    public PublisherDriverTests() => _outputs = new Outputs(_cluster.Committee.Cluster);

    [Fact]
    public void P7_nothing_is_signed_or_journalled_while_the_witnesses_are_asked()
    {
        using PublisherJournal journal = OpenJournal();
        PublisherDriver driver = NewDriver(journal);
        ConnectAll(driver);

        Assert.Equal(4, _outputs.Frames.Count(frame => frame is InquiryFrame));
        Assert.Equal(WaitReason.Asking, driver.WhyMustWait(1));
        Answer(driver, 0);
        Answer(driver, 1);
        Answer(driver, 1);
        Assert.Equal(WaitReason.Asking, driver.WhyMustWait(1));
        Assert.Null(driver.Header);
        Assert.Null(driver.Seal());

        Answer(driver, 2);

        Assert.Null(driver.WhyMustWait(1));
        Assert.NotNull(driver.Header);
    }

    [Fact]
    public void P7_that_too_few_have_answered_is_told_less_and_less_often()
    {
        PublisherDriver driver = NewDriver(journal: null);

        Tick(driver, 8 * Patience.ResendFirstTicks);

        Assert.Equal(4, _outputs.Asked);
    }

    [Theory]
    [InlineData("inbox/bob@acme", true, 1)]
    [InlineData("inbox/bob@acme", false, 1)]
    [InlineData("orders", true, 0)]
    [InlineData("orders", false, 0)]
    public void X5_the_witnesses_word_of_a_purge_drops_an_earlier_runs_mail(string name, bool isToldFirst, int expectedDrops)
    {
        (Topic topic, int drops) = (new(name), 0);
        using (PublisherJournal earlier = OpenJournal())
        {
            PublisherDriver first = Start(earlier);
            Tell(first, new StandingFrame(topic, [], []));
            Submit(first, "old");
            Commit(first);
        }

        using PublisherJournal journal = OpenJournal();
        PublisherDriver driver = Start(journal);
        Tell(driver, new PurgeFrame(topic, isToldFirst ? 5000UL : 0));
        Tell(driver, new StandingFrame(topic, [], []));
        Submit(driver, "new");
        Tell(driver, new PurgeFrame(topic, 5000));

        Assert.Equal(expectedDrops, drops);
        Assert.Equal(expectedDrops == 1 ? ["new"] : [null, "new"], driver.End().Select(one => (string?)one.Ticket));

        PublisherDriver Start(PublisherJournal kept)
        {
            PublisherDriver started = new(_cluster.Committee, topic, _cluster.Publisher, Ed25519.Instance, Patience, kept, () => 1, 1000, _outputs)
            {
                OnDropped = () => drops++,
            };
            ConnectAll(started);
            return started;
        }

        static void Tell(PublisherDriver to, IPublishReply frame) =>
            Array.ForEach([0, 1, 2], witness => to.OnFrame(new WitnessIndex(witness), frame));
    }

    [Theory]
    [InlineData(0, 20)]
    [InlineData(8, 32)]
    [InlineData(1000, 40)]
    public void P9_a_claim_waits_longer_for_witnesses_that_were_slow(int standingTicks, int claimTicks)
    {
        PublisherDriver driver = new(_cluster.Committee, Topic, _cluster.Publisher, Ed25519.Instance, Patience, null, () => 1, 1000, _outputs)
        {
            Reuse = StreamReuse.Allowed,
        };
        StreamHeader old = driver.Recovery.HeaderOf(new Incarnation(1, 1));
        Release release = Release.Sign(old, _cluster.Committee.Epoch, new BatchRef(old.Id, Sequence.Zero, default), 1, _cluster.Publisher);
        StandingFrame standing = new(Topic, [], []) { Offer = new OfferFields([release.Encode()], default) };
        ConnectAll(driver);
        Tick(driver, standingTicks);
        Array.ForEach([0, 1, 2], witness => driver.OnFrame(new WitnessIndex(witness), standing));

        Tick(driver, claimTicks - 1);
        Assert.Null(driver.Header);
        Tick(driver, 1);
        Assert.NotNull(driver.Header);
    }

    [Fact]
    public void P2_no_batch_leaves_before_the_commit_that_holds_it()
    {
        using PublisherJournal journal = OpenJournal();
        PublisherDriver driver = Opened(journal);
        Submit(driver, "m");
        JournalCommit commit = driver.Seal()!;
        commit.Perform();
        Assert.Empty(_outputs.Batches);

        driver.OnCommitted(commit);

        Assert.Equal(4, _outputs.Batches.Count);
    }

    [Fact]
    public void P2_a_commit_of_the_old_incarnation_lets_nothing_of_the_new_one_leave()
    {
        using PublisherJournal journal = OpenJournal();
        PublisherDriver driver = Opened(journal);
        Submit(driver, "m");
        Commit(driver);
        Submit(driver, "n");
        JournalCommit old = driver.Seal()!;
        StreamId first = driver.Header!.Id;
        Refuse(driver, RefusalReason.Retired, 0, 1);
        Assert.NotEqual(first, driver.Header!.Id);

        old.Perform();
        driver.OnCommitted(old);
        Assert.DoesNotContain(_outputs.Batches, batch => batch.Header.Id != first);

        Commit(driver);
        Assert.Equal(8, _outputs.Batches.Count(batch => batch.Header == driver.Header && batch.Body.IsPossibleRepeat));
    }

    [Fact]
    public void P6_full_calls_for_one_new_incarnation_per_time_out()
    {
        PublisherDriver driver = Opened(journal: null);
        Submit(driver, "m");
        Refuse(driver, RefusalReason.Full, 0, 1);
        Incarnation second = driver.Header!.Incarnation;
        Assert.Equal(2, _outputs.Opened.Count);

        Refuse(driver, RefusalReason.Full, 0, 1);
        Tick(driver, Patience.RetiredTicks - 1);
        Assert.Equal(2, _outputs.Opened.Count);
        Tick(driver, 1);

        Assert.Equal(3, _outputs.Opened.Count);
        Assert.True(driver.Header!.Incarnation > second);
        Assert.All(_outputs.Batches.Where(batch => batch.Header != _outputs.Opened[0]), batch => Assert.True(batch.Body.IsPossibleRepeat));
    }

    [Fact]
    public void P6_f_plus_1_permanent_refusals_end_it_and_one_does_not()
    {
        PublisherDriver driver = Opened(journal: null);
        Submit(driver, "m");
        Refuse(driver, RefusalReason.NotAllowed, 0);
        Assert.Null(_outputs.Ended);

        Refuse(driver, RefusalReason.NotAllowed, 1);

        Assert.Equal(RefusalReason.NotAllowed, Assert.IsType<PublishRefusedException>(_outputs.Ended).Reason);
        Assert.Equal(WaitReason.Ended, driver.WhyMustWait(1));
        Assert.Equal(["m"], driver.End().Select(left => left.Ticket));
    }

    [Fact]
    public void P6_a_body_that_is_published_again_and_again_is_kept_until_nothing_needs_it_any_more()
    {
        PublisherDriver driver = Opened(journal: null);
        Submit(driver, "m");
        SharedBody body = _outputs.Bodies[0];
        for (int retired = 0; retired < 6; retired++) // four old ones are finished beside the current one, and those before are given up
        {
            Refuse(driver, RefusalReason.Retired, 0, 1);
            Tick(driver, Patience.RetiredTicks);
        }

        Assert.Equal(7, _outputs.Opened.Count);
        Assert.False(SharedBodies.IsGivenBack(body));
        driver.End();
        Assert.True(SharedBodies.IsGivenBack(body));
    }

    [Fact]
    public void P7_what_ended_for_good_is_not_continued_by_the_next_start()
    {
        StreamId ended;
        using (PublisherJournal before = OpenJournal())
        {
            PublisherDriver driver = Opened(before);
            Submit(driver, "m");
            Commit(driver);
            ended = driver.Header!.Id;
            Refuse(driver, RefusalReason.NotAllowed, 0, 1);
            driver.End();
            driver.CloseJournal();
        }

        using PublisherJournal journal = OpenJournal();

        Assert.NotEqual(ended, Opened(journal).Header!.Id);
    }

    [Fact]
    public void P6_f_plus_1_witnesses_that_do_not_know_the_key_at_a_time_end_it_and_fewer_do_not()
    {
        PublisherDriver driver = Opened(journal: null);
        driver.OnNotAdmitted(new WitnessIndex(0));
        driver.OnNotAdmitted(new WitnessIndex(0));
        driver.OnConnected(new WitnessIndex(0)); // its cluster.yaml was read again
        driver.OnNotAdmitted(new WitnessIndex(1));
        Assert.Null(_outputs.Ended);

        driver.OnNotAdmitted(new WitnessIndex(2));

        Assert.Equal(RefusalReason.NotAllowed, Assert.IsType<PublishRefusedException>(_outputs.Ended).Reason);
    }

    [Fact]
    public void P6_f_plus_1_witnesses_without_a_place_for_its_call_end_it_when_that_lasts()
    {
        PublisherDriver driver = NewDriver(journal: null);
        driver.OnFull(new WitnessIndex(0), "full");
        Tick(driver, 2 * Patience.RetiredTicks);
        driver.OnFull(new WitnessIndex(1), "full");
        Tick(driver, Patience.RetiredTicks - 1);
        driver.OnConnected(new WitnessIndex(0)); // a dead process's calls were forgotten
        driver.OnFull(new WitnessIndex(0), "full");
        Tick(driver, Patience.RetiredTicks - 1);
        driver.OnFull(new WitnessIndex(1), "full, still");
        Assert.Null(_outputs.Ended);

        Tick(driver, 1);

        Assert.EndsWith("full, still", Assert.IsType<PublishRefusedException>(_outputs.Ended).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void P7_a_new_incarnation_is_above_every_known_one_though_the_clock_was_set_back()
    {
        using (PublisherJournal before = OpenJournal())
        {
            before.Append(new Incarnation(5000, 9));
            before.Abandon();
            before.Flush();
        }

        using PublisherJournal journal = OpenJournal();
        PublisherDriver driver = Opened(journal); // at 1000

        Assert.Equal(new Incarnation(5001, 7), driver.Header!.Incarnation);
    }

    [Fact]
    public void P6_an_original_that_we_never_signed_ends_it_with_the_proof()
    {
        PublisherDriver driver = Opened(journal: null);
        Submit(driver, "m");
        BatchStatement copied = BatchStatement.Create(driver.Header!, new Sequence(7), Ancestor.Previous(Sha256.Hash([1])), _outputs.Batches[0].Body);
        driver.OnFrame(new WitnessIndex(0), new RefusalFrame(copied.Reference.Slot, RefusalReason.Conflict)
        {
            Original = new SignedStatement(copied.Bytes, _cluster.Publisher.Sign(copied.Bytes.Span)),
        });

        Assert.Equal(copied.Reference, Assert.IsType<JournalLostException>(_outputs.Ended).Proof.Shown!.Reference);
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        _data.Dispose();
    }

    private PublisherJournal OpenJournal()
    {
        Directory.CreateDirectory(_data.Path);
        return PublisherJournal.Open(FileDisk.At(_data.Path), JournalId.FromRandom("sixteen bytes..."u8));
    }

    private PublisherDriver NewDriver(PublisherJournal? journal) =>
        new(_cluster.Committee, Topic, _cluster.Publisher, Ed25519.Instance, Patience, journal, () => 7, nowMs: 1000, _outputs);

    private PublisherDriver Opened(PublisherJournal? journal)
    {
        PublisherDriver driver = NewDriver(journal);
        ConnectAll(driver);
        for (int witness = 0; witness < 3; witness++)
        {
            Answer(driver, witness);
        }

        return driver;
    }

    private static void ConnectAll(PublisherDriver driver) => Array.ForEach([0, 1, 2, 3], witness => driver.OnConnected(new WitnessIndex(witness)));

    private static void Answer(PublisherDriver driver, int witness) => driver.OnFrame(new WitnessIndex(witness), new StandingFrame(Topic, [], []));

    private static void Refuse(PublisherDriver driver, RefusalReason reason, params int[] witnesses)
    {
        Slot slot = new(driver.Header!.Id, Sequence.Zero);
        Array.ForEach(witnesses, witness => driver.OnFrame(new WitnessIndex(witness), new RefusalFrame(slot, reason)));
    }

    private static void Tick(PublisherDriver driver, int count)
    {
        for (int i = 0; i < count; i++)
        {
            driver.OnTick(nowMs: 1000);
        }
    }

    private static void Commit(PublisherDriver driver)
    {
        JournalCommit commit = driver.Seal()!;
        commit.Perform();
        driver.OnCommitted(commit);
    }

    private void Submit(PublisherDriver driver, string ticket)
    {
        BodyBuilder body = new(_cluster.Committee.Limits);
        Assert.True(body.TryAdd(new Message(System.Text.Encoding.UTF8.GetBytes(ticket.PadRight(10)))));
        driver.Submit(body, ticket);
    }

    private sealed class Outputs(ClusterId cluster) : IPublisherOutputs
    {
        public List<IPublishRequest> Frames { get; } = [];

        public List<BatchStatement> Batches { get; } = [];

        public List<SharedBody> Bodies { get; } = [];

        public List<StreamHeader> Opened { get; } = [];

        public int Asked { get; private set; }

        public PublishException? Ended { get; private set; }

        void IPublisherOutputs.Send(WitnessIndex to, IPublishRequest frame) => Frames.Add(frame);

        void IPublisherOutputs.Send(WitnessIndex to, BatchFrame batch, Slot slot)
        {
            Assert.True(BatchStatement.TryParse(cluster, batch.Batch.Statement.Span, out BatchStatement? statement, out _));
            Batches.Add(statement);
            Bodies.Add((SharedBody)batch.Batch.BodyOwner!);
        }

        void IPublisherOutputs.Covered(CoveredBatch covered, ArraySegment<VerifiedStatement> upToCertificate, object? ticket) => Assert.Fail("Nobody acks here.");

        void IPublisherOutputs.Asking(int answers, int needed) => Asked++;

        void IPublisherOutputs.Opened(StreamHeader stream, StartReason reason, string why) => Opened.Add(stream);

        void IPublisherOutputs.Misbehaved(WitnessIndex witness, string what) => Assert.Fail(what);

        void IPublisherOutputs.Ended(PublishException reason) => Ended = reason;
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void P6_a_refusal_takes_the_batches_of_this_run_from_the_journal_and_leaves_earlier_ones(bool isKeyUnknown)
    {
        Run("kept", _ => { });
        StreamId ended = Run("refused", driver =>
        {
            if (isKeyUnknown)
            {
                driver.OnNotAdmitted(new WitnessIndex(0));
                driver.OnNotAdmitted(new WitnessIndex(1));
            }
            else
            {
                Refuse(driver, RefusalReason.NotAllowed, 0, 1);
            }
        });

        using PublisherJournal journal = OpenJournal();
        PublisherDriver next = Opened(journal);

        Assert.NotEqual(ended, next.Header!.Id);
        VerifiedBatch sent = Assert.Single(next.Roles.SelectMany(role => role.Uncovered));
        Assert.Equal(next.Header.Id, sent.Reference.Stream);
        Assert.True(sent.Statement.Statement.Body.IsPossibleRepeat && sent.Body.Span.IndexOf("kept"u8) >= 0);

        StreamId Run(string message, Action<PublisherDriver> then)
        {
            using PublisherJournal earlier = OpenJournal();
            PublisherDriver driver = Opened(earlier);
            Submit(driver, message);
            Commit(driver);
            then(driver);
            driver.End();
            driver.CloseJournal();
            return driver.Header!.Id;
        }
    }

    [Fact]
    public void P2_what_is_signed_anew_is_not_durable_before_its_own_commit()
    {
        using PublisherJournal journal = OpenJournal();
        PublisherDriver driver = Opened(journal);
        Submit(driver, "m");
        Commit(driver);
        Refuse(driver, RefusalReason.Retired, 0, 1);

        Assert.False(Assert.Single(driver.End()).IsDurable);
    }
}
