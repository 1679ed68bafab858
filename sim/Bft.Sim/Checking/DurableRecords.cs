using Bft.Node;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Sim;

/// <summary>The records that one witness has made durable, to compare with what a replay restores.</summary>
internal sealed class DurableRecords(RunFacts facts)
{
    private readonly List<WitnessRecord> _open = [];
    private readonly Queue<(ulong Mark, WitnessRecord Record)> _sealed = new();
    private readonly List<(ulong Mark, WitnessRecord Record)> _durable = [];
    private readonly HashSet<StreamId> _skipped = [];
    private readonly SortedDictionary<StreamId, Sequence> _shownFloors = [];
    private readonly Dictionary<(int Peer, uint Epoch), (ulong Run, ulong Mark)> _lastRoots = [];

    public void Append(WitnessRecord record)
    {
        _open.Add(record);
        if (record is FloorRecord floor)
        {
            _skipped.Add(floor.Header.Id);
        }
    }

    public void Seal(ulong mark)
    {
        _open.ForEach(record => _sealed.Enqueue((mark, record)));
        _open.Clear();
    }

    public void Durable(ulong mark)
    {
        while (_sealed.TryPeek(out (ulong Mark, WitnessRecord Record) next) && next.Mark <= mark)
        {
            _durable.Add(_sealed.Dequeue());
            if (next.Record is CertificateRecord { Certificate.Certificate: var certificate })
            {
                foreach (CertificateEntry ack in certificate.Entries.Where(ack => !facts.IsStolen(ack.Run.Value)))
                {
                    (int, uint) signer = (ack.Witness.Value, certificate.Epoch.Value);
                    _lastRoots[signer] = new[] { _lastRoots.GetValueOrDefault(signer), (ack.Run.Value, ack.Mark.Value) }.Max();
                }
            }
        }
    }

    /// <summary>A run begins. Commits from <paramref name="lostFrom"/> on may be gone with a damaged disk.</summary>
    public void Restart(ulong lostFrom)
    {
        _open.Clear();
        _sealed.Clear();
        _durable.RemoveAll(entry => entry.Mark >= lostFrom);
        if (lostFrom < ulong.MaxValue)
        {
            _shownFloors.Clear();
        }
    }

    /// <summary>S2: a floor of the witness's own retention is shown only once it is durable.</summary>
    public void OnFloorShown(Slot floor)
    {
        if (!_skipped.Contains(floor.Stream) && floor.Sequence > _shownFloors.GetValueOrDefault(floor.Stream))
        {
            _shownFloors[floor.Stream] = floor.Sequence;
        }
    }

    /// <summary>W9: the highest root of a peer in the durable certificates, or zeros.</summary>
    public (ulong Run, ulong Mark) LastRootOf(int peer, uint epoch) => Enumerable.Range(0, (int)epoch + 1)
        .Max(then => facts.HasSameKey(peer, (uint)then, epoch) ? _lastRoots.GetValueOrDefault((peer, (uint)then)) : default);

    /// <summary>Names the first durable thing that a replay did not restore, or returns null.</summary>
    public string? FindMissing(WitnessContents contents)
    {
        WitnessRecord[] remembered = [.. contents.Role.Memory.Remembered()];
        foreach ((ulong mark, WitnessRecord record) in _durable)
        {
            if (Missing(record, contents, remembered) is { } what && !(StreamOf(record) is { } id && IsPurged(id, contents)))
            {
                return $"lacks {what}, which commit {mark} made durable";
            }
        }

        foreach ((StreamId stream, Sequence floor) in _shownFloors.Where(shown => !IsPurged(shown.Key, contents)))
        {
            if (!contents.Store.TryFind(stream, out StreamLog? log) || log.Floor < floor)
            {
                return $"lacks the floor {floor} of {stream}, which it had shown (S2)";
            }
        }

        return null;
    }

    private static StreamId? StreamOf(WitnessRecord record) => record switch
    {
        BatchRecord batch => batch.Batch.Reference.Stream,
        CertificateRecord tip => tip.Certificate.Batch.Stream,
        JumpRecord jump => jump.Certificate.Batch.Stream,
        RetiredRecord retired => retired.Header.Id,
        AckRecord ack => ack.Statement.Reference.Stream,
        KeptRecord kept => kept.Batch.Stream,
        SetAsideRecord aside => aside.Tip.Stream,
        ReservedRecord reserved => reserved.Original.Reference.Stream,
        _ => null,
    };

