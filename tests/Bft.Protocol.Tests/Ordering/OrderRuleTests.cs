using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Tests;

/// <summary>What the simulator's profile `orders` does not reach: stolen keys, restores, and the largest values.</summary>
public sealed class OrderRuleTests
{
    private static readonly Ed25519Signer[] Keys =
        [.. Enumerable.Range(1, 17).Select(number => new Ed25519Signer([(byte)number, .. new byte[Ed25519Signer.SeedLength - 1]]))];

    private static readonly Topic Bids = new("bids");
    private static readonly CharterChain First = new(OrderGenesis.Sign(default, Bids, CharterOf(1, 0, 4), Keys[16]), Ed25519.Instance);

    [Fact]
    public void O9_replaced_orderers_make_no_later_cut_final_even_with_all_their_keys()
    {
        (CharterChain second, Frontier frontier) = Replace(First, new Frontier(First.Genesis.Id), CharterOf(2, 4, 4));
        Cut next = frontier.Extend([RunOf(1, 1)], 0, null).Cut!;

        Assert.False(second.IsFinal(Sign(First, next)));
        Assert.True(second.IsFinal(Sign(second, next)));
        Assert.False(second.IsFinal(Sign(second, next with { Height = 1 })));
    }

    [Fact]
    public void O7_two_final_cuts_that_do_not_belong_together_are_a_fork()
    {
        Frontier empty = new(First.Genesis.Id);
        Cut one = empty.Extend([RunOf(1, 1)], 0, null).Cut!;
        Frontier other = empty.Extend([RunOf(2, 1)], 0, null);

        foreach (Cut contradiction in (Cut[])[other.Cut!, other.Extend([RunOf(1, 1)], 0, null).Cut!])
        {
            CutFinder finder = new(First);
            Assert.True(finder.TryAdd(default, new OrderRecord(First.Genesis.Id) { Final = Sign(First, one) }));
            Assert.Null(finder.ForkHeight);
            finder.TryAdd(default, new OrderRecord(First.Genesis.Id) { Final = Sign(First, contradiction) });
            Assert.Equal(1, finder.ForkHeight);
        }
    }

    [Theory]
    [InlineData(0UL, 2, false)]
    [InlineData(7UL, 0, false)]
    [InlineData(7UL, 1, false)]
    [InlineData(7UL, 2, true)]
    public void O2_O4_an_opening_may_have_unseen_slots_only_of_a_closed_stream_and_a_correct_lock(ulong closedUpTo, int locks, bool accepts)
    {
        Orderer orderer = new(First, Keys[1], [], closedUpTo);
        Cut cut = orderer.Frontier.Extend([RunOf(7, 3)], 0, null).Cut!;
        foreach (Ed25519Signer key in Keys.Skip(2).Take(locks))
        {
            OrderRecord locked = new(First.Genesis.Id) { Commit = new VotedCut(cut, First.Sign(Sign(First, cut).Votes.Vote, key)) };
            Assert.Equal(0, orderer.OnRecords(key.PublicKey, default, [locked.Encode()]));
        }

        Assert.Equal(0, orderer.OnRecords(Keys[0].PublicKey, default, [new OrderRecord(First.Genesis.Id) { Proposal = cut }.Encode()]));
        Assert.Equal(accepts, orderer.Step(0).Publish is [{ Accept: not null }]);
    }

    [Theory]
    [InlineData(3, false)]
    [InlineData(4, true)]
    public void O2_one_lock_on_lost_slots_is_repeated_once_every_leader_has_failed(int terms, bool accepts)
    {
        Orderer orderer = new(First, Keys[1], [], closedUpTo: 7);
        orderer.OnSlots(RunOf(8, 1).Stream, new Sequence(1), default, 0);
        for (int term = 1; term <= terms; term++)
        {
            byte[] call = new OrderRecord(First.Genesis.Id) { Call = term }.Encode();
            orderer.OnRecords(Keys[2].PublicKey, default, [call]);
            orderer.OnRecords(Keys[3].PublicKey, default, [call]);
            orderer.Step(0);
        }

        OrderRecord opening = new(First.Genesis.Id) { Term = terms, Proposal = orderer.Frontier.Extend([RunOf(7, 3)], 0, null).Cut };
        orderer.OnRecords(orderer.Leader, default, [opening.Encode()]);

        Assert.Equal(accepts, orderer.Step(0).Publish is [{ Accept: not null }]);
    }

