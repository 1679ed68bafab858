using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>One export or receipt that the relay puts together by chance.</summary>
/// <remarks>
/// It takes as few correct heads as a round needs, from any times, and begins with the <i>story</i> that those tell. It then
/// bends the story. The file has the batches of that story, and the Byzantine members sign it as their heads.
/// </remarks>
/// <param name="cluster">The run.</param>
/// <param name="topic">The topic.</param>
/// <param name="rounds">The heads that the witnesses have given so far, the oldest first.</param>
/// <param name="chance">All its choices.</param>
internal sealed class ForgedFile(SimulatedCluster cluster, Topic topic, IReadOnlyList<HeadRound> rounds, Lot chance)
{
    private readonly List<string> _steps = [];
    private readonly SortedDictionary<StreamId, HeadEntry> _story = [];
    private Lot _lot = chance;
    private Digest _order = SignedHead.NoOrder;

    /// <summary>What was done, for a finding.</summary>
    public string Recipe => string.Join(", ", _steps);

    private Hoard Hoard => cluster.Combined!.Hoard;

    /// <summary>Returns false if it has too few heads.</summary>
    public bool TryWriteExport(Stream file)
    {
        Committee committee = AnyRound().Committee;
        if (CorrectHeads(committee, committee.Size.Responsive) is not { } correct)
        {
            return false;
        }

        List<ReceivedBatch> held = Hoard.BatchesOf(topic, ref _lot);
        BeginStory(correct);
        Bend(held);
        bool hasDeleted = _lot.Below(3) == 0;
        List<ReceivedBatch> batches = held.FindAll(one => _story.GetValueOrDefault(one.Batch.Reference.Stream) is { } stream
            && one.Batch.Sequence < stream.End && (hasDeleted || one.Batch.Sequence >= stream.Floor));

        ExportWriter writer = new(file, cluster.Cluster, topic) { Scheme = cluster.Scheme };
        foreach ((ReceivedBatch batch, Placement? placement) in new ForgedOrder(cluster, topic, _steps).Place(batches, ref _lot))
        {
            _order = placement?.Chain.Genesis.Id ?? SignedHead.NoOrder;
            writer.Write(new DeliveredBatch(batch, 0, isRedelivery: false, committee.Limits) { Placement = placement });
        }

        if (_lot.Below(4) == 0 && AnyRound().Committee is var other && CorrectHeads(other, other.Size.Responsive) is { } more)
        {
            _steps.Add("a further round");
            writer.Write(new HeadRound(other, [.. more, .. FalseHeads(other, more)]), isComplete: false);
        }

        writer.Write(new HeadRound(committee, [.. correct, .. FalseHeads(committee, correct)]), isComplete: true);
        writer.Complete();
        return true;
    }

    /// <summary>H3: the timestamp is as early as any correct head of the batch's stream allows.</summary>
    public bool TryWriteReceipt(Stream file)
    {
        Committee committee = AnyRound().Committee;
        List<ReceivedBatch> held = Hoard.BatchesOf(topic, ref _lot);
        if (held is [] || CorrectHeads(committee, committee.Size.OneCorrect) is not { } correct)
        {
            return false;
        }

        ExtendToAll(held);
        if (new ForgedOrder(cluster, topic, _steps).Place(held, ref _lot) is not [_, ..] placed)
        {
            return false;
        }

        ((VerifiedBatch batch, CertifiedRange range), Placement? placement) = _lot.Of(placed);
        IEnumerable<ListedHead> heads = FalseHeads(committee, correct).Concat(correct.Skip(_lot.Below(4) == 0 ? 1 : 0));
        Receipt receipt = Receipt.Create(batch, range, committee.Limits) with
        {
            Changes = cluster.Operators.Newest.Chain,
            Timestamp = [.. heads.OrderBy(one => one.Head.Witness).SelectMany(one => PathsTo(batch.Reference.Stream, one))],
            Order = placement?.ToProof(),
        };
        file.Write(receipt.Encode());
        return true;
    }

    private static IEnumerable<StreamHead> PathsTo(StreamId stream, ListedHead head) =>
        head.Entries.Index().Where(one => one.Item.Id == stream).Select(one =>
            new StreamHead(head.Head, one.Item, (uint)one.Index, new MerkleTree(HeadEntry.LeavesOf(head.Entries)).PathOf(one.Index)));

