using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Checks that the batches of an export are complete and in order, and collects the problems.</summary>
internal sealed class ExportAudit
{
    public const int ProblemsMax = 100;

    private readonly OrderedDictionary<StreamId, Part> _streams = []; // bound: the certified streams
    private readonly ExportLinks _links = new();
    private readonly Dictionary<StreamId, long> _linkOffsets = []; // bound: one for each stream
    private readonly Dictionary<StreamId, ExportedLink> _followers = []; // bound: the same; the highest link to each stream
    private readonly HashSet<Slot> _targets = []; // bound: the same
    private readonly List<ExportedLink> _falseLinks = []; // bound: the same
    private readonly HashSet<Slot> _omitted = []; // bound: the targets
    private readonly List<ExportProblem> _problems = []; // bound: ProblemsMax, at which the reader stops
    private readonly List<(Slot First, ulong Count, long Offset)> _gaps = [];
    private ExportProblem? _misplaced;
    private ulong _batches;

    public IReadOnlyList<ExportProblem> Problems => _problems;

    public IReadOnlyList<ExportedLink> FalseLinks => _falseLinks;

    public Slot? LastSlot { get; private set; }

    public bool IsHopeless => _problems.Count + _gaps.Count >= ProblemsMax;

    public IEnumerable<ExportedSpan> Spans => Verified.Select(
        part => new ExportedSpan(part.Statement!.Header, part.First, part.Last, part.Messages) { IsSignedByPublisher = part.IsSigned });

    public IEnumerable<HeldStream> Streams => Verified.Select(part => new HeldStream(part.First, part.Statement!, part.Epoch));

    public IEnumerable<ExportedLink> OutsideLinks => _links.Outside(RangeOf);

    private IEnumerable<Part> Verified => _streams.Values.Where(part => part.Statement is not null);

    public static string NameOf(Slot slot) => $"batch {slot.Sequence} of stream {slot.Stream}";

    public SlotRange RangeOf(StreamId stream) =>
        _streams.TryGetValue(stream, out Part? part) ? new SlotRange(part.First, part.Last.Following) : default;

    public Digest? LastDigestOf(StreamId stream) => _streams.GetValueOrDefault(stream)?.Digest;

    public void Report(ExportProblemKind kind, Slot? slot, long offset, string sentence) =>
        _problems.Add(new ExportProblem(kind, slot, offset, sentence));

    /// <summary>Takes the next batch record. Returns false if it repeats a batch, or comes too late.</summary>
    public bool OnBatch(Slot slot, ulong number, long offset)
    {
        LastSlot = slot;
        if (number != _batches++)
        {
            _misplaced ??= new ExportProblem(
                ExportProblemKind.Order, slot, offset,
                $"The {NameOf(slot)}, at byte {offset}, is not where it was written. Batches were moved or removed.");
        }

        if (!_streams.TryGetValue(slot.Stream, out Part? part))
        {
            _streams.Add(slot.Stream, new Part { First = slot.Sequence, Last = slot.Sequence });
            return true;
        }

        if (slot.Sequence <= part.Last)
        {
            _gaps.RemoveAll(gap => gap.First == slot && gap.Count == 1);
            part.First = slot.Sequence < part.First ? slot.Sequence : part.First;
            Report(ExportProblemKind.Order, slot, offset, $"The {NameOf(slot)}, at byte {offset}, is out of order: it comes after batch {part.Last}.");
            return false;
        }

        if (part.IsListed)
        {
            ReportContents(slot.Stream, part, offset);
        }

        AddGap(slot.Stream, part.Last.Following, slot.Sequence, offset);
        part.Previous = slot.Sequence == part.Last.Following ? part.Digest : null;
        (part.Last, part.Digest) = (slot.Sequence, null);
        return true;
    }

    /// <summary>The batch that <see cref="OnBatch"/> took last has passed verification.</summary>
    public void OnVerified(BatchStatement batch, Epoch epoch, long offset)
    {
        (StreamHeader header, Part part) = (batch.Header, _streams[batch.Header.Id]);
        if (part.Previous is { } previous && batch.Ancestor.Digest != previous)
        {
            Report(
                ExportProblemKind.Altered, batch.Reference.Slot, offset,
                $"The {NameOf(batch.Reference.Slot)} follows another batch than the export has. More witnesses are faulty than the cluster tolerates.");
        }

        // R2: a stream is delivered after its link's target, so nothing up to that target may follow it.
        if (_followers.TryGetValue(header.Id, out ExportedLink? follower) && batch.Sequence <= follower.Sequence)
        {
            _followers.Remove(header.Id);
            Report(
                ExportProblemKind.Order, batch.Reference.Slot, offset,
                $"The {NameOf(batch.Reference.Slot)}, at byte {offset}, is out of order: it comes after stream {follower.Stream}, which continues it.");
        }

        if (_links.Add(batch) is { } link)
        {
            OnLink(link, batch.Ancestor.Digest, offset);
        }

        part.Epoch = epoch;
        part.Statement = batch;
        part.Digest = batch.Digest;
        part.Messages += batch.Body.MessageCount;
    }

