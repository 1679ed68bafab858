using System.Buffers.Binary;
using System.Text;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Writes delivered batches with their proofs, in the format that <see cref="ExportReader"/> verifies offline.</summary>
/// <remarks>Its memory grows with the number of streams, and not with the number of messages.</remarks>
public sealed class ExportWriter
{
    private readonly Stream _output;
    private readonly Topic _topic;
    private readonly Dictionary<StreamId, (Sequence First, Sequence Last)> _streams = []; // bound: the topic's streams
    private readonly ExportLinks _links = new();
    private ulong _batches;
    private uint _epoch;

    /// <summary>Writes the file's header. The caller keeps the stream, and closes it.</summary>
    public ExportWriter(Stream output, ClusterId cluster, Topic topic)
    {
        ArgumentNullException.ThrowIfNull(output);
        (_output, _topic) = (output, topic);
        byte[] id = new byte[Crypto.Digest.Length];
        cluster.Digest.CopyTo(id);
        output.Write([.. ExportFormat.Magic, ExportFormat.Version, .. id, (byte)topic.Length, .. Encoding.UTF8.GetBytes(topic.Name)]);
    }

    internal WaitingProofs Proofs { get; init; } = new();

    /// <summary>Writes a whole batch. Pass the batches of one subscription without subjects, in the order of delivery.</summary>
    /// <exception cref="ArgumentException">The batch belongs to another topic, or only some of its messages were received.</exception>
    public void Write(DeliveredBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        (VerifiedBatch whole, CertifiedRange range) = batch.Covered;
        if (batch.Header.Topic != _topic || whole.Body.Length != batch.BodyLength)
        {
            throw new ArgumentException("An export takes whole batches of its own topic. Subscribe without subjects.", nameof(batch));
        }

        if (Proofs.Take(whole.Reference.Slot) is null)
        {
            WriteRange(range, batch.Sequence);
            Proofs.Take(whole.Reference.Slot);
        }

        bool isKnown = _streams.TryGetValue(batch.Header.Id, out (Sequence First, Sequence Last) stream);
        _links.Add(whole.Statement.Statement);
        WriteSlot(ExportFormat.Batch, batch.Header.Id, batch.Sequence.Value, _batches++, whole.Body.Span);
        _streams[batch.Header.Id] = (isKnown ? stream.First : batch.Sequence, batch.Sequence);
    }

    /// <summary>Writes the table of contents. A file without it counts as truncated.</summary>
    public void Complete()
    {
        foreach ((StreamId id, (Sequence first, Sequence last)) in _streams)
        {
            WriteSlot(ExportFormat.Span, id, first.Value, last.Value, []);
        }

        foreach (ExportedLink link in _links.OverMissingStreams)
        {
            WriteSlot(ExportFormat.Omitted, link.Target.Id, 0, link.Sequence.Value, []);
        }

        WriteHead(ExportFormat.End, 0);
        _output.Flush();
    }

    private void WriteRange(CertifiedRange range, Sequence from)
    {
        if (range.Certificate.Committee is { } committee && committee.Epoch.Value > _epoch)
        {
            _epoch = committee.Epoch.Value;
            WriteHead(ExportFormat.Chain, committee.Chain.Length);
            _output.Write(committee.Chain.Span);
        }

        ReadOnlyMemory<byte>[] parts =
        [
            range.Certificate.Certificate.Bytes,
            .. range.Statements.Where(statement => statement.Sequence >= from).Select(statement => statement.Statement.Bytes),
        ];
        Proofs.Add(range, statements: parts.Length - 1);
        WriteHead(ExportFormat.Range, parts.Sum(part => 4 + part.Length));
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
        WriteHead(kind, fields.Length + rest.Length);
        _output.Write(fields);
        _output.Write(rest);
    }

    private void WriteHead(byte kind, int length)
    {
        Span<byte> head = stackalloc byte[ExportFormat.RecordHeadLength];
        head[0] = kind;
        BinaryPrimitives.WriteInt32LittleEndian(head[1..], length);
        _output.Write(head);
    }
}
