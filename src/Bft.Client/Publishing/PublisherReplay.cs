using System.Buffers.Binary;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Storage;

namespace Bft.Client;

/// <summary>What a publisher's journal holds of its last incarnation.</summary>
internal sealed class PublisherReplay : IJournalReplay
{
    public const byte IncarnationKind = 1;
    public const byte BatchKind = 2;
    public const byte CertificateKind = 3;
    public const byte AbandonedKind = 4;
    public const byte RefusedKind = 5;

    private readonly SortedDictionary<Sequence, (BatchStatement Statement, Signature Signature, JournalPosition Body)> _batches = [];
    private readonly List<(byte[] Head, JournalPosition Body)> _unread = [];
    private readonly List<QuorumCertificate> _certificates = [];

    /// <summary>The last one, which is above all before it, but for those of a clock that was far ahead; null when the journal is new.</summary>
    public Incarnation? Incarnation { get; private set; }

    /// <summary>The last incarnation is never continued: it was given up, or its end was torn (P7).</summary>
    public bool IsAbandoned { get; private set; }

    /// <summary>Unlike the other records, these count in all later incarnations.</summary>
    public RefusedBatches Refused { get; } = new();

    /// <summary>The batches that wait to be restored.</summary>
    public int BatchCount => _unread.Count;

    /// <summary>The journal's end was cut when it was opened.</summary>
    public void OnTorn() => IsAbandoned = true;

    public static void Write(Incarnation incarnation, Span<byte> head)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(head, incarnation.Counter);
        BinaryPrimitives.WriteUInt64LittleEndian(head[8..], incarnation.Random);
    }

    public void OnRecord(ulong mark, byte kind, ReadOnlySpan<byte> head, JournalPosition body)
    {
        switch (kind)
        {
            case IncarnationKind when head.Length != Protocol.Model.Incarnation.Length:
                throw new JournalDamageException(body,
                    $"commit {mark} has an incarnation record with the invalid length of {head.Length} bytes.");
            case IncarnationKind:
                OnIncarnation(new Incarnation(BinaryPrimitives.ReadUInt64LittleEndian(head), BinaryPrimitives.ReadUInt64LittleEndian(head[8..])));
                break;
            case BatchKind:
                _unread.Add((head.ToArray(), body));
                break;
            case CertificateKind when QuorumCertificate.TryParse(head, out QuorumCertificate? certificate):
                _certificates.Add(certificate);
                break;
            case AbandonedKind:
                IsAbandoned = true;
                break;
            case RefusedKind when RefusedBatches.Parse(head) is { } first:
                Refused.Add(first);
                break;
            default:
                break;
        }
    }

    /// <summary>Tells whether the batches were signed for another cluster, key or topic. Call it before the others.</summary>
    public bool IsOfAnother(StreamHeader own)
    {
        if (_unread is not [({ Length: > Signature.Length } head, _), ..])
        {
            return false;
        }

        return BatchStatement.TryParse(own.Cluster, head.AsSpan(Signature.Length), out BatchStatement? statement, out RejectReason reason)
            ? statement.Header.Publisher != own.Publisher || statement.Header.Topic != own.Topic
            : reason == RejectReason.OtherCluster;
    }

    /// <summary>The stream to go on with; null when there is none, or what is left of it has a hole (then a new incarnation begins).</summary>
    public RestoredStream? TryRestore(PublisherJournal journal, StreamHeader header, BatchVerifier batches, AckVerifier acks)
    {
        // P2: the slots of refused batches are signed, so their stream must not be continued without them.
        IsAbandoned |= Refused.HasAnyOf(header.Id);
        ReadStatements(header.Cluster);
        VerifiedCertificate? covered = CoveredUpTo(header.Id, acks);
        if (covered is null && _batches.Count == 0)
        {
            return null;
        }

        Sequence next = covered?.Batch.Sequence.Following ?? Sequence.Zero;
        List<VerifiedBatch> uncovered = [];
        foreach ((Sequence sequence, (BatchStatement statement, Signature signature, JournalPosition position)) in _batches)
        {
            if (sequence < next || Refused.Contains(statement.Reference.Slot))
            {
                continue;
            }

            if (sequence != next
                || statement.Header.Id != header.Id
                || journal.TryRead(position) is not { } body
                || !batches.TryVerifyStatement(statement.Bytes.Span, signature, out VerifiedStatement? verified, out _)
                || !batches.TryVerifyBody(verified, body.Memory, body, out VerifiedBatch? batch, out _))
            {
                return null;
            }

            uncovered.Add(batch);
            next = next.Following;
        }

        return new RestoredStream(covered, uncovered);
    }

    /// <summary>
    /// Tells whether the journal has no batch that is uncertified, or that a purge up to a counter has spared.
    /// </summary>
    public bool IsSpent(ClusterId cluster, ulong purgedUpTo)
    {
        ReadStatements(cluster);
        return (_batches.Count == 0 && _certificates.Count == 0) || (Incarnation?.Counter <= purgedUpTo
            && _batches.Keys.All(slot => _certificates.Exists(certificate => certificate.Covers(slot))));
    }

    private void OnIncarnation(Incarnation incarnation)
    {
        if (Incarnation != incarnation)
        {
            _unread.Clear();
            _certificates.Clear();
            IsAbandoned = false;
        }

        Incarnation = incarnation;
    }

    /// <summary>A batch may stand twice: where it was written, and where a segment began.</summary>
    private void ReadStatements(ClusterId cluster)
    {
        foreach ((byte[] head, JournalPosition body) in _unread)
        {
            if (head.Length > Signature.Length && BatchStatement.TryParse(cluster, head.AsSpan(Signature.Length), out BatchStatement? statement, out _))
            {
                _batches[statement.Sequence] = (statement, new Signature(head.AsSpan(0, Signature.Length)), body);
            }
        }

        _unread.Clear();
    }

    /// <summary>The certificate at whose slot the covered part ends. Greedy: the one that reaches highest from where the last one ended, so that few are verified.</summary>
    private VerifiedCertificate? CoveredUpTo(StreamId stream, AckVerifier acks)
    {
        VerifiedCertificate? covered = null;
        List<QuorumCertificate> left = [.. _certificates.Where(certificate => certificate.Batch.Stream == stream)];
        Sequence next = _batches.Count > 0 ? _batches.Keys.First() : left.Select(certificate => certificate.Batch.Sequence).DefaultIfEmpty().Min();
        if (_batches.Count > 0 && !next.IsFirst)
        {
            // The journal was cut: the certificate before its first batch stands at its beginning.
            next = next.Preceding;
        }

        while (left.Where(certificate => certificate.Covers(next)).MaxBy(certificate => certificate.Batch.Sequence) is { } best)
        {
            left.Remove(best);
            if (acks.TryVerify(best, out VerifiedCertificate? verified, out _))
            {
                covered = verified;
                next = verified.Batch.Sequence.Following;
            }
        }

        return covered;
    }
}

/// <summary>Where a publisher goes on.</summary>
/// <param name="Covered">Its batch and all before it are covered; null when none is.</param>
/// <param name="Uncovered">The batches after it; their bodies belong to whoever holds this.</param>
internal sealed record RestoredStream(VerifiedCertificate? Covered, IReadOnlyList<VerifiedBatch> Uncovered);
