using System.Buffers;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>Joins the frames of one witness's answer to a query, and refuses an answer that is too long.</summary>
internal sealed class ListingParts(QueryFrame query)
{
    private readonly List<TopicFigures> _topics = []; // bound: the limit of the query
    private readonly List<StreamFigures> _streams = []; // bound: the streams that a subscription follows
    private readonly ArrayBufferWriter<byte> _entries = new(); // bound: the streams of a head

    /// <summary>The whole answer, once its last frame has come.</summary>
    public ListingFrame? Whole { get; private set; }

    /// <summary>Returns false if no correct witness sends this frame, so that the answer does not count.</summary>
    public bool TryAdd(IListReply reply)
    {
        if (reply is not ListingFrame part
            || _streams.Count + part.Streams.Count > ReceiverOptions.Default.StreamsMax
            || _topics.Count + part.Topics.Count > query.Limit
            || _entries.WrittenCount + part.HeadEntries.Length > SignedHead.StreamsMax * HeadEntry.Length
            || (!part.IsLast && part.Streams.Count + part.Topics.Count + part.HeadEntries.Length == 0))
        {
            return false;
        }

        _topics.AddRange(part.Topics);
        _streams.AddRange(part.Streams);
        _entries.Write(part.HeadEntries.Span);
        Whole = part.IsLast ? part with { Topics = _topics, Streams = _streams, HeadEntries = _entries.WrittenMemory } : null;
        return true;
    }
}
