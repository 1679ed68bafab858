using System.Buffers.Binary;
using System.Text;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Writes delivered batches with their proofs, in the format that <see cref="ExportReader"/> verifies offline.</summary>
/// <remarks>Its memory grows with the number of streams, and not with the number of messages.</remarks>
internal sealed class ExportWriter
{
    private readonly Stream _output;
    private readonly Topic _topic;
    private readonly Dictionary<StreamId, (HeldStream Held, Signature Signature)> _streams = []; // bound: the topic's streams
    private readonly ExportLinks _links = new();
    private readonly ExportedOrder _order = new();
    private HeadEntry[] _list = [];
    private ulong _batches;
    private Committee? _chain;
    private Placement? _placement;

    /// <summary>Writes the file's header. The caller keeps the stream, and closes it.</summary>
    public ExportWriter(Stream output, ClusterId cluster, Topic topic)
        : this(output, cluster, topic, ExportFormat.Version)
    {
    }

    internal ExportWriter(Stream output, ClusterId cluster, Topic topic, byte version)
    {
        ArgumentNullException.ThrowIfNull(output);
        (_output, _topic) = (output, topic);
        byte[] id = new byte[Digest.Length];
        cluster.Digest.CopyTo(id);
        output.Write([.. ExportFormat.Magic, version, .. id, (byte)topic.Length, .. Encoding.UTF8.GetBytes(topic.Name)]);
    }

    internal WaitingProofs Proofs { get; init; } = new();

    internal ISignatureScheme Scheme { get; init; } = Ed25519.Instance;

    internal IEnumerable<HeldStream> Streams => _streams.Values.Select(stream => stream.Held);

    /// <summary>The streams that end below a batch to which another one links. A reader rejects such a file.</summary>
    internal IEnumerable<StreamId> ShortTargets => _links.All.Where(link => !_links.MayBeLost(link, _chain))
        .Where(link => RangeOf(link.Target.Id) is { IsEmpty: false } range && range.End <= link.Sequence).Select(link => link.Target.Id);

    /// <summary>The position after the last batch, in an export that has an order.</summary>
    internal long? NextPosition => _placement?.Position + 1;

    /// <summary>Whether such an export lacks positions between its batches, which a reader accepts only with heads.</summary>
    internal bool LacksPositions => _order.MissingBatches > 0;

    /// <summary>Writes a whole batch. Pass the batches of one subscription without subjects, in the order of delivery.</summary>
    /// <remarks>The batches of an ordered subscription come with the proof of their positions.</remarks>
    /// <exception cref="ArgumentException">The batch belongs to another topic, or only some of its messages were received.</exception>
    public void Write(DeliveredBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        ReceivedBatch covered = batch.Covered;
        using IDisposable? pooled = covered.Batch.BodyOwner;
        if (batch.Header.Topic != _topic || covered.Batch.Body.Length != batch.BodyLength)
        {
            throw new ArgumentException("An export takes whole batches of its own topic. Subscribe without subjects.", nameof(batch));
        }

        if (batch.Placement is { } placement)
        {
            WriteCut(placement, withEmptyCuts: _order.HasBegun);
            _order.Place(covered.Batch.Reference.Slot);
        }

        Write(covered);
    }

    /// <summary>Writes the table of contents. A file without it counts as truncated.</summary>
    public void Complete()
    {
        byte[] bytes = new byte[Signature.Length];
        foreach (((Sequence first, BatchStatement last, _), Signature signature) in _streams.Values)
        {
            // S1: a receiver does not check signatures, so a faulty witness may have served a damaged one.
            bool isSigned = Scheme.Verify(last.Header.Publisher, last.Bytes.Span, signature);
            signature.CopyTo(bytes);
            WriteSlot(ExportFormat.Span, last.Header.Id, first.Value, last.Sequence.Value, isSigned ? bytes : []);
        }

        foreach (ExportedLink link in _links.OverMissingStreams)
        {
            WriteSlot(ExportFormat.Omitted, link.Target.Id, 0, link.Sequence.Value, []);
        }

        BeginRecord(ExportFormat.End, 0);
        _output.Flush();
    }

    internal SlotRange RangeOf(StreamId stream) =>
        _streams.TryGetValue(stream, out (HeldStream Held, Signature _) known) ? known.Held.Slots : default;

    /// <summary>Returns what a reader will find in the file, if that ends with these heads.</summary>
    internal ExportFacts FactsWith(Committee chain, ExportCompleteness? heads) =>
        new(_topic, chain, [.. Streams], [.. _links.Outside(RangeOf)], heads, _order.HasBegun ? _order : null);

