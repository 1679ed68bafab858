using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Finds the moment at which a reader has passed an end in all its streams.</summary>
internal sealed class KnownEndWatch(Cursor start, Cursor end)
{
    private readonly Dictionary<StreamId, Sequence> _ends = end.Positions // bound: the end's streams
        .Where(stream => start.PositionOf(stream.Key).Next < stream.Value.Next)
        .ToDictionary(stream => stream.Key, stream => stream.Value.Next);

    private bool _wasReached;

    /// <summary>All batches of the stream below this one have come or are gone.</summary>
    public void OnPassed(StreamId stream, Sequence next)
    {
        if (_ends.TryGetValue(stream, out Sequence last) && next >= last)
        {
            _ends.Remove(stream);
        }
    }

    public void OnPurged(IEnumerable<StreamId> streams)
    {
        foreach (StreamId stream in streams)
        {
            _ends.Remove(stream);
        }
    }

    /// <summary>Returns true the first time that no stream is left.</summary>
    public bool TakeReached()
    {
        bool isNews = !_wasReached && _ends.Count == 0;
        _wasReached |= isNews;
        return isNews;
    }
}
