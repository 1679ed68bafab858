using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Globalization;
using System.Security.Cryptography;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>Turns positions into short event ids and back. Thread-safe.</summary>
/// <remarks>
/// A position has one part for each stream. An id lists up to eight of them, and so survives a restart. For more, it
/// names a snapshot in memory and lists the streams that have moved since.
/// </remarks>
internal sealed class EventIds
{
    private const int ListedMax = 8;
    private const int SnapshotPositionsMax = 250_000;
    private const int SnapshotIntervalMs = 250;
    private const string NoSnapshot = "0";

    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<string, Cursor> _snapshots = new(StringComparer.Ordinal); // bound: SnapshotPositionsMax
    private readonly Queue<string> _oldestFirst = new();
    private long _positions;

    /// <summary>Returns null if the id is malformed, belongs to another topic, or names a snapshot that is gone.</summary>
    /// <param name="id">What a client sent.</param>
    /// <param name="known">A position in each stream of the topic.</param>
    public Cursor? Resolve(string id, Cursor known)
    {
        string[] parts = id.Split('~');
        Cursor? cursor = parts[0] == NoSnapshot ? new Cursor(known.Topic) : _snapshots.GetValueOrDefault(parts[0])?.Copy();
        if (cursor?.Topic != known.Topic || parts.Length > 1 + ListedMax)
        {
            return null;
        }

        foreach (string part in parts.Skip(1))
        {
            if (part.Split('.') is not [var name, var batch, var message]
                || known.Positions.Keys.Where(stream => NameOf(stream) == name).ToArray() is not [var found]
                || !ulong.TryParse(batch, NumberStyles.None, CultureInfo.InvariantCulture, out ulong number) || !Sequence.TryCreate(number, out Sequence next)
                || !int.TryParse(message, NumberStyles.None, CultureInfo.InvariantCulture, out int taken))
            {
                return null;
            }

            cursor.Set(found, new CursorPosition(next, MessagesTaken: taken));
        }

        return cursor;
    }

    private static string NameOf(StreamId stream)
    {
        Span<byte> bytes = stackalloc byte[Crypto.Digest.Length];
        stream.Digest.CopyTo(bytes);
        return Base64Url.EncodeToString(bytes[..12]);
    }

    private string Snapshot(Cursor position)
    {
        string name = RandomNumberGenerator.GetHexString(16, lowercase: true);
        lock (_lock)
        {
            _snapshots[name] = position.Copy();
            _oldestFirst.Enqueue(name);
            for (_positions += position.Positions.Count; _positions > SnapshotPositionsMax && _oldestFirst.Count > 1;)
            {
                _snapshots.Remove(_oldestFirst.Dequeue(), out Cursor? oldest);
                _positions -= oldest!.Positions.Count;
            }
        }

        return name;
    }

    /// <summary>Makes the ids of one event stream from its reader's position.</summary>
    internal sealed class Source(EventIds ids, Cursor position)
    {
        private readonly HashSet<StreamId> _moved = [.. position.Positions.Keys]; // bound: the topic's streams
        private string _snapshot = NoSnapshot;
        private long _snapshotAt;

        public void OnMoved(StreamId stream) => _moved.Add(stream);

        /// <summary>Returns null while a new snapshot would come too soon. The client then keeps its earlier id.</summary>
        public string? Current()
        {
            if (_moved.Count > ListedMax || (_snapshot != NoSnapshot && !ids._snapshots.ContainsKey(_snapshot)))
            {
                if (Environment.TickCount64 - _snapshotAt < SnapshotIntervalMs)
                {
                    return null;
                }

                (_snapshot, _snapshotAt) = (ids.Snapshot(position), Environment.TickCount64);
                _moved.Clear();
            }

            return string.Join('~', _moved
                .Select(stream => FormattableString.Invariant($"{NameOf(stream)}.{position.PositionOf(stream).Next.Value}.{position.PositionOf(stream).MessagesTaken}"))
                .Prepend(_snapshot));
        }
    }
}
