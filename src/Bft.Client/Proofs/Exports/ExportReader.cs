using System.Buffers.Binary;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire;

namespace Bft.Client;

/// <summary>Reads and verifies an export offline. It holds one batch at a time.</summary>
/// <remarks>
/// Each batch that it returns is certified. Use <see cref="ProofVerifier"/> to learn what the whole file proves.
/// </remarks>
public sealed class ExportReader
{
    private readonly Stream _input;
    private readonly BatchVerifier _batches;
    private readonly ExportAudit _audit = new();
    private readonly HeadRecords _heads;
    private readonly ExportedOrder _order = new();
    private readonly ISignatureScheme _scheme;
    private Committee _committee;
    private AckVerifier _acks;
    private byte[] _buffer = new byte[64 * 1024];
    private DeliveredBatch? _current;
    private ExportCompleteness? _completeness;
    private long _recordAt;
    private byte _version;
    private bool _isOver;

    /// <summary>Creates a reader that trusts only the witnesses' public keys. The caller closes the stream.</summary>
    public ExportReader(Stream input, Committee committee)
        : this(input, committee, Ed25519.Instance)
    {
    }

    internal ExportReader(Stream input, Committee committee, ISignatureScheme scheme)
    {
        ArgumentNullException.ThrowIfNull(committee);
        (_input, _committee) = (input, committee);
        _scheme = scheme;
        _heads = new HeadRecords(_audit, scheme);
        _acks = new AckVerifier(committee, _scheme, NodeLimits.Default.RememberedRootsMax);
        _batches = new BatchVerifier(committee.Cluster, committee.Limits, _scheme);
    }

    /// <summary>The export's topic, once the header has been read.</summary>
    public Topic? Topic { get; private set; }

    /// <summary>The bytes that have been read.</summary>
    public long Position { get; private set; }

    /// <summary>The reasons to reject the export. Reading stops after 100.</summary>
    public IReadOnlyList<ExportProblem> Problems => _audit.Problems;

    /// <summary>The first and last batch of each stream so far.</summary>
    public IEnumerable<ExportedSpan> Spans => _audit.Spans;

    /// <summary>The links to batches that the export does not have. Each proves that the topic has more than the file.</summary>
    public IEnumerable<ExportedLink> OutsideLinks => _audit.OutsideLinks;

    /// <summary>The links that name a wrong digest. Their publishers are faulty, and the export is still valid.</summary>
    /// <remarks>A link is compared only if it comes before the batch that follows its target.</remarks>
    public IReadOnlyList<ExportedLink> FalseLinks => _audit.FalseLinks;

    /// <summary>What the export's heads prove. It is null until the end, and for a file that is invalid or has no heads.</summary>
    public ExportCompleteness? Completeness => Problems.Count == 0 ? _completeness : null;

    /// <summary>The order that the batches so far are in, or null if the export proves none.</summary>
    public ExportedOrder? Order => _order.FirstBatch is null ? null : _order;

    /// <summary>The epochs that began with a restore from backups, by the given committee and the export so far.</summary>
    public IReadOnlyList<Epoch> Restores => _committee.Restores;

    /// <summary>Tells whether a file that starts with these bytes is an export.</summary>
    public static bool IsExport(ReadOnlySpan<byte> start) => start.StartsWith(ExportFormat.Magic);

    /// <summary>The newest committee that the export has shown so far.</summary>
    internal Committee Committee => _committee;

    /// <summary>The byte at which the last record began.</summary>
    internal long RecordAt => _recordAt;

    internal WaitingProofs Proofs { get; init; } = new();

    /// <summary>The facts of a valid file that was read to its end.</summary>
    internal ExportFacts Facts => new(Topic!.Value, _committee, [.. _audit.Streams], [.. OutsideLinks], Completeness, Order);

    /// <summary>Returns the next verified batch, or null at the end.</summary>
    public DeliveredBatch? ReadNext()
    {
        _current = null;
        try
        {
            Topic ??= _isOver ? null : ReadHeader();
            while (_current is null && !_isOver && !_audit.IsHopeless)
            {
                ReadRecord();
            }
        }
        catch (InvalidDataException damage)
        {
            _audit.Report(ExportProblemKind.Damaged, null, _recordAt, damage.Message);
        }

        if (_current is null)
        {
            _isOver = true;
            _audit.Close();
        }

        return _current;
    }