    /// <summary>X2: a stream may be missing if the replay has restored a purge in its place.</summary>
    private bool IsPurged(StreamId stream, WitnessContents contents) =>
        facts.Purges.IsPurged(stream) && facts.Purges.Covers(stream, contents.Role.Purged.CounterOf);

    private string? Missing(WitnessRecord record, WitnessContents contents, WitnessRecord[] remembered) => record switch
    {
        BatchRecord { Batch.Reference: var batch, AckBase: { } from } when !HasAck(contents, batch, from) =>
            $"its ack of {batch} from base {from}, or the body",
        CertificateRecord { Certificate.Batch: var tip } when !contents.Store.IsStored(tip.Slot) => $"the tip {tip}",
        JumpRecord { Certificate.Batch: var tip } when !contents.Store.IsStored(tip.Slot) => $"the tip {tip}",
        EvidenceRecord { Evidence: var evidence }
            when contents.Role.Evidence.All(kept => kept.Offender != evidence.Offender) =>
            $"the evidence {evidence}",
        PurgeRecord purge when purge.Marks.Any(one => contents.Role.Purged.CounterOf(one.Topic) < one.Counter) =>
            "a purge (X2)",
        RunRecord { Run: var run } when remembered.OfType<RunRecord>().All(kept => kept.Run != run) => $"its run {run}",
        PeerRootRecord { Bundle.Root: var root }
            when facts.HasSameKey(root.Witness.Value, root.Epoch.Value, contents.Epoch)
            && !remembered.OfType<PeerRootRecord>().Any(kept => Reaches(kept, root)) =>
            $"the last root of witness {root.Witness} (W9)",
        LostMemoryRecord lost when !remembered.OfType<LostMemoryRecord>().Any(kept => kept.Until >= lost.Until) =>
            "the record of its data loss (W9)",
        RetiredRecord { Header: var header } when !contents.Role.IsRetired(header) =>
            $"the retirement of {header.Id} (W11)",
        AckRecord { Statement.Reference: var batch } ack when !HasAck(contents, batch, ack.Base) => $"its ack of {batch} from base {ack.Base} (E7)",
        ChainRecord { Committee: { Epoch.Value: var epoch } } when contents.Epoch < epoch => $"the change to epoch {epoch} (E5)",
        TakenOverRecord { Epoch.Value: var epoch } when contents.Role.Memory.TakenOver.Value < epoch => $"its take-over for epoch {epoch} (E6)",
        KeptRecord { Batch: var batch } when !contents.Store.IsStored(batch.Slot) && contents.Role.Find(batch.Stream)?.IsKept(batch) != true => $"the kept batch {batch} (E6)",
        SetAsideRecord { Tip: var tip } when !contents.Store.IsStored(tip.Slot) && !(contents.Role.Find(tip.Stream)?.SetAside?.Sequence >= tip.Sequence) =>
            $"the tip {tip}, up to which it set a stream aside (E6)",
        ReservedRecord { Original.Reference: var batch } when !contents.Store.IsStored(batch.Slot)
            && (contents.Role.Find(batch.Stream) is not { } stream
                || !(stream.IsKept(batch) || (stream.IsReserved(batch) && contents.Store.FindReserved(batch) is not null))) =>
            $"the reserved batch {batch} (E6)",
        _ => null,
    };

    private static bool HasAck(WitnessContents contents, BatchRef batch, Sequence from) =>
        contents.Store.IsStored(batch.Slot)
        || (contents.Role.Find(batch.Stream)?.OwnAcks.Contains(new AckStatement(batch, from)) == true
            && contents.Store.TryFind(batch.Stream, out StreamLog? log)
            && log.FindAboveTip(batch.Sequence, batch.Digest) is not null);

    private static bool Reaches(PeerRootRecord kept, AckRootStatement root) =>
        kept.Bundle.Root is var held && held.Witness == root.Witness
        && (held.Run.Value, held.Mark.Value).CompareTo((root.Run.Value, root.Mark.Value)) >= 0;
}
