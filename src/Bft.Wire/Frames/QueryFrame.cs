using System.Buffers;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>Asks for a page of topics, or for the streams of one topic.</summary>
internal sealed record QueryFrame : IListRequest
{
    /// <summary>The topic whose streams are wanted, or null for a page of topics.</summary>
    public Topic? Topic { get; init; }

    /// <summary>Only topics whose names start with this text are listed.</summary>
    public string Prefix { get; init; } = "";

    /// <summary>Only topics whose names come after this text are listed.</summary>
    public string After { get; init; } = "";

    /// <summary>The most topics to list, up to <see cref="FrameLimits.ListingEntriesMax"/>.</summary>
    public int Limit { get; init; }

    /// <summary>The slots at which these streams start. Other streams start at their floors.</summary>
    public IReadOnlyList<Slot> Cursors { get; init; } = [];

    /// <summary>Asks only when the cursors' slots were stored, also if retention has deleted their messages.</summary>
    public bool IsForAges { get; init; }

    /// <summary>Starts each stream at the first slot that was stored at most this many milliseconds ago.</summary>
    /// <remarks>A page of topics has only those with such a slot.</remarks>
    public long? SinceMs { get; init; }

    /// <summary>Starts the streams so that they hold the topic's last so many certified ranges.</summary>
    public int? LastRanges { get; init; }

    /// <summary>H1: asks for a signed head with this nonce, in place of the figures.</summary>
    internal Digest? HeadNonce { get; init; }

    /// <summary>The only stream whose entry is wanted with the head.</summary>
    internal StreamId? HeadStream { get; init; }

    /// <summary>U2: asks for bytes too, and starts the streams without a cursor where this consumer is done.</summary>
    internal string? Consumer { get; init; }

    /// <summary>U2: if it is set, the cursors are the consumer's report, and nothing is listed.</summary>
    internal ulong? DoneGeneration { get; init; }

    FrameKind IFrame.Kind => FrameKind.Query;

    void IFrame.Write(ref FieldWriter writer)
    {
        writer.Text(1, Topic?.Name ?? "");
        writer.Text(2, Prefix);
        writer.Text(3, After);
        writer.Number(4, Limit);
        for (int i = 0; i < Cursors.Count; i++)
        {
            writer.Message(5, new StartFrame.CursorContent(Cursors[i]));
        }

        if (SinceMs is { } since)
        {
            writer.PresentNumber(6, (ulong)since);
        }

        if (LastRanges is { } ranges)
        {
            writer.PresentNumber(7, (ulong)ranges);
        }

        if (HeadNonce is { } nonce)
        {
            writer.Digest(8, nonce);
        }

        if (HeadStream is { } stream)
        {
            writer.Digest(9, stream.Digest);
        }

        writer.Text(10, Consumer ?? "");
        if (DoneGeneration is { } generation)
        {
            writer.PresentNumber(11, generation);
        }

        writer.Flag(12, IsForAges);
    }

    internal static QueryFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        ReadOnlySequence<byte> topic = default, prefix = default, after = default, nonce = default, stream = default, consumer = default;
        int limit = 0;
        bool isForAges = false;
        ulong? since = null, ranges = null, generation = null;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref topic) || reader.Bytes(2, ref prefix) || reader.Bytes(3, ref after)
                || reader.Number(4, ref limit) || reader.Number(6, ref since) || reader.Number(7, ref ranges)
                || reader.Bytes(8, ref nonce) || reader.Bytes(9, ref stream)
                || reader.Bytes(10, ref consumer) || reader.Number(11, ref generation) || reader.Flag(12, ref isForAges);
        }

        Topic name = default, consumerName = default;
        return reader.IsWhole
            && (topic.IsEmpty || topic.TryTopic(out name)) && (consumer.IsEmpty || consumer.TryTopic(out consumerName))
            && prefix.TryText(out string start) && after.TryText(out string last)
            && nonce.TryOptionalDigest(out Digest? headNonce) && stream.TryOptionalDigest(out Digest? headStream)
            && limit <= FrameLimits.ListingEntriesMax && since is null or <= long.MaxValue
            && ranges is null or <= FrameLimits.LastRangesMax
            && bytes.TryList(5, FrameLimits.CursorsMax, StartFrame.CursorBytesMin, StartFrame.TryCursor, out Slot[] cursors)
                ? new QueryFrame
                {
                    Topic = topic.IsEmpty ? null : name,
                    Prefix = start,
                    After = last,
                    Limit = limit,
                    Cursors = cursors,
                    SinceMs = (long?)since,
                    LastRanges = (int?)ranges,
                    HeadNonce = headNonce,
                    HeadStream = headStream is { } id ? new StreamId(id) : null,
                    Consumer = consumer.IsEmpty ? null : consumerName.Name,
                    DoneGeneration = generation,
                    IsForAges = isForAges,
                }
                : null;
    }
}