    /// <summary>Compares one line of the table of contents with the batches that came.</summary>
    public void OnSpan(StreamId stream, Sequence first, Sequence last, long offset)
    {
        if (!_streams.TryGetValue(stream, out Part? part))
        {
            AddGap(stream, first, (last > first ? last : first).Following, offset);
            return;
        }

        AddGap(stream, first, part.First, offset);
        AddGap(stream, part.Last.Following, last.Following, offset);
        if (part.IsListed || first > part.First || last < part.Last)
        {
            ReportContents(stream, part, offset);
        }

        part.IsListed = true;
    }

    /// <summary>Takes a publisher's signature of its stream's last batch, which covers all before it through their digests.</summary>
    public void OnSignature(Slot last, Signature signature, ISignatureScheme scheme, long offset)
    {
        // Without that batch, the table of contents has shown a problem already.
        if (_streams.GetValueOrDefault(last.Stream) is not { Statement: { } statement } part || statement.Sequence != last.Sequence)
        {
            return;
        }

        part.IsSigned = scheme.Verify(statement.Header.Publisher, statement.Bytes.Span, signature);
        if (!part.IsSigned)
        {
            Report(ExportProblemKind.Altered, last, offset, $"The publisher's signature of {NameOf(last)} is invalid.");
        }
    }

    /// <summary>The file declares that it leaves out a link's target. Returns false if no link leads there.</summary>
    public bool TryOmit(Slot target)
    {
        if (!_targets.Contains(target))
        {
            return false;
        }

        _omitted.Add(target);
        return true;
    }

    /// <summary>Makes the checks that need the whole file.</summary>
    public void OnEnd(long offset, Committee chain)
    {
        foreach ((StreamId stream, Part part) in _streams.Where(stream => !stream.Value.IsListed).Take(ProblemsMax))
        {
            ReportContents(stream, part, offset);
        }

        // R2: a publisher's next stream proves how far its previous one went.
        foreach (ExportedLink link in _links.All.Where(link => _streams.ContainsKey(link.Target.Id) && !_links.MayBeLost(link, chain)))
        {
            if (_gaps.TrueForAll(gap => gap.First.Stream != link.Target.Id))
            {
                AddGap(link.Target.Id, _streams[link.Target.Id].Last.Following, link.Sequence.Following, _linkOffsets[link.Stream]);
            }
        }

        foreach (ExportedLink link in _links.OverMissingStreams.Where(link => !_omitted.Contains(link.Slot) && !_links.MayBeLost(link, chain)))
        {
            if (!IsHopeless && _gaps.TrueForAll(gap => gap.First.Stream != link.Target.Id))
            {
                Report(
                    ExportProblemKind.Gap, new Slot(link.Target.Id, Sequence.Zero), _linkOffsets[link.Stream],
                    $"The stream {link.Target.Id} is missing. Stream {link.Stream} continues it, and the export has an earlier stream of the same publisher.");
            }
        }
    }

    /// <summary>Reports the gaps that no later batch has filled.</summary>
    public void Close()
    {
        foreach ((Slot first, ulong count, long offset) in _gaps)
        {
            Report(ExportProblemKind.Gap, first, offset, count == 1
                ? $"The {NameOf(first)} is missing."
                : $"The batches {first.Sequence} to {first.Sequence.Value + count - 1} of stream {first.Stream} are missing.");
        }

        _gaps.Clear();
        if (_problems.Count == 0 && _misplaced is not null)
        {
            _problems.Add(_misplaced);
        }
    }

    private void ReportContents(StreamId stream, Part part, long offset) => Report(
        ExportProblemKind.Damaged, new Slot(stream, part.First), offset,
        $"The table of contents does not match the batches of stream {stream}.");

    private void OnLink(ExportedLink link, Digest digest, long offset)
    {
        _linkOffsets[link.Stream] = offset;
        _targets.Add(link.Slot);
        if (!(_followers.GetValueOrDefault(link.Target.Id)?.Sequence >= link.Sequence))
        {
            _followers[link.Target.Id] = link;
        }

        if (_streams.GetValueOrDefault(link.Target.Id) is { Digest: { } last } target && target.Last == link.Sequence && last != digest)
        {
            // W1: correct witnesses ack such a link. The publisher signed both batches, so the fault is its own.
            _falseLinks.Add(link);
#if PLANTED
            if (Planted.Is("false-link-spoils-exports"))
            {
                Report(ExportProblemKind.Altered, link.Slot, offset, "A link names another batch than the export has.");
            }
#endif
        }
    }

    public void AddGap(StreamId stream, Sequence first, Sequence above, long offset)
    {
        if (first < above && !IsHopeless && !_gaps.Exists(gap => gap.First == new Slot(stream, first)))
        {
            _gaps.Add((new Slot(stream, first), above.Value - first.Value, offset));
        }
    }

    private sealed class Part
    {
        /// <summary>That of the last batch that was verified.</summary>
        public BatchStatement? Statement { get; set; }

        public Sequence First { get; set; }

        public Sequence Last { get; set; }

        /// <summary>The digest of the last batch, if it was verified.</summary>
        public Digest? Digest { get; set; }

        /// <summary>The same for the batch just before it.</summary>
        public Digest? Previous { get; set; }

        public Epoch Epoch { get; set; }

        public long Messages { get; set; }

        public bool IsListed { get; set; }

        public bool IsSigned { get; set; }
    }
}
