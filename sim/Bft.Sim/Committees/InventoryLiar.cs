using Bft.Crypto;
using Bft.Node;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>Lies in each field of inventories and of their requests, and of the questions and answers about batches.</summary>
internal sealed class InventoryLiar(SimulatedCluster cluster, WitnessParty witness)
{
    private const int PageMax = 2048;
    private const int QuestionMax = 256;
    private const long DayMilliseconds = 86_400_000;

    private readonly Padding _padding = new(cluster);

    private StreamLog[] Streams => [.. witness.Store.Streams];

    /// <summary>Returns a false version of a message, or null if it is of another kind.</summary>
    public CommitteeMessage? Bend(CommitteeMessage message, ref Lot lot) => message switch
    {
        InventoryPage page => Bend(page, ref lot),
        InventoryRequest request => new InventoryRequest(Bend(request.From, ref lot)),
        BatchQuestion question => lot.Below(3) == 0 ? StatementsAnswer.QuestionFor(Invented(ref lot).Slot)
            : new BatchQuestion(Mixed(question.Batches, QuestionMax, ref lot)),
        BatchAnswer answer => new BatchAnswer(Mixed(answer.Batches, QuestionMax, ref lot)),
        StatementsAnswer answer => Bend(answer, ref lot),
        _ => null,
    };

    /// <summary>Returns a chain of statements that follows a batch and that nobody has certified.</summary>
    public StatementsAnswer? Continue(BatchRef batch, ref Lot lot)
    {
        if (!witness.Store.TryFind(batch.Stream, out StreamLog? log))
        {
            return null;
        }

        List<BatchStatement> chain = [];
        for (int left = SizeUpTo(QuestionMax, ref lot); left > 0; left--)
        {
            chain.Add(BatchStatement.Create(log.Header, batch.Sequence.Following, Ancestor.Previous(batch.Digest), Branch.BodyOf(cluster, [2], out _)));
            batch = chain[^1].Reference;
        }

        return new StatementsAnswer(chain);
    }

    public InventoryPage Padded(InventoryPage page, ref Lot lot) =>
        page with { Tips = [], Open = _padding.Draw(page.From.Epoch, ref lot), Next = null, TakenOver = page.From.Epoch };

    /// <summary>Returns the batch of its padding that a peer asks for, or null.</summary>
    public BatchFrame? PaddingFor(FetchFrame fetch) => _padding.Find(fetch.Batch);

    /// <summary>Mostly a few, and sometimes the limit or one more.</summary>
    private static int SizeUpTo(int limit, ref Lot lot) => lot.Below(limit > QuestionMax ? 60 : 20) switch
    {
        0 => limit,
        1 => limit + 1,
        _ => 1 + lot.Below(4),
    };

    private static Digest AnyDigest(ref Lot lot) => Sha256.Hash(BitConverter.GetBytes(lot.Bits()));

    private InventoryPage Bend(InventoryPage page, ref Lot lot) => lot.Below(17) switch
    {
        0 => page with { Tips = Mixed(page.Tips, PageMax, ref lot) },
        1 => page with { Open = Mixed(page.Open, PageMax, ref lot) },
        2 => page with { Tips = [.. page.Tips.Skip(lot.Below(3))], Open = [.. page.Open.SkipLast(lot.Below(3))] },
        3 => page with { Tips = page.Open, Open = page.Tips },
        4 or 5 => page with { Tips = [], Open = [], Next = null, Retired = Retirements(ref lot) },
        6 => page with { From = Bend(page.From, ref lot) },
        7 => page with { Next = lot.Below(3) == 0 ? page.From : Bend(page.Next ?? page.From, ref lot) },
        8 => page with { Run = new Protocol.Model.Run(lot.Of([0UL, page.Run.Value + 1, ulong.MaxValue])) },
        9 => page with { TakenOver = new Epoch(lot.Of([0u, page.From.Epoch.Value, page.From.Epoch.Value + 1, uint.MaxValue])) },
        10 or 11 or 12 => Padded(page, ref lot),
        13 => page with { Open = [.. page.Tips.Select(tip => tip with { Digest = default })] },
        _ => page with { Tips = [], Open = [], Retired = [], Next = null, TakenOver = page.From.Epoch },
    };

    private InventoryCursor Bend(InventoryCursor cursor, ref Lot lot) => lot.Below(4) switch
    {
        0 => cursor with { Epoch = new Epoch(lot.Of([0u, cursor.Epoch.Value + 1, uint.MaxValue])) },
        1 => cursor with { Reading = lot.Bits() },
        2 => cursor with { After = Invented(ref lot) },
        _ => cursor with { List = lot.Of([1, 2, PageMax + 1, int.MaxValue - 1, int.MaxValue]) },
    };

    private StatementsAnswer Bend(StatementsAnswer answer, ref Lot lot) => lot.Below(7) switch
    {
        // The others will confirm a true tip, although it does not follow from the batch in question.
        >= 4 when witness.Store.StreamCount > 0 && lot.Of(Streams).TipStatement() is { } tip
            && BatchStatement.TryParse(cluster.Cluster, tip.Bytes.Span, out BatchStatement? statement, out _) => new StatementsAnswer([statement]),
        0 => new StatementsAnswer([.. answer.Statements.Skip(1)]),
        1 => new StatementsAnswer([.. answer.Statements.Reverse()]),
        2 when answer.Statements.Count > 0 => new StatementsAnswer([.. answer.Statements, .. Continue(answer.Statements[^1].Reference, ref lot)!.Statements]),
        _ => Continue(Invented(ref lot), ref lot) ?? answer,
    };

    /// <summary>Puts invented batches before, between or after the true ones.</summary>
    private List<BatchRef> Mixed(IReadOnlyList<BatchRef> genuine, int limit, ref Lot lot)
    {
        List<BatchRef> mixed = [.. genuine];
        int size = SizeUpTo(limit, ref lot);
        for (int wanted = size >= limit ? size : mixed.Count + size; mixed.Count < wanted;)
        {
            mixed.Insert(lot.Below(mixed.Count + 1), Invented(ref lot));
        }

        return mixed;
    }

    private BatchRef Invented(ref Lot lot)
    {
        StreamId stream = lot.Below(3) > 0 && witness.Store.StreamCount > 0 ? lot.Of(Streams).Header.Id : new StreamId(AnyDigest(ref lot));
        ulong window = (ulong)cluster.Plan.WindowSlots;
        ulong slot = lot.Below(4) > 0 ? (ulong)lot.Below(12) : lot.Of([(2 * window) - 1, 2 * window, Sequence.MaxValue, Sequence.MaxValue + 1]);
        return new BatchRef(stream, new Sequence(slot), lot.Below(10) == 0 ? default : AnyDigest(ref lot));
    }

    /// <summary>Calls incarnations retired: true ones, future ones that would lock their publisher out, and invented ones.</summary>
    private List<StreamHeader> Retirements(ref Lot lot)
    {
        List<StreamHeader> retired = [];
        StreamLog[] streams = Streams;
        for (int left = streams.Length == 0 ? 0 : SizeUpTo(PageMax, ref lot); left > 0; left--)
        {
            StreamHeader known = lot.Of(streams).Header;
            ulong counter = lot.Of([known.Incarnation.Counter, (ulong)(witness.ClockMs + DayMilliseconds), ulong.MaxValue]);
            Topic topic = lot.Below(4) == 0 ? new Topic($"invented-{left}") : known.Topic;
            retired.Add(new StreamHeader(known.Cluster, known.Publisher, topic, new Incarnation(counter, ulong.MaxValue)));
        }

        return retired;
    }
}
