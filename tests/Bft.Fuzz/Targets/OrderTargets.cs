using Bft.Crypto;
using Bft.Fuzz.Samples;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Verification;

namespace Bft.Fuzz.Targets;

/// <summary>A record that the leading orderer publishes, as another orderer reads and answers it.</summary>
internal sealed class OrderRecordTarget() : Target<OrderRecord?>("order-record")
{
    public override IEnumerable<Seed> Seeds()
    {
        OrderRecord empty = new(SampleOrder.First.Genesis.Id);
        OrderLog log = new(SampleOrder.First);
        log.TryAdd(default, empty with { Final = SampleOrder.Cuts[0] });
        OrderRecord replaced = empty with { Replacements = [SampleOrder.Cuts[1]], Final = SampleOrder.Cuts[2], State = OrdererState.Behind };
        return
        [
            .. Edges.Of("opening", (empty with { Proposal = SampleOrder.Cuts[0].Cut, Commit = SampleOrder.Cuts[0] }).Encode()),
            .. Edges.Of("snapshot", log.Snapshot().Single().Encode()),
            .. Edges.Of("replaced", replaced.Encode()),
        ];
    }

    protected override OrderRecord? Decode(byte[] input) => OrderRecord.Parse(input, SampleOrder.First.Genesis);

    protected override Outcome Judge(byte[] input, OrderRecord? decoded)
    {
        if (decoded is null)
        {
            return Outcome.Rejected();
        }

        OracleException.RequireSame(input, decoded.Encode(), "A record");
        Orderer orderer = new(SampleOrder.First, SampleOrder.Keys[1], [], closedUpTo: 0);
        int bad = orderer.OnRecords(SampleOrder.Keys[0].PublicKey, default, [input]);
        List<OrderRecord> answers = orderer.Step(Orderer.TimeoutMs).Publish;
        OracleException.Require(answers.All(answer => Decode(answer.Encode()) is not null), "The answer to this record is malformed.");
        OracleException.Require(orderer.Cuts.Top is not { } top || SampleOrder.IsSigned(top.Cut), "A cut that nobody signed is final.");
        return Outcome.Accepted.With((ulong)bad).Sized(answers.Count).Sized((int)orderer.Cuts.Height);
    }
}

/// <summary>The proof of a position, as a receipt and an export have it.</summary>
internal sealed class OrderProofTarget() : Target<OrderProof?>("order-proof")
{
    public override IEnumerable<Seed> Seeds() =>
    [
        .. Edges.Of("first", new OrderProof(SampleOrder.First.Genesis, [], SampleOrder.Cuts[0]).Encode()),
        .. Edges.Of("replaced", new OrderProof(SampleOrder.First.Genesis, [SampleOrder.Cuts[1]], SampleOrder.Cuts[2]).Encode()),
    ];

    protected override OrderProof? Decode(byte[] input)
    {
        StatementReader reader = new(input);
        OrderProof? proof = OrderProof.Read(ref reader);
        return reader.IsComplete ? proof : null;
    }

    protected override Outcome Judge(byte[] input, OrderProof? decoded)
    {
        if (decoded is null)
        {
            return Outcome.Rejected();
        }

        OracleException.RequireSame(input, decoded.Encode(), "A proof");
        if (decoded.Verify(decoded.Begin(default, SampleOrder.Topic, Ed25519.Instance)) is null)
        {
            return Outcome.Accepted.Sized(decoded.Replacements.Count);
        }

        OracleException.Require(SampleOrder.IsSigned(decoded.Final.Cut), "A proof shows a cut that nobody signed.");
        return Outcome.Accepted.With("verified");
    }
}

/// <summary>An order with three final cuts. The second one replaces an orderer.</summary>
internal static class SampleOrder
{
    public static Topic Topic { get; } = new("bids");

    public static Ed25519Signer[] Keys { get; } =
        [.. Enumerable.Range(1, 5).Select(number => new Ed25519Signer([(byte)number, .. new byte[Ed25519Signer.SeedLength - 1]]))];

    public static CharterChain First { get; } = new(OrderGenesis.Sign(default, Topic, CharterOf(1, Keys[..4]), Keys[4]), Ed25519.Instance);

    public static VotedCut[] Cuts { get; } = SignCuts();

    public static bool IsSigned(Cut cut) => Cuts.Any(signed => signed.Cut.Digest == cut.Digest);

    private static VotedCut[] SignCuts()
    {
        StreamHeader stream = new(default, default, Topic, new Incarnation(1, 0));
        Charter next = CharterOf(2, Keys[1..]);
        Frontier one = new Frontier(First.Genesis.Id).Extend([new SlotRun(stream, Sequence.Zero, new Sequence(2))], 0, null);
        Frontier two = one.Extend([], 0, new Replacement(next, Sign(First, First.ApprovalOf(next)!.Value)));
        Frontier three = two.Extend([new SlotRun(stream, new Sequence(2), new Sequence(3))], 0, null);
        VotedCut replacement = Commit(First, two.Cut!);
        return [Commit(First, one.Cut!), replacement, Commit(First.With(replacement), three.Cut!)];
    }

    private static Charter CharterOf(long serial, Ed25519Signer[] keys) => new(serial, [.. keys.Select(key => key.PublicKey)]);

    private static VotedCut Commit(CharterChain chain, Cut cut) =>
        new(cut, Sign(chain, new OrderVote(OrderVoteKind.Commit, chain.Number, 0, cut.Height, cut.Digest)));

    /// <summary>These three orderers are a quorum of both charters.</summary>
    private static OrderVotes Sign(CharterChain chain, OrderVote vote) =>
        new OrderVotes(vote, []).With(Keys[1..4].Select(key => chain.Sign(vote, key).Signatures[0]));
}