    [Theory]
    [InlineData(1UL, 2)]
    [InlineData(2UL, 1)]
    public void O3_no_proposal_follows_after_a_gap_in_the_leaders_stream(ulong sequence, long height)
    {
        Frontier one = new Frontier(First.Genesis.Id).Extend([RunOf(1, 1)], 0, null);
        Cut two = one.Extend([RunOf(2, 1)], 0, null).Cut!;
        Proposals proposals = new();

        proposals.OnBatch(default, default, [new OrderRecord(First.Genesis.Id) { Proposal = one.Cut }]);
        proposals.OnBatch(default, new Slot(default, new Sequence(sequence)), [new OrderRecord(First.Genesis.Id) { Commit = Sign(First, two) }]);

        Assert.Equal(height, proposals.Of(default, 0, 0)!.Cut.Height);
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(1, true)]
    public void O2_a_cut_after_the_opening_must_have_an_effect(int runs, bool commits)
    {
        Orderer orderer = new(First, Keys[1], [], 0);
        Frontier one = orderer.Frontier.Extend([], 0, null);
        Cut two = one.Extend([.. Enumerable.Repeat(RunOf(1, 1), runs)], 0, null).Cut!;
        OrderVote accept = new(OrderVoteKind.Accept, 0, 0, 1, one.Cut!.Digest, Proposals.AnchorOf(default, 0));
        OrderRecord opening = new(First.Genesis.Id) { Proposal = one.Cut, Opening = SignAll(First, accept) };
        VotedCut proposal = new(two, First.Sign(new OrderVote(OrderVoteKind.Commit, 0, 0, 2, two.Digest), Keys[0]));
        OrderRecord next = new(First.Genesis.Id) { Final = Sign(First, one.Cut), Commit = proposal };

        orderer.OnSlots(RunOf(1, 1).Stream, new Sequence(1), Ancestor.None, 0);
        Assert.Equal(0, orderer.OnRecords(Keys[0].PublicKey, default, [opening.Encode(), next.Encode()]));

        Assert.Equal(commits, orderer.Step(0).Publish is [{ Commit: not null }]);
    }

    [Fact]
    public void O6_a_key_that_keeps_asking_gets_few_answers_and_holds_up_no_other()
    {
        Orderer orderer = new(First, Keys[1], [], 0);
        ReadOnlyMemory<byte>[] request = [new OrderRecord(First.Genesis.Id) { State = OrdererState.Waiting }.Encode()];
        int answers = 0;
        for (long nowMs = 1000; nowMs < 3_600_000; nowMs += 1000)
        {
            orderer.OnRecords(Keys[0].PublicKey, default, request);
            answers += orderer.Step(nowMs).Publish.Count;
        }

        Assert.InRange(answers, 10, 16);
        orderer.OnRecords(Keys[2].PublicKey, default, request);
        Assert.Single(orderer.Step(3_600_000).Publish);
    }

    [Fact]
    public void O8_the_slots_of_closed_streams_count_apart()
    {
        const ulong ClosedUpTo = Incarnation.EraLength - 1;
        SlotRun later = RunOf(1, 2) with { Stream = new StreamHeader(default, default, Bids, new Incarnation(ClosedUpTo + 9, 0)) };
        Frontier before = new Frontier(First.Genesis.Id).Extend([RunOf(1, 5)], 0, null);
        FrontierSummary after = before.Extend([later], 0, null).Cut!.Frontier;

        Assert.Equal(5, before.Cut!.Frontier.SlotsIn(isClosed: false, 0));
        Assert.Equal(0, before.Cut.Frontier.SlotsIn(isClosed: false, ClosedUpTo));
        Assert.Equal((5, 2), (after.SlotsIn(isClosed: true, ClosedUpTo), after.SlotsIn(isClosed: false, ClosedUpTo)));
    }

    [Fact]
    public void O2_a_long_deleted_history_takes_several_cuts()
    {
        OrderBacklog backlog = new();
        Frontier frontier = new(First.Genesis.Id);
        backlog.Add(RunOf(1, 1).Stream, new Sequence(Cut.SlotsMax + 5), Ancestor.None, frontier, 0);

        frontier = frontier.Extend(backlog.NextRuns(frontier), 0, null);
        Assert.Equal(Cut.SlotsMax, frontier.Cut!.End);
        Assert.Equal(5, Assert.Single(backlog.NextRuns(frontier)).Count);
        Assert.Null(OrderRecord.Parse(
            new OrderRecord(First.Genesis.Id) { Proposal = frontier.Cut with { Runs = [RunOf(1, Cut.SlotsMax + 1)] } }.Encode(), First.Genesis));
    }