    private HeadRound AnyRound() => _lot.Below(2) == 0 ? rounds[^1] : _lot.Of(rounds);

    private IEnumerable<WitnessIndex> LiarsOf(Committee committee) => committee.Members.Where(member => cluster.All[member.Value].IsByzantine);

    /// <summary>Returns the heads that the liars need to be so many, or null. Rarely one is of another epoch.</summary>
    private List<ListedHead>? CorrectHeads(Committee committee, int count)
    {
        HeadRound[] usable = [.. _lot.Below(16) == 0 ? rounds : rounds.Where(round => round.Committee.Epoch == committee.Epoch)];
        HeadRound usual = _lot.Below(2) == 0 ? usable[^1] : _lot.Of(usable);
        List<ListedHead> heads = [];
        foreach (WitnessIndex member in committee.Members.Except(LiarsOf(committee)))
        {
            heads.AddRange((_lot.Below(5) == 0 ? _lot.Of(usable) : usual).Heads.Where(one => one.Head.Witness == member));
        }

        int needed = count - LiarsOf(committee).Count();
        while (heads.Count > needed)
        {
            heads.RemoveAt(_lot.Below(heads.Count));
        }

        _steps.Add($"heads of {string.Join(" and ", heads.Select(one => $"W{one.Head.Witness.Value} at {one.Head.TimeMs - Party.StartMs} ms"))}");
        return heads.Count == needed ? heads : null;
    }

    private List<ListedHead> FalseHeads(Committee committee, List<ListedHead> correct)
    {
        HeadEntry[] entries = [.. _story.Values];
        List<ListedHead> heads = [];
        foreach (WitnessIndex liar in LiarsOf(committee))
        {
            // It repeats a correct member's purge and promise, or else says what suits the owner.
            SignedHead head = _lot.Of(correct).Head;
            head = head with
            {
                Witness = liar,
                Epoch = committee.Epoch,
                TimeMs = _lot.Of([head.TimeMs, head.TimeMs, 0, 2 * head.TimeMs]),
                Order = _order,
                DeletedSeconds = uint.MaxValue,
                PurgedUpTo = _lot.Below(2) == 0 ? 0 : head.PurgedUpTo,
            };
            head = _lot.Below(2) == 0 ? head : head with { PromisedCounter = 0, PromisedSeconds = _lot.Of([1UL, ulong.MaxValue]) };
            heads.Add(new ListedHead(head.Sign(entries, cluster.Schedule.SignerOf(liar.Value, committee.Epoch.Value)), entries));
        }

        return heads;
    }

    private void BeginStory(List<ListedHead> correct)
    {
        foreach (IGrouping<StreamId, HeadEntry> stream in correct.SelectMany(one => one.Entries).GroupBy(entry => entry.Id))
        {
            _story[stream.Key] = stream.MaxBy(entry => entry.End)! with { Floor = stream.Max(entry => entry.Floor) };
        }
    }

    private void Bend(List<ReceivedBatch> held)
    {
        int kind = _lot.Below(8);
        if (kind < 2)
        {
            _steps.Add("all batches that anybody has");
            ExtendToAll(held);
        }
        else if (kind < 5 && held is not [] && _lot.Of(held).Batch is var batch && _story.Remove(batch.Reference.Stream, out HeadEntry? entry))
        {
            Sequence slot = batch.Sequence;
            _steps.Add(kind == 2 ? "a stream left out" : kind == 3 ? "a stream cut short" : "a floor raised");
            if (kind == 3 && !slot.IsFirst)
            {
                _story[entry.Id] = new HeadEntry(entry.Header, Sequence.Zero, slot, batch.Statement.Statement.Ancestor.Digest);
            }
            else if (kind == 4)
            {
                _story[entry.Id] = entry with { Floor = slot < entry.End ? slot.Following : entry.End };
            }
        }
    }

    private void ExtendToAll(List<ReceivedBatch> held)
    {
        foreach (VerifiedBatch batch in held.Select(one => one.Batch))
        {
            HeadEntry? known = _story.GetValueOrDefault(batch.Reference.Stream);
            if (!(known?.End > batch.Sequence))
            {
                _story[batch.Reference.Stream] =
                    new HeadEntry(batch.Statement.Statement.Header, known?.Floor ?? Sequence.Zero, batch.Sequence.Following, batch.Digest);
            }
        }
    }
}
