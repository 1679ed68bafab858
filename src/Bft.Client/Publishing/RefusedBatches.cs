using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>P6: the batches that were refused or discarded. No later run sends them, even if a witness shows them.</summary>
internal sealed class RefusedBatches
{
    private const int StreamsMax = 256;

    private readonly OrderedDictionary<StreamId, Sequence> _first = []; // bound: StreamsMax

    /// <summary>The first refused slot of each stream, with the oldest refusal first.</summary>
    public IEnumerable<Slot> FirstSlots => _first.Select(stream => new Slot(stream.Key, stream.Value));

    public static byte[] Encode(Slot first) => DirectoryCodec.Build(writer => writer.Slot(first));

    public static Slot? Parse(ReadOnlySpan<byte> head)
    {
        StatementReader reader = new(head);
        Slot first = DirectoryCodec.ReadSlot(ref reader);
        return reader.IsComplete ? first : null;
    }

    /// <summary>Adds a slot and all later ones of its stream.</summary>
    public void Add(Slot first)
    {
        if (!Contains(first))
        {
            _first[first.Stream] = first.Sequence;
        }

        if (_first.Count > StreamsMax)
        {
            _first.RemoveAt(0);
        }
    }

    public bool HasAnyOf(StreamId stream) => _first.ContainsKey(stream);

    public bool Contains(Slot slot) => _first.TryGetValue(slot.Stream, out Sequence first) && slot.Sequence >= first;
}