    private Topic ReadHeader()
    {
        ReadOnlySpan<byte> head = Read(ExportFormat.Magic.Length + 1 + Digest.Length + 1).Span;
        ClusterId cluster = new(new Digest(head[^(Digest.Length + 1)..^1]));
        _version = head[ExportFormat.Magic.Length];
        string? problem = !IsExport(head) ? "The file is not an export."
            : _version is < ExportFormat.FirstVersion or > ExportFormat.Version ? "The export is damaged, or was written by a newer version."
            : cluster != _committee.Cluster ? $"The export belongs to the cluster {cluster}, and cluster.yaml describes {_committee.Cluster}."
            : null;
        return problem is not null ? throw new InvalidDataException(problem)
            : Protocol.Model.Topic.TryParse(Read(head[^1]).Span, out Topic topic) ? topic
            : throw Malformed();
    }

    private void ReadRecord()
    {
        _recordAt = Position;
        ReadOnlySpan<byte> head = Read(ExportFormat.RecordHeadLength).Span;
        (byte kind, uint length) = (head[0], BinaryPrimitives.ReadUInt32LittleEndian(head[1..]));
        ReadOnlyMemory<byte> content = length <= FrameLimits.MessageBytesMax(_committee.Limits) ? Read((int)length) : throw Malformed();
        if (kind is >= ExportFormat.Entries and <= ExportFormat.Round || _heads.IsInRound)
        {
            OnHeadRecord(kind, content.Span);
            return;
        }

        switch (kind)
        {
            case ExportFormat.Range:
                OnRange(content);
                break;
            case ExportFormat.Batch when length > ExportFormat.SlotFieldsLength:
                OnBatch(SlotIn(content.Span, out ulong number), number, content[ExportFormat.SlotFieldsLength..]);
                break;
            case ExportFormat.Span when length == ExportFormat.SlotFieldsLength:
            case ExportFormat.Span when length == ExportFormat.SlotFieldsLength + Signature.Length && _version > ExportFormat.FirstVersion:
                OnSpan(content.Span);
                break;
            case ExportFormat.Omitted when length == ExportFormat.SlotFieldsLength:
                Slot omitted = SlotIn(content.Span, out ulong target);
                if (!omitted.Sequence.IsFirst || !Sequence.TryCreate(target, out Sequence linked) || !_audit.TryOmit(omitted with { Sequence = linked }))
                {
                    throw Malformed();
                }

                break;
            case ExportFormat.Chain:
                OnChain(content.Span);
                break;
            case ExportFormat.Order when _order.HasBegun || _audit.LastSlot is null:
                if (!_order.TryAddCut(content.Span, _committee.Cluster, Topic!.Value, _scheme))
                {
                    throw new InvalidDataException($"The proof of the order at byte {_recordAt} is invalid, or does not follow the one before it.");
                }

                break;
            case ExportFormat.End when length == 0 && _heads.MayEnd:
                OnEnd();
                break;
            default:
                throw Malformed();
        }
    }

    private void OnSpan(ReadOnlySpan<byte> content)
    {
        Slot first = SlotIn(content, out ulong number);
        Sequence last = Sequence.TryCreate(number, out Sequence valid) ? valid : throw Malformed();
        _audit.OnSpan(first.Stream, first.Sequence, last, _recordAt);
        if (content[ExportFormat.SlotFieldsLength..] is [_, ..] signature)
        {
            _audit.OnSignature(first with { Sequence = last }, new Signature(signature), _scheme, _recordAt);
        }
    }

    private void OnEnd()
    {
        ExportCompleteness? heads = _heads.OnEnd(_committee);
        if (_order.MissingBatches > 0 && heads is null)
        {
            _audit.Report(ExportProblemKind.Gap, null, _recordAt, $"The export lacks {_order.MissingBatches} batches within its order.");
        }

        _audit.OnEnd(_recordAt, _committee);
        if (_input.ReadByte() >= 0)
        {
            throw new InvalidDataException($"The export ends at byte {Position}, but the file goes on.");
        }

        _completeness = heads;
        _isOver = true;
    }

    private void OnHeadRecord(byte kind, ReadOnlySpan<byte> content)
    {
        bool isValid = kind switch
        {
            ExportFormat.Entries => _heads.TryAddEntries(content, _committee.Cluster, Topic!.Value),
            ExportFormat.Head => _heads.TryAddHead(content, _committee, Topic!.Value),
            ExportFormat.Round when content is [0 or 1] => _heads.TryEndRound(content[0] == 1, _committee, _recordAt),
            _ => throw Malformed(),
        };
        if (!isValid)
        {
            throw new InvalidDataException($"The witnesses' heads at byte {_recordAt} were altered, or some of them are missing.");
        }
    }