    internal void Write(ReceivedBatch covered)
    {
        Slot slot = covered.Batch.Reference.Slot;
        if (Proofs.Take(slot) is not { } proof)
        {
            proof = covered.Range;
            WriteRange(proof, slot.Sequence);
            Proofs.Take(slot);
        }

        VerifiedStatement statement = covered.Batch.Statement;
        Sequence first = RangeOf(slot.Stream) is { IsEmpty: false } known ? known.First : slot.Sequence;
        _links.Add(statement.Statement);
        WriteSlot(ExportFormat.Batch, slot.Stream, slot.Sequence.Value, _batches++, covered.Batch.Body.Span);
        _streams[slot.Stream] = (new HeldStream(first, statement.Statement, proof.Certificate.Epoch), statement.Signature);
    }

    /// <summary>The witnesses' lists are nearly equal, so each head comes with only the changes since the one before.</summary>
    internal void Write(HeadRound round, bool isComplete)
    {
        WriteChain(round.Committee);
        foreach ((SignedHead head, HeadEntry[] entries) in round.Heads)
        {
            foreach (HeadEntry[] part in ChangesTo(entries).Chunk(HeadEntry.PartMax))
            {
                WriteRecord(ExportFormat.Entries, HeadEntry.Encode(part));
            }

            _list = entries;
            WriteRecord(ExportFormat.Head, head.Encode());
        }

        WriteRecord(ExportFormat.Round, [(byte)(isComplete ? 1 : 0)]);
    }

    /// <summary>Both lists are sorted. Removals come first, so that the reader's list stays within its bound.</summary>
    private List<HeadEntry> ChangesTo(HeadEntry[] entries)
    {
        List<HeadEntry> removed = [], changed = [];
        int next = 0;
        foreach (HeadEntry old in _list)
        {
            bool isKept = false;
            for (; next < entries.Length && entries[next].Id <= old.Id; next++)
            {
                isKept = entries[next].Id == old.Id;
                if (entries[next] != old)
                {
                    changed.Add(entries[next]);
                }
            }

            if (!isKept)
            {
                removed.Add(new HeadEntry(old.Header, default, default, default));
            }
        }

        return [.. removed, .. changed, .. entries.AsSpan(next)];
    }

    internal void WriteChain(Committee? committee)
    {
        if (committee?.Epoch.Value > (_chain?.Epoch.Value ?? 0))
        {
            _chain = committee;
            WriteRecord(ExportFormat.Chain, committee.Chain.Span);
        }
    }

    /// <summary>O10: cuts without slots go into the file too, so that digests lead from its last cut to its first.</summary>
    internal void WriteCut(Placement placement, bool withEmptyCuts)
    {
        if (placement.Cut.Cut.Height != _placement?.Cut.Cut.Height)
        {
            foreach (VotedCut cut in withEmptyCuts ? placement.EmptyCuts.Append(placement.Cut) : [placement.Cut])
            {
                WriteRecord(ExportFormat.Order, OrderProof.Of(placement.Chain, cut).Encode());
                _order.TryFollow(placement.Chain, cut);
            }
        }

        _placement = placement;
    }

    private void WriteRecord(byte kind, ReadOnlySpan<byte> content)
    {
        BeginRecord(kind, content.Length);
        _output.Write(content);
    }

    private void WriteRange(CertifiedRange range, Sequence from)
    {
        WriteChain(range.Certificate.Committee);
        ReadOnlyMemory<byte>[] parts =
        [
            range.Certificate.Certificate.Bytes,
            .. range.Statements.Where(statement => statement.Sequence >= from).Select(statement => statement.Statement.Bytes),
        ];
        Proofs.Add(range, statements: parts.Length - 1);
        BeginRecord(ExportFormat.Range, parts.Sum(part => 4 + part.Length));
        Span<byte> length = stackalloc byte[4];
        foreach (ReadOnlyMemory<byte> part in parts)
        {
            BinaryPrimitives.WriteInt32LittleEndian(length, part.Length);
            _output.Write(length);
            _output.Write(part.Span);
        }
    }

    private void WriteSlot(byte kind, StreamId stream, ulong first, ulong second, ReadOnlySpan<byte> rest)
    {
        Span<byte> fields = stackalloc byte[ExportFormat.SlotFieldsLength];
        stream.Digest.CopyTo(fields);
        BinaryPrimitives.WriteUInt64LittleEndian(fields[^16..], first);
        BinaryPrimitives.WriteUInt64LittleEndian(fields[^8..], second);
        BeginRecord(kind, fields.Length + rest.Length);
        _output.Write(fields);
        _output.Write(rest);
    }

    private void BeginRecord(byte kind, int length)
    {
        Span<byte> head = stackalloc byte[ExportFormat.RecordHeadLength];
        head[0] = kind;
        BinaryPrimitives.WriteInt32LittleEndian(head[1..], length);
        _output.Write(head);
    }
}
