using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>B4: the streams that the reliable members' snapshots had at the last restore.</summary>
/// <remarks>A member that copies a closed stream from a floor on seems to have deleted its beginning, but it never had that.</remarks>
internal sealed class SnapshotStreams
{
    private readonly HashSet<(StreamId Stream, int Witness)> _stored = [];
    private ulong _firstOpenCounter;

    public void OnRestored(ulong firstOpenCounter, IEnumerable<(StreamId Stream, int Witness)> stored)
    {
        _firstOpenCounter = firstOpenCounter;
        _stored.Clear();
        _stored.UnionWith(stored);
    }

    /// <summary>Whether the restore has closed a stream that this member's snapshot lacks.</summary>
    public bool IsLostAt(int witness, StreamHeader stream) => stream.Incarnation.Counter < _firstOpenCounter && !_stored.Contains((stream.Id, witness));

    /// <summary>Whether the restore has closed a stream that only a faulty member can still have.</summary>
    public bool IsLost(StreamHeader stream) => stream.Incarnation.Counter < _firstOpenCounter && !_stored.Any(one => one.Stream == stream.Id);
}
