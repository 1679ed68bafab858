using System.Buffers.Binary;
using Bft.Client;
using Bft.Crypto;
using Bft.Fuzz.Samples;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire;

namespace Bft.Fuzz.Targets;

/// <summary>An export, as <c>bft verify</c> reads it.</summary>
internal sealed class ExportTarget() : Target<(ExportReader Reader, List<BatchRef> Batches)>("export")
{
    private static readonly int HeaderLength = ExportFormat.Magic.Length + 1 + Digest.Length + 1 + World.Stream.Header.Topic.Length;

    public override int LengthMax => 64 * 1024;

    /// <summary>The reader's buffer grows in powers of two, up to the largest record that the cluster's limits allow.</summary>
    public override long AllocatedMax(int length) => (16L * length) + (4L * FrameLimits.MessageBytesMax(World.Committee.Limits));

    public override IEnumerable<Seed> Seeds()
    {
        byte[] small = Write(0, 1);
        byte[] chain = Changes.Last.Chain.ToArray();
        byte[] chainLength = new byte[4];
        BinaryPrimitives.WriteInt32LittleEndian(chainLength, chain.Length);
        return
        [
            .. Edges.Of("two-batches", small, HeaderLength + 1),
            new("linked-streams", Write(0, 1, 2, 3)),
            new("streams-reversed", Write(3, 0, 1, 2)),
            new("link-leads-outside", Write(3)),
            new("gap", Write(0, 2)),
            new("nothing", Write()),
            new("with-chain", [.. small[..HeaderLength], ExportFormat.Chain, .. chainLength, .. chain, .. small[HeaderLength..]]),
        ];
    }

    /// <summary>Drops, repeats or moves a whole record, which leaves every signature valid.</summary>
    public override byte[]? Change(byte[] input, Mutator mutator)
    {
        List<byte[]> records = [];
        int at = HeaderLength;
        while (input.Length - at >= ExportFormat.RecordHeadLength
            && ExportFormat.RecordHeadLength + (long)BinaryPrimitives.ReadUInt32LittleEndian(input.AsSpan(at + 1)) is var length
            && length <= input.Length - at)
        {
            records.Add(input[at..(at += (int)length)]);
        }

        if (records.Count == 0)
        {
            return null;
        }

        int chosen = mutator.Random.Below(records.Count);
        byte[] record = records[chosen];
        if (mutator.Random.Below(3) > 0)
        {
            records.RemoveAt(chosen);
        }

        if (mutator.Random.Below(3) > 0)
        {
            records.Insert(mutator.Random.Below(records.Count + 1), record);
        }

        return [.. input[..HeaderLength], .. records.SelectMany(bytes => bytes), .. input[at..]];
    }

    protected override (ExportReader Reader, List<BatchRef> Batches) Decode(byte[] input)
    {
        using MemoryStream file = new(input);
        ExportReader reader = new(file, World.Committee);
        List<BatchRef> batches = [];
        while (reader.ReadNext() is { } batch)
        {
            VerifiedBatch read = batch.Covered.Batch;
            OracleException.Require(
                World.Batches.Take(4).Any(own => own.Digest == read.Digest && own.Body.Span.SequenceEqual(read.Body.Span)),
                "An export proves a batch that was not certified.");
            batches.Add(read.Reference);
        }

        return (reader, batches);
    }

    protected override Outcome Judge(byte[] input, (ExportReader Reader, List<BatchRef> Batches) decoded)
    {
        (ExportReader reader, List<BatchRef> batches) = decoded;
        if (reader.Problems is [var first, ..])
        {
            return Outcome.Rejected((int)first.Kind).With(string.Concat(first.Description.Take(9))).Sized(reader.Problems.Count).Sized(batches.Count);
        }

        OracleException.Require(reader.Position == input.Length, "An export is valid although not all of it was read.");
        IEnumerable<(StreamId, ulong)> claimed = reader.Spans.SelectMany(span =>
            Enumerable.Range((int)span.First.Value, (int)(span.Last.Value - span.First.Value) + 1).Select(sequence => (span.Header.Id, (ulong)sequence)));
        OracleException.Require(
            claimed.SequenceEqual(batches.GroupBy(batch => batch.Stream).SelectMany(stream => stream).Select(batch => (batch.Stream, batch.Sequence.Value))),
            "A valid export lacks a batch of its spans, or has one twice or out of order.");
        return Outcome.Accepted.Sized(batches.Count).Sized(input.Length);
    }

    /// <summary>Exports some of the first four batches, each of which has a certificate of its own.</summary>
    private static byte[] Write(params int[] batches)
    {
        using MemoryStream file = new();
        ExportWriter writer = new(file, World.Committee.Cluster, World.Stream.Header.Topic);
        foreach (int index in batches)
        {
            CertifiedRange range = World.Range(World.Certificates[index], World.Batches[index]);
            writer.Write(new DeliveredBatch(new ReceivedBatch(World.Batches[index], range), 0, isRedelivery: false, World.Committee.Limits));
        }

        writer.Complete();
        return file.ToArray();
    }
}
