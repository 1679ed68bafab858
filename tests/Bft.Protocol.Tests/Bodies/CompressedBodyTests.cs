using System.Buffers.Binary;
using System.Text;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Tests.Bodies;

/// <summary>Bodies whose chunks are LZ4 blocks (docs/design/wire.md, Bodies).</summary>
public sealed class CompressedBodyTests : IDisposable
{
    private const int HeadLength = 4;
    private static readonly ClusterLimits Limits = ClusterLimits.Default;

    /// <summary>The record of a message of 40 letters a, and the block that it is in: six literals, a match of 34 bytes at distance 1, five literals.</summary>
    private static readonly byte[] Record = [0x2c, 1, 0, 0, 0, .. Enumerable.Repeat((byte)'a', 40)];
    private static readonly byte[] Block = Convert.FromHexString("6f2c0100000061" + "01000f" + "506161616161");

    private readonly TestCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(BodyEncoding.Identity)]
    [InlineData(BodyEncoding.Lz4)]
    internal void What_is_compressed_comes_back_at_its_positions(BodyEncoding encoding)
    {
        // Texts, noise, and messages larger than a chunk of both kinds, under three subjects.
        Message[] messages =
        [
            .. Enumerable.Range(0, 600).Select(index => new Message(index % 3 == 1 ? Noise(index, index % 97 == 1 ? 40_000 : 700) : Text(index, index % 50 == 0 ? 30_000 : 400))
            {
                Subject = $"s{index % 3}",
                Key = Text(index, index % 4),
            }),
        ];
        (BodyDescription description, byte[] body) = TestStream.Body(Limits, encoding, messages);
        DecodedMessage[] read = DecodedBody.Read(description, body, Limits);

        Assert.Equal(encoding, description.Encoding);
        Assert.Equal(messages.Select(message => (message.Subject, Convert.ToHexString(message.Key.Span), Convert.ToHexString(message.Payload.Span))),
            read.Select(one => (one.Message.Subject, Convert.ToHexString(one.Message.Key.Span), Convert.ToHexString(one.Message.Payload.Span))));
        Assert.True(Verifies(description, body));
    }

    [Fact]
    public void A_chunk_is_the_length_of_its_records_and_a_block_or_the_records()
    {
        (BodyDescription description, byte[] body) = Stored((45, Block, 1), (45, Record, 1));

        Assert.Equal("2d0000006f2c010000006101000f506161616161" + "2d000000" + Convert.ToHexStringLower(Record), Convert.ToHexStringLower(body.AsSpan(body.Length - 69)));
        Assert.All(DecodedBody.Read(description, body, Limits), message => Assert.Equal(new string('a', 40), Encoding.ASCII.GetString(message.Message.Payload.Span)));
        Assert.True(Verifies(description, body));
    }

    /// <summary>Blocks that no reader takes, though some decoders would.</summary>
    public static TheoryData<string, string> BadBlocks => new()
    {
        { "an offset of 0, for which decoders give what they like", "6f2c0100000061" + "00000f" + "506161616161" },
        { "an offset before the block", "6f2c0100000061" + "07000f" + "506161616161" },
        { "a match that is one byte longer", "6f2c0100000061" + "010010" + "506161616161" },
        { "a match that is one byte shorter", "6f2c0100000061" + "01000e" + "506161616161" },
        { "a match up to the last four bytes", "6f2c0100000061" + "010010" + "4061616161" },
        { "a match that begins in the last twelve bytes", "6f2c0100000061" + "01000a" + "010100" + "506161616161" },
        { "no literals at the end", "6f2c0100000061" + "01000f" },
        { "fewer literals than it says", "6f2c0100000061" + "01000f" + "5061616161" },
        { "a byte too many", "6f2c0100000061" + "01000f" + "50616161616100" },
        { "a length that never ends", "ff" + "ffffffffffffffffffffffffffffffff" },
        { "half an offset", "6f2c010000006101" },
    };

    [Theory]
    [MemberData(nameof(BadBlocks))]
    public void R1_a_bad_block_is_an_error_at_its_positions_only_and_witnesses_take_it(string what, string block)
    {
        (BodyDescription description, byte[] body) = Stored((45, Convert.FromHexString(block), 1), (45, Block, 1));

        Assert.True(DecodedBody.Read(description, body, Limits).Select(message => message.Error).SequenceEqual([DecodeError.BadChunk, DecodeError.None]), what);
        Assert.True(Verifies(description, body));
    }

    /// <summary>Lengths that a chunk says and may not.</summary>
    public static TheoryData<string, long, int> BadLengths => new()
    {
        { "nothing", 0, 1 },
        { "less than what is stored", 15, 1 },
        { "several messages in more than 16 KiB", FormatLimits.ChunkBytesTarget + 1, 2 },
        { "a message larger than the cluster's limit", ClusterLimits.Default.MessageBytesMax + 1, 1 },
        { "4 GiB", uint.MaxValue, 1 },
    };

    [Theory]
    [MemberData(nameof(BadLengths))]
    public void A_length_that_no_chunk_may_say_is_refused_by_witnesses_and_readers_before_memory_is_taken(string what, long says, int messages)
    {
        (BodyDescription description, byte[] body) = Stored((45, Block, 1), ((uint)says, Block, messages));
        DecodedMessage[] read = new DecodedMessage[description.MessageCount];
        DecodedBody.Read(description, body, Limits, read, _ => throw new InvalidOperationException(what));

        Assert.All(read, message => Assert.Equal(DecodeError.BadTable, message.Error));
        Assert.False(Verifies(description, body));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    [InlineData(4)]
    public void A_chunk_with_no_room_for_its_length_and_a_byte_is_refused_by_witnesses_and_readers(int length)
    {
        (BodyDescription description, byte[] body) = Stored((45, Block, 1), (45, [], 1));
        BinaryPrimitives.WriteInt32LittleEndian(body.AsSpan(8 + 22), length);
        body = body[..^(HeadLength - length)];
        description = description with { Length = body.Length };

        Assert.All(DecodedBody.Read(description, body, Limits), message => Assert.Equal(DecodeError.BadTable, message.Error));
        Assert.False(Verifies(description, body));
    }

    [Fact]
    public void A_body_that_would_be_larger_than_a_batch_is_refused_though_each_chunk_is_legal()
    {
        // The table counts, and the length that each chunk begins with.
        int most = Limits.BatchBytesMax - 8 - (2 * (22 + HeadLength));
        (uint, byte[], int) half = ((uint)(most / 2), Block, 1);
        (BodyDescription description, byte[] body) = Stored(half, half);
        Assert.True(Verifies(description, body));
        Assert.All(DecodedBody.Read(description, body, Limits), message => Assert.Equal(DecodeError.BadChunk, message.Error));

        (description, body) = Stored(half, ((uint)(most / 2) + 1, Block, 1));
        Assert.False(Verifies(description, body));
        Assert.All(DecodedBody.Read(description, body, Limits), message => Assert.Equal(DecodeError.BadTable, message.Error));
    }

    [Fact]
    public void A_changed_or_cut_body_never_throws()
    {
        (BodyDescription description, byte[] body) = TestStream.Body(Limits, BodyEncoding.Lz4, [.. Enumerable.Range(0, 6).Select(index => new Message(Text(index, 60)) { Subject = $"s{index % 2}" })]);
        Assert.Equal(BodyEncoding.Lz4, description.Encoding);
        for (int i = 0; i < body.Length; i++)
        {
            for (int bit = 0; bit < 8; bit++)
            {
                byte[] changed = [.. body];
                changed[i] ^= (byte)(1 << bit);
                Assert.Equal(6, DecodedBody.Read(description, changed, Limits).Length);
            }

            Assert.Equal(6, DecodedBody.Read(description, body.AsMemory(0, i), Limits).Length);
        }
    }

    [Fact]
    public void A_batch_whose_first_chunk_does_not_become_shorter_is_stored_as_it_is()
    {
        Message[] messages = [.. Enumerable.Range(0, 100).Select(index => new Message(index < 30 ? Noise(index, 1000) : Text(index, 1000)))];
        (BodyDescription plain, byte[] expected) = TestStream.Body(Limits, BodyEncoding.Identity, messages[..30]);
        (BodyDescription description, byte[] body) = TestStream.Body(Limits, BodyEncoding.Lz4, messages[..30]);
        Assert.Equal((plain, Convert.ToHexString(expected)), (description, Convert.ToHexString(body)));

        Assert.Equal(BodyEncoding.Identity, TestStream.Body(Limits, BodyEncoding.Lz4, messages).Description.Encoding);
        Assert.Equal(BodyEncoding.Lz4, TestStream.Body(Limits, BodyEncoding.Lz4, [.. messages.Reverse()]).Description.Encoding);
    }

    [Fact]
    public void A_batch_has_room_for_more_that_is_compressed_but_no_more_than_a_reader_takes()
    {
        BodyBuilder builder = new(Limits, BodyEncoding.Lz4);
        long bytes = 0;
        for (int i = 0; builder.TryAdd(new Message(Text(i % 100, 3000))); i++)
        {
            bytes += 3000;
        }

        Assert.InRange(bytes, Limits.BatchBytesMax * 0.98, Limits.BatchBytesMax);
        Assert.InRange(builder.BodyLength, 1, Limits.BatchBytesMax / 4);
        byte[] body = new byte[builder.BodyLength];
        BodyDescription description = builder.Build(body);
        Assert.True(Verifies(description, body[..description.Length]));
        Assert.True(builder.TryAdd(new Message(Noise(1, 100))), "It is empty again.");
        Assert.Equal(BodyEncoding.Identity, builder.Build(body).Encoding);
    }

    [Fact]
    public void A_receipt_shows_what_readers_see()
    {
        Message[] messages = [.. Enumerable.Range(0, 200).Select(index => new Message(Text(index, 1000)))];
        (BodyDescription description, byte[] body) = TestStream.Body(Limits, BodyEncoding.Lz4, messages);
        ProvenMessage proven = Prove(description, body, 150);

        Assert.Equal(messages[150].Payload.ToArray(), proven.Content.Message.Payload.ToArray());

        (description, body) = Stored((45, Block, 1), (45, Block[1..], 1));
        Assert.Equal(DecodeError.None, Prove(description, body, 0).Content.Error);
        Assert.Equal(DecodeError.BadChunk, Prove(description, body, 1).Content.Error);
    }

    private ProvenMessage Prove(BodyDescription description, byte[] body, int position)
    {
        VerifiedBatch batch = Sign(description, body);
        Assert.True(CertifiedRange.TryVerify(_cluster.Batches, _cluster.Certify(batch.Reference), [SignedStatement.From(batch.Statement)], out CertifiedRange? range, out _));
        byte[] receipt = Receipt.Create(batch, range, Limits, position).Encode();
        Assert.True(new ReceiptVerifier(_cluster.Committee, Ed25519.Instance).TryVerify(receipt, out VerifiedReceipt? verified, out _));
        return Assert.Single(verified.Messages);
    }

    private bool Verifies(BodyDescription description, byte[] body) => _cluster.Batches.TryVerifyBody(Sign(description, body).Statement, body, null, out _, out _);

    private VerifiedBatch Sign(BodyDescription description, byte[] body)
    {
        TestStream stream = _cluster.Stream();
        return BatchVerifier.Sign(BatchStatement.Create(stream.Header, Sequence.Zero, default, description), stream.Signer, body, null);
    }

    /// <summary>A body of these chunks, whatever they say; each with consecutive messages and without a subject.</summary>
    private static (BodyDescription Description, byte[] Body) Stored(params (uint Says, byte[] Bytes, int Messages)[] chunks)
    {
        using MemoryStream stream = new();
        using BinaryWriter writer = new(stream);
        writer.Write(8 + (22 * chunks.Length));
        writer.Write(chunks.Length);
        int first = 0;
        foreach ((_, byte[] rest, int messages) in chunks)
        {
            writer.Write(HeadLength + rest.Length);
            writer.Write(messages);
            writer.Write(1);
            writer.Write(first);
            writer.Write(messages);
            writer.Write((ushort)0);
            first += messages;
        }

        foreach ((uint says, byte[] rest, _) in chunks)
        {
            writer.Write(says);
            writer.Write(rest);
        }

        byte[] body = stream.ToArray();
        Assert.True(ChunkTable.TryRead(body, first, Limits.TableBytesMax, out ChunkTable? table));
        return (new BodyDescription(BodyRoot.Of(body, table), chunks.Length + 1, first, body.Length, BodyEncoding.Lz4), body);
    }

    private static byte[] Text(int number, int length) => [.. Encoding.ASCII.GetBytes(string.Concat(Enumerable.Repeat($"{{\"number\":{number},\"side\":\"buy\"}}", (length / 20) + 1))).Take(length)];

    /// <summary>Digests have no pattern.</summary>
    private static byte[] Noise(int number, int length)
    {
        byte[] noise = new byte[length + Digest.Length];
        for (int at = 0; at < length; at += Digest.Length)
        {
            BinaryPrimitives.WriteInt32LittleEndian(noise.AsSpan(at), number);
            BinaryPrimitives.WriteInt32LittleEndian(noise.AsSpan(at + 4), at);
            Sha256.Hash(noise.AsSpan(at, 8)).CopyTo(noise.AsSpan(at));
        }

        return noise[..length];
    }
}