    [Fact]
    public void O8_a_snapshot_of_many_streams_comes_in_parts()
    {
        OrderLog log = new(First);
        for (int first = 1; first < 1500; first += 500)
        {
            Cut cut = log.NextCut([.. Enumerable.Range(first, 500).Select(stream => RunOf(stream, 2))], 0, null);
            Assert.True(log.TryAdd(default, new OrderRecord(First.Genesis.Id) { Final = Sign(First, cut) }));
        }

        OrderLog behind = new(First);
        OrderRecord[] parts = [.. log.Snapshot().Select(part => OrderRecord.Parse(part.Encode(), First.Genesis)!)];
        Assert.All(parts.Skip(1).Concat(parts.SkipLast(1)), part => Assert.True(behind.TryAdd(default, part) && !behind.IsCurrent));
        Assert.True(behind.TryAdd(default, parts[^1]) && behind.IsCurrent);
        Assert.Equal(log.Frontier.Streams, behind.Frontier.Streams);
    }

    [Fact]
    public void O8_unfinished_snapshots_have_one_limit_for_all_senders()
    {
        OrderLog log = new(First);
        VotedCut final = Sign(First, new Cut(5, First.Genesis.Id, 0, 0, new FrontierSummary(1L << 40, 1L << 40, 0, 0, default), [], null));
        SlotRun[] half = new SlotRun[OrderLog.SnapshotStreamsMax / 2];

        Assert.True(Add(sender: 0, offset: 0, half) && Add(sender: 1, offset: 0, half));
        Assert.False(Add(sender: 1, offset: half.Length, [RunOf(1, 1)]));
        Assert.True(Add(sender: 0, offset: half.Length, half));
        Assert.False(Add(sender: 2, offset: 0, [RunOf(1, 1)]));

        bool Add(int sender, long offset, SlotRun[] streams) => log.TryAdd(
            Keys[sender].PublicKey, new OrderRecord(First.Genesis.Id) { Final = final, Snapshot = new SnapshotPart(offset, streams) });
    }

    [Fact]
    public void O1_the_largest_record_fits_into_its_limit()
    {
        OrderVotes votes = new(default, [.. Enumerable.Range(0, Charter.OrderersMax).Select(index => new OrdererSignature(index, default))]);
        Frontier empty = new(First.Genesis.Id);
        VotedCut full = new(empty.Extend([.. Enumerable.Range(1, Cut.RunsMax).Select(stream => RunOf(stream, 1))], 0, null).Cut!, votes);
        VotedCut last = new(empty.Extend([], 0, new Replacement(CharterOf(1, 0, Charter.OrderersMax), votes)).Cut!, votes);
        OrderRecord record = new(First.Genesis.Id)
        {
            Replacements = [.. Enumerable.Repeat(last, CharterChain.ReplacementsMax)],
            Final = full,
            Proposal = full.Cut,
            Accept = votes,
            Opening = votes,
            Commit = full,
            Approvals = votes,
        };

        Assert.InRange(record.Encode().Length, 0, OrderRecord.LengthMax);
    }

    [Theory]
    [InlineData("7", 7, 0)]
    [InlineData("9007199254740991:4", OrderPosition.BatchMax, 4)]
    [InlineData("9007199254740992", -1, 0)]
    [InlineData("1:2:3", -1, 0)]
    [InlineData("-1", -1, 0)]
    [InlineData("1:", -1, 0)]
    public void A_position_is_a_batch_and_perhaps_a_message(string text, long batch, int index) =>
        Assert.Equal(batch < 0 ? null : new OrderPosition(batch, index), OrderPosition.TryParse(text, out OrderPosition read) ? read : (OrderPosition?)null);

    private static Charter CharterOf(long serial, int first, int count) => new(serial, [.. Keys.Skip(first).Take(count).Select(key => key.PublicKey)]);

    private static SlotRun RunOf(int stream, ulong end) =>
        new(new StreamHeader(default, default, Bids, new Incarnation((ulong)stream, 0)), Sequence.Zero, new Sequence(end));

    private static OrderVotes SignAll(CharterChain chain, OrderVote vote) => new OrderVotes(vote, [])
        .With(Keys.Where(key => chain.Charter.IndexOf(key.PublicKey) >= 0).Select(key => chain.Sign(vote, key).Signatures[0]));

    private static VotedCut Sign(CharterChain chain, Cut cut) =>
        new(cut, SignAll(chain, new OrderVote(OrderVoteKind.Commit, chain.Number, 0, cut.Height, cut.Digest)));

    private static (CharterChain Chain, Frontier Frontier) Replace(CharterChain chain, Frontier frontier, Charter next)
    {
        Frontier after = frontier.Extend([], 0, new Replacement(next, SignAll(chain, chain.ApprovalOf(next)!.Value)));
        return (chain.With(Sign(chain, after.Cut!)), after);
    }
}
