using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Witnessing;

namespace Bft.Sim;

/// <summary>H2 to H4, O10: no verdict says more than is true, whoever has made its file.</summary>
/// <remarks>
/// It reads no file and counts no heads. It compares what a verdict says with what the correct witnesses stored and applied,
/// and when. A file with heads has all that was stored by the stated time, apart from the stated purge and deletions, and its
/// batches existed by the other stated time. Its positions are those of the order. A whole file lacks only what is older than
/// the stated age, has nothing from a minute after its time, and has its topic's only order.
/// <see cref="Proofs"/> then holds the witnesses to a stated promise.
/// </remarks>
internal sealed class Verdicts : Checker
{
    private const long Millisecond = 1_000_000;
    private const int EraBits = 44;
    private const long MinuteMs = 60_000;

    private readonly Dictionary<(StreamId Stream, int Witness), List<(long At, ulong End)>> _ends = [];
    private readonly Dictionary<(int Witness, int Era, Digest Order), long> _ordersApplied = [];
    private readonly Dictionary<(Digest Order, long Position), (Slot Slot, string Source)> _positions = [];

    public override string Name => "proofs";

    public override bool HoldsBeyondModel => false;

    /// <summary>Set before the first event. It knows the stored batches, the floors and the promises.</summary>
    public Proofs Proofs { get; set; } = null!;

    private TopicHistory History => Proofs.History;

    private IEnumerable<SeenRecord> Orders => Facts.Changes.Records.Where(record => record.Kind == SeenRecord.Order);

    public override void OnStored(int witness, StoredTip tip)
    {
        BatchRef top = tip.Certificate.Batch;
        _ends.TryAdd((top.Stream, witness), []);
        _ends[(top.Stream, witness)].Add((Facts.Now, top.Sequence.Value + 1));
    }

    public override void OnRules(int party, AppliedRules applied)
    {
        foreach (SeenRecord order in Orders.Where(record => OwnRules.Covers(applied.Tips, record.Slot)))
        {
            _ordersApplied.TryAdd((party, applied.Restores, order.OrderId), Facts.Now);
        }
    }

    /// <summary>A correct orderer takes a cut for final.</summary>
    public void OnFinal(Digest order, long position, IEnumerable<SlotRun> runs)
    {
        foreach (SlotRun run in runs)
        {
            for (Sequence slot = run.First; slot < run.End; slot = slot.Following)
            {
                Place(order, position++, new Slot(run.Stream.Id, slot), "An orderer has a final cut");
            }
        }
    }

    public void OnTrueFileRejected(Topic topic, string why) => Fail($"A true export of '{topic}' is rejected (H2). {why}");

    public void OnReceipt(string text, ClaimedBatch batch, long? existedByMs, OrderClaim? order)
    {
        if (existedByMs is { } time)
        {
            CheckExisted(text, batch.Batch, time);
        }

        CheckPositions(text, [batch], order);
    }

    public void OnExport(ExportClaim file)
    {
        CheckPositions(file.Text, file.Batches, file.Order);
        if (file.Heads is not { } heads)
        {
            Require(!file.IsWhole, file.Text, "It has no heads.");
            return;
        }

        foreach (ClaimedBatch one in file.Batches.Where(one => file.IsWhole || !heads.Unconfirmed.Contains(one.Batch.Stream)))
        {
            CheckExisted(file.Text, one.Batch, file.IsWhole ? Math.Min(heads.ExistedByMs, heads.AsOfMs + MinuteMs) : heads.ExistedByMs);
        }

        Require(EarliestOf(heads.AsOfMs) <= Facts.Now, file.Text, "That time is still to come (H2).");
        CheckComplete(file, heads);
        CheckDeletions(file, heads);
        if (file.IsWhole)
        {
            CheckOrder(file, heads);
        }

        if (heads.Promise is { } promise)
        {
            Proofs.OnPromiseStated(file.Topic, promise, Facts.EraOf(heads.Epoch));
        }
    }

    private void Require(bool isTrue, string text, string otherwise)
    {
        if (!isTrue)
        {
            Fail($"{text} {otherwise}");
        }
    }

    /// <summary>Returns the first moment of the run at which a correct clock can show a time.</summary>
    private long EarliestOf(long clockMs) => Math.Clamp(clockMs - Party.StartMs - Facts.Plan.ClockSkewMilliseconds, -1, int.MaxValue) * Millisecond;

    private long LatestOf(long clockMs) => Math.Clamp(clockMs - Party.StartMs + Facts.Plan.ClockSkewMilliseconds + 1, -1, int.MaxValue) * Millisecond;

    /// <summary>B7: returns the correct members of each committee since the last restore that the heads know.</summary>
    private IEnumerable<int[]> CommitteesOf(HeadsClaim heads, int lastEpoch) => Enumerable.Range(0, lastEpoch + 1)
        .Where(epoch => Facts.EraOf((uint)epoch) == Facts.EraOf(heads.Epoch))
        .Select(epoch => Facts.MembersOf((uint)epoch)!.Members.Where(Facts.IsCorrect).ToArray());

