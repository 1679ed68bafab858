using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>Body bytes of held batches over all streams (W4, C3); bounded by <see cref="NodeLimits.HeldBytesMax"/>.</summary>
/// <remarks>The streams that hold something are listed in the order in which they began to: who is displaced depends on no hash.</remarks>
internal sealed class HeldBytes(long max)
{
    /// <summary>About what a held batch takes beside its body.</summary>
    private const int BytesPerBatch = 1024;

    private readonly OrderedDictionary<SlotWindow, (long Bytes, int Count)> _byStream = [];

    private int _turn;
    private int _count;

    public bool HasTooMany => _count >= max / BytesPerBatch;

    public bool IsEmpty => _count == 0;

    public long Value { get; private set; }

    public IEnumerable<VerifiedBatch> Batches =>
        _byStream.Keys.SelectMany(stream => stream.Known).Select(known => known.Slot.Held).OfType<VerifiedBatch>();

    /// <summary>The stream that holds most; the first of several.</summary>
    public SlotWindow? Greediest =>
        _byStream.Count == 0 ? null
#if PLANTED
        : Crypto.Planted.Is("oldest-stream-displaced") ? _byStream.GetAt(0).Key
#endif
        : _byStream.MaxBy(entry => entry.Value.Bytes).Key;

    public SlotWindow? WithMostBatches => _byStream.Count == 0 ? null : _byStream.MaxBy(entry => entry.Value.Count).Key;

#if PLANTED
    public bool HasRoomFor(int bytes) => Value + bytes <= max || Crypto.Planted.Is("future-unbounded");
#else
    public bool HasRoomFor(int bytes) => Value + bytes <= max;
#endif

    /// <summary>Some of the streams that hold something, others the next time.</summary>
    public StreamId[] Some(int max)
    {
        StreamId[] some = new StreamId[Math.Min(max, _byStream.Count)];
        for (int i = 0; i < some.Length; i++)
        {
            _turn = (_turn + 1) % _byStream.Count;
            some[i] = _byStream.GetAt(_turn).Key.Stream;
        }

        return some;
    }

    public void Add(SlotWindow stream, int bytes)
    {
        (long Bytes, int Count) held = _byStream.GetValueOrDefault(stream);
        _byStream[stream] = (held.Bytes + bytes, held.Count + 1);
        Value += bytes;
        _count++;
    }

    public void Remove(SlotWindow stream, int bytes)
    {
        Value -= bytes;
        _count--;
        (long Bytes, int Count) held = _byStream[stream];
        if (held.Count == 1)
        {
            _byStream.Remove(stream);
        }
        else
        {
            _byStream[stream] = (held.Bytes - bytes, held.Count - 1);
        }
    }
}
