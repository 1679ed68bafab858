using System.Buffers;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Encoding;
using Google.Protobuf;

namespace Bft.Wire.Frames;

/// <summary>What one witness claims to keep of a topic.</summary>
/// <param name="Topic">The topic.</param>
/// <param name="Publishers">The number of keys that have published.</param>
/// <param name="Streams">The number of streams.</param>
/// <param name="Messages">The messages in the batches that are kept.</param>
/// <param name="Bytes">The size of those batches.</param>
/// <param name="AgeMs">The age of the newest batch.</param>
/// <param name="IsEstimate">Whether the witness has not counted all messages yet.</param>
internal readonly record struct TopicFigures(
    Topic Topic, long Publishers, long Streams, long Messages, long Bytes, long AgeMs, bool IsEstimate);

/// <summary>What one witness claims about the part of a stream that a <see cref="QueryFrame"/> selects.</summary>
/// <param name="Stream">The stream.</param>
/// <param name="Publisher">Its publisher.</param>
/// <param name="Start">The first slot of the part.</param>
/// <param name="End">The slot above the stored tip.</param>
/// <param name="Messages">The messages that are kept of the part.</param>
/// <param name="FirstAge">The age of its first batch: in milliseconds, or in ranges if ranges were asked for.</param>
/// <param name="LastAge">The age of the stream's last batch, in the same unit.</param>
/// <param name="IsEstimate">Whether the witness has not counted all messages yet.</param>
internal readonly record struct StreamFigures(
    StreamId Stream, PublicKey Publisher, Sequence Start, Sequence End, long Messages, long FirstAge, long LastAge,
    bool IsEstimate)
{
    /// <summary>The size of the part's bodies, if the query names a consumer.</summary>
    internal long Bytes { get; init; }
}

/// <summary>A part of the answer to a <see cref="QueryFrame"/>.</summary>
/// <param name="Topics">At most <see cref="FrameLimits.ListingTopicsMax"/> topics.</param>
/// <param name="Streams">At most <see cref="FrameLimits.ListingEntriesMax"/> streams.</param>
/// <param name="IsLast">Whether the answer is complete.</param>
/// <param name="HasMoreTopics">Whether the query's limit has left out topics.</param>
internal sealed record ListingFrame(
    IReadOnlyList<TopicFigures> Topics, IReadOnlyList<StreamFigures> Streams, bool IsLast, bool HasMoreTopics = false)
    : IListReply
{
    private const int TopicBytesMin = 3;
    private const int StreamBytesMin = 2 + Digest.Length + 2 + PublicKey.Length;

    /// <summary>H1: the signed head that the query has asked for. It is in the last frame.</summary>
    internal ReadOnlyMemory<byte> Head { get; init; }

    internal ReadOnlyMemory<byte> HeadEntries { get; init; }

    FrameKind IFrame.Kind => FrameKind.Listing;

    void IFrame.Write(ref FieldWriter writer) => writer.Fields(new V1.Listing
    {
        Topics = { Topics.Select(ToMessage) },
        Streams = { Streams.Select(ToMessage) },
        Last = IsLast,
        MoreTopics = HasMoreTopics,
        Head = UnsafeByteOperations.UnsafeWrap(Head),
        HeadEntries = UnsafeByteOperations.UnsafeWrap(HeadEntries),
    });

    internal static ListingFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        bool last = false, more = false;
        ReadOnlySequence<byte> head = default, entries = default;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Flag(3, ref last) || reader.Flag(4, ref more) || reader.Bytes(5, ref head) || reader.Bytes(6, ref entries);
        }

        return reader.IsWhole
            && bytes.TryList(1, FrameLimits.ListingTopicsMax, TopicBytesMin, TryTopic, out TopicFigures[] topics)
            && bytes.TryList(2, FrameLimits.ListingEntriesMax, StreamBytesMin, TryStream, out StreamFigures[] streams)
            && head.TryOptional(1, StreamHead.LengthMax, out ReadOnlyMemory<byte> signed)
            && entries.TryOptional(HeadEntry.Length, HeadEntry.PartMax * HeadEntry.Length, out ReadOnlyMemory<byte> listed)
                ? new ListingFrame(topics, streams, last, more) { Head = signed, HeadEntries = listed }
                : null;
    }

    private static V1.TopicFigures ToMessage(TopicFigures topic) => new()
    {
        Topic = topic.Topic.Name,
        Publishers = (ulong)topic.Publishers,
        Streams = (ulong)topic.Streams,
        Messages = (ulong)topic.Messages,
        Bytes = (ulong)topic.Bytes,
        AgeMs = (ulong)topic.AgeMs,
        Estimated = topic.IsEstimate,
    };

    private static V1.StreamFigures ToMessage(StreamFigures stream) => new()
    {
        Stream = stream.Stream.Digest.ToField(),
        Publisher = stream.Publisher.ToField(),
        Start = stream.Start.Value,
        End = stream.End.Value,
        Messages = (ulong)stream.Messages,
        FirstAge = (ulong)stream.FirstAge,
        LastAge = (ulong)stream.LastAge,
        Estimated = stream.IsEstimate,
        Bytes = (ulong)stream.Bytes,
    };

    private static bool TryTopic(in ReadOnlySequence<byte> bytes, out TopicFigures topic)
    {
        ReadOnlySequence<byte> name = default;
        long publishers = 0, streams = 0, messages = 0, size = 0, age = 0;
        bool estimated = false;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref name) || reader.Number(2, ref publishers) || reader.Number(3, ref streams)
                || reader.Number(4, ref messages) || reader.Number(5, ref size) || reader.Number(6, ref age)
                || reader.Flag(7, ref estimated);
        }

        bool isRead = reader.IsWhole & name.TryTopic(out Topic value);
        topic = new TopicFigures(value, publishers, streams, messages, size, age, estimated);
        return isRead;
    }

    private static bool TryStream(in ReadOnlySequence<byte> bytes, out StreamFigures stream)
    {
        ReadOnlySequence<byte> id = default, publisher = default;
        ulong start = 0, end = 0;
        long messages = 0, firstAge = 0, lastAge = 0, size = 0;
        bool estimated = false;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref id) || reader.Bytes(2, ref publisher) || reader.Number(3, ref start)
                || reader.Number(4, ref end) || reader.Number(5, ref messages) || reader.Number(6, ref firstAge)
                || reader.Number(7, ref lastAge) || reader.Flag(8, ref estimated) || reader.Number(9, ref size);
        }

        bool isRead = reader.IsWhole & id.TryStream(out StreamId streamId) & publisher.TryKey(out PublicKey key)
            & Sequence.TryCreate(start, out Sequence first) & Sequence.TryCreate(end, out Sequence above);
        stream = new StreamFigures(streamId, key, first, above, messages, firstAge, lastAge, estimated) { Bytes = size };
        return isRead && first <= above;
    }
}