    private void CheckExisted(string text, BatchRef batch, long clockMs)
    {
        StreamHistory? stream = History.Find(batch.Stream);
        bool isStored = stream?.End > batch.Sequence.Value && stream.Digests.GetValueOrDefault(batch.Sequence.Value, batch.Digest) == batch.Digest;
        if (!isStored)
        {
            Fail($"{text} No correct witness stores its batch {batch}, so other readers may never get that (H2).");
        }
        else if (stream!.CertifiedAt[(int)batch.Sequence.Value] > LatestOf(clockMs))
        {
            Fail($"{text} No correct witness had its batch {batch} by the stated time, {clockMs - Party.StartMs} ms (H3).");
        }
    }

    private void CheckComplete(ExportClaim file, HeadsClaim heads)
    {
        HashSet<Slot> slots = [.. file.Batches.Select(one => one.Batch.Slot)];
        long asOf = EarliestOf(heads.AsOfMs);

        // A partial file says that it is older than a later committee, whose members may have been ahead as followers.
        foreach (StreamHistory stream in History.Streams.Where(one => one.Header!.Topic == file.Topic))
        {
            ulong counter = stream.Header!.Incarnation.Counter;
            if (counter >> EraBits != (ulong)Facts.EraOf(heads.Epoch) || (!file.IsWhole && counter <= heads.PurgedUpTo))
            {
                continue;
            }

            ulong due = CommitteesOf(heads, file.IsWhole ? Facts.Plan.Changes : (int)heads.Epoch).Max(members => members.Min(member => EndAt(stream.Id, member, asOf)));
            for (ulong slot = 0; slot < due; slot++)
            {
                if (!slots.Contains(new Slot(stream.Id, new Sequence(slot)))
                    && !heads.Deleted.Any(gap => gap.Stream == stream.Id && gap.First <= slot && slot < gap.End))
                {
                    Fail($"{file.Text} It lacks slot {slot} of {stream.Id}, which all correct members had stored by then (H2).");
                }
            }
        }
    }

    private ulong EndAt(StreamId stream, int witness, long time) =>
        _ends.GetValueOrDefault((stream, witness))?.Where(one => one.At < time).Max(one => (ulong?)one.End) ?? 0;

    private void CheckDeletions(ExportClaim file, HeadsClaim heads)
    {
        Require(heads.PurgedUpTo <= Facts.Purges.CounterOf(file.Topic), file.Text, "No correct witness has made that purge (H2).");
        foreach ((StreamId id, _, ulong end) in heads.Deleted)
        {
            if (end > Proofs.FloorOf(id))
            {
                Fail($"{file.Text} No correct witness has deleted slot {end - 1} of {id} (H2).");
            }
            else if (file.IsWhole && !(Proofs.AgeOf(History.Find(id)!, end - 1) >= heads.Promise?.Age?.TotalNanoseconds))
            {
                Fail($"{file.Text} It lacks slot {end - 1} of {id}, which is not that old (H4).");
            }
        }
    }

    /// <summary>O12: a whole topic was never purged, so each order that all correct members had applied is its only one.</summary>
    private void CheckOrder(ExportClaim file, HeadsClaim heads)
    {
        Digest[] known = [.. Orders.Where(record => record.Name == file.Topic.Name && Facts.Changes.IsCertified(record.Slot))
            .Select(record => record.OrderId)];
        // Its newest batch dates the file too, whatever time it states.
        long time = file.Batches.Select(one => History.Find(one.Batch.Stream)?.CertifiedAt.ElementAtOrDefault((int)one.Batch.Sequence.Value) ?? 0)
            .Append(EarliestOf(heads.AsOfMs)).Max();
        foreach (Digest order in known.Where(order => order != file.Order?.Id && IsInForce(order, heads, time)))
        {
            Require(file.Batches is [], file.Text, $"It is not in the topic's order {order} (O12).");
        }

        Require(file.Order is null || known.Contains(file.Order.Id), file.Text, "The topic has never had its order (O12).");
        if (file.Order is not null && heads.Deleted is [] && Facts.EraOf(heads.Epoch) == 0)
        {
            Require(file.Batches[^1].Position == file.Batches.Count - 1, file.Text, "It lacks a position of its order (O10).");
        }
    }

    private bool IsInForce(Digest order, HeadsClaim heads, long time) => CommitteesOf(heads, Facts.Plan.Changes).Any(members => members.All(member =>
        _ordersApplied.GetValueOrDefault((member, Facts.EraOf(heads.Epoch), order), long.MaxValue) < time));

    /// <summary>A faulty quorum of orderers is outside the model, so the verdict names those that have signed last.</summary>
    private void CheckPositions(string text, IEnumerable<ClaimedBatch> batches, OrderClaim? order)
    {
        foreach (ClaimedBatch one in order is { HasFaultyQuorum: false } ? batches : [])
        {
            Place(order!.Id, one.Position!.Value, one.Batch.Slot, text);
        }
    }

    private void Place(Digest order, long position, Slot slot, string source)
    {
        if (!_positions.TryAdd((order, position), (slot, source)) && _positions[(order, position)] is var first && first.Slot != slot)
        {
            Fail($"{source} with {slot} at position {position}. {first.Source} with {first.Slot} there (O10).");
        }
    }
}