    private void OnChain(ReadOnlySpan<byte> chain)
    {
        _committee = _committee.TryFollow(chain, _scheme, out Committee? newest, out RejectReason reason)
            ? newest
            : throw new InvalidDataException($"The chain of committees at byte {_recordAt} is invalid: {RejectSentence.Of(reason)}.");
        _acks = new AckVerifier(_committee, _scheme, NodeLimits.Default.RememberedRootsMax);
    }

    private void OnRange(ReadOnlyMemory<byte> content)
    {
        List<ReadOnlyMemory<byte>> parts = [];
        while (!content.IsEmpty)
        {
            if (parts.Count > FrameLimits.StatementsMax || !BinaryPrimitives.TryReadUInt32LittleEndian(content.Span, out uint length) || length > content.Length - 4)
            {
                throw Malformed();
            }

            parts.Add(content.Slice(4, (int)length));
            content = content[(4 + (int)length)..];
        }

        RejectReason reason = RejectReason.Malformed;
        if (parts.Count < 2 || !_acks.TryVerifyCertificate(parts[0].Span, out VerifiedCertificate? certificate, out reason)
            || !CertifiedRange.TryVerify(_batches, certificate, [.. parts.Skip(1).Select(part => new SignedStatement(part, default))], out CertifiedRange? range, out reason))
        {
            _audit.Report(ExportProblemKind.Altered, null, _recordAt, $"The proof at byte {_recordAt} is invalid: {RejectSentence.Of(reason)}.");
            return;
        }

        Proofs.Add(range, range.Statements.Count);
    }

    private void OnBatch(Slot slot, ulong number, ReadOnlyMemory<byte> body)
    {
        _heads.OnBatch();
        if (!_audit.OnBatch(slot, number, _recordAt))
        {
            return;
        }

        CertifiedRange? range = Proofs.Take(slot);
        if (range?.Find(slot.Sequence) is not { } statement || range.Header.Topic != Topic)
        {
            _audit.Report(
                ExportProblemKind.Altered, slot, _recordAt,
                $"The {ExportAudit.NameOf(slot)}, at byte {_recordAt}, comes without a valid proof for the topic.");
            return;
        }

        if (!_batches.TryVerifyBody(statement, body, null, out VerifiedBatch? batch, out RejectReason reason))
        {
            _audit.Report(
                ExportProblemKind.Altered, slot, _recordAt,
                $"The {ExportAudit.NameOf(slot)}, at byte {_recordAt}, was altered: {RejectSentence.Of(reason)}.");
            return;
        }

        _audit.OnVerified(statement.Statement, range.Certificate.Epoch, _recordAt);
        Placement? placement = _order.Place(slot);
        if (_order.HasBegun && placement is null)
        {
            _audit.Report(
                ExportProblemKind.Order, slot, _recordAt, $"The {ExportAudit.NameOf(slot)}, at byte {_recordAt}, is not where the order has it.");
            return;
        }

        _current = new DeliveredBatch(new ReceivedBatch(batch, range), 0, isRedelivery: false, _committee.Limits) { Placement = placement };
    }

    private Slot SlotIn(ReadOnlySpan<byte> fields, out ulong number)
    {
        number = BinaryPrimitives.ReadUInt64LittleEndian(fields[(Digest.Length + 8)..]);
        return Sequence.TryCreate(BinaryPrimitives.ReadUInt64LittleEndian(fields[Digest.Length..]), out Sequence sequence)
            ? new Slot(new StreamId(new Digest(fields[..Digest.Length])), sequence)
            : throw Malformed();
    }

    /// <summary>The result is valid until the next call.</summary>
    private ReadOnlyMemory<byte> Read(int length)
    {
        _buffer = length <= _buffer.Length ? _buffer : new byte[System.Numerics.BitOperations.RoundUpToPowerOf2((uint)length)];
        int read = _input.ReadAtLeast(_buffer.AsSpan(0, length), length, throwOnEndOfStream: false);
        Position += read;
        return read == length
            ? _buffer.AsMemory(0, length)
            : throw new InvalidDataException($"The file is truncated: it ends at byte {Position}, before its table of contents does.{LastBatch()}");
    }

    private InvalidDataException Malformed() => new($"The record at byte {_recordAt} is malformed.{LastBatch()}");

    private string LastBatch() => _audit.LastSlot is { } slot ? $" It follows {ExportAudit.NameOf(slot)}." : "";
}
