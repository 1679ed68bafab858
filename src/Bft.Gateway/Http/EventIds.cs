using System.Buffers.Text;
using System.Globalization;
using System.Security.Cryptography;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>Turns positions into short event ids and back. Callers must hold the state's lock.</summary>
/// <remarks>
/// A position has one part for each stream. An id lists up to eight of them. For more, it names a snapshot in the saved
/// state and lists the streams that have moved since. A snapshot's name is that of its event stream, and a number.
/// </remarks>
internal sealed class EventIds(StateStore state, TimeProvider time, Limits limits)
{
    private const int ListedMax = 8;
    private const int SnapshotIntervalMs = 250;
    private const string NoSnapshot = "0";

    private static readonly ValueKind<Saved> Kind = new("event-id", HttpStateJson.Default.SavedEventId);

    private readonly StateStore _state = state;
    private readonly TimeProvider _time = time;
    private readonly int _positionsMax = limits.EventIdPositions;
    private readonly Dictionary<string, Cursor> _snapshots = new(StringComparer.Ordinal); // bound: Limits.EventIdPositions
    private readonly Queue<string> _oldestFirst = new();
    private long _positions;

    public void Load()
    {
        List<(string Name, Cursor Position, DateTimeOffset Time)> saved = [];
        _state.Load(Kind, (name, snapshot) => saved.Add((name, Cursors.Parse(snapshot.Cursor), snapshot.Time)));
        saved.OrderBy(snapshot => snapshot.Time).ToList().ForEach(snapshot => Keep(snapshot.Name, snapshot.Position));
    }

    /// <summary>Returns null if the id is malformed, belongs to another topic, or names a snapshot that is gone.</summary>
    /// <param name="id">What a client sent.</param>
    /// <param name="known">A position in each stream of the topic.</param>
    /// <param name="wasPurged">Whether an unknown stream may be a purged one.</param>
    public Cursor? Resolve(string id, Cursor known, bool wasPurged = false)
    {
        string[] parts = id.Split('~');
        Cursor? cursor = parts[0] == NoSnapshot ? new Cursor(known.Topic) : Find(parts[0])?.Copy();
        if (cursor?.Topic != known.Topic || parts.Length > 1 + ListedMax)
        {
            return null;
        }

        foreach (string part in parts.Skip(1))
        {
            if (wasPurged && part.Split('.') is [var gone, _, _] && !known.Positions.Keys.Any(stream => NameOf(stream) == gone))
            {
                continue;
            }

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

    /// <summary>Takes purged streams out of the snapshots, and deletes those that have nothing else.</summary>
    public void OnPurged(Cursor kept)
    {
        for (int left = _oldestFirst.Count; left > 0; left--)
        {
            string name = _oldestFirst.Dequeue();
            Cursor snapshot = _snapshots[name];
            _positions -= snapshot.KeepOnly(kept);
            if (snapshot.Topic != kept.Topic)
            {
                _oldestFirst.Enqueue(name);
            }
            else if (snapshot.Positions.Count > 0)
            {
                _oldestFirst.Enqueue(name);
                _state.Put(Kind, name, new Saved(snapshot.Encode(), _time.GetUtcNow()));
            }
            else
            {
                _snapshots.Remove(name);
                _state.Delete(Kind, name);
            }
        }
    }

    private static string NameOf(StreamId stream)
    {
        Span<byte> bytes = stackalloc byte[Crypto.Digest.Length];
        stream.Digest.CopyTo(bytes);
        return Base64Url.EncodeToString(bytes[..12]);
    }

    /// <summary>A crash loses the last snapshots. An earlier one of the same event stream repeats messages, but skips none.</summary>
    private Cursor? Find(string name) =>
        name.Split('-') is [var source, var text] && int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number)
            ? Enumerable.Range(0, 100).Select(back => _snapshots.GetValueOrDefault(NameOf(source, number - back))).OfType<Cursor>().FirstOrDefault()
            : null;

    private static string NameOf(string source, int number) => FormattableString.Invariant($"{source}-{number}");

    private void Keep(string name, Cursor position)
    {
        _snapshots[name] = position;
        _oldestFirst.Enqueue(name);
        for (_positions += position.Positions.Count; _positions > _positionsMax && _oldestFirst.Count > 1;)
        {
            _state.Delete(Kind, _oldestFirst.Peek());
            _snapshots.Remove(_oldestFirst.Dequeue(), out Cursor? oldest);
            _positions -= oldest!.Positions.Count;
        }
    }

    internal sealed record Saved(byte[] Cursor, DateTimeOffset Time);

    /// <summary>Makes the ids of one event stream from its reader's position.</summary>
    internal sealed class Source(EventIds ids, Cursor position)
    {
        private readonly HashSet<StreamId> _moved = [.. position.Positions.Keys]; // bound: the topic's streams
        private readonly string _name = RandomNumberGenerator.GetHexString(16, lowercase: true);
        private string _snapshot = NoSnapshot;
        private int _snapshots;
        private long _snapshotAt;

        /// <summary>Completes when the first snapshot is on disk. After a crash, all later ids can go back to it.</summary>
        public Task FirstSaved { get; private set; } = Task.CompletedTask;

        /// <summary>Begins again with the streams that a purge has left in the position.</summary>
        public void OnPurged()
        {
            _moved.Clear();
            _moved.UnionWith(position.Positions.Keys);
            _snapshot = NoSnapshot;
        }

        public void OnMoved(StreamId stream) => _moved.Add(stream);

        /// <summary>Returns null while a new snapshot would come too soon. The client then keeps its earlier id.</summary>
        public string? Current(bool isLast = false)
        {
            if (_moved.Count > ListedMax || (_snapshot != NoSnapshot && !ids._snapshots.ContainsKey(_snapshot)))
            {
                if (!isLast && ids._time.MonotonicMs - _snapshotAt < SnapshotIntervalMs)
                {
                    return null;
                }

                (_snapshot, _snapshotAt) = (NameOf(_name, _snapshots++), ids._time.MonotonicMs);
                ids._state.Put(Kind, _snapshot, new Saved(position.Encode(), ids._time.GetUtcNow()));
                FirstSaved = _snapshots == 1 ? ids._state.SaveAsync() : FirstSaved;
                ids.Keep(_snapshot, position.Copy());
                _moved.Clear();
            }

            return string.Join('~', _moved
                .Select(stream => FormattableString.Invariant($"{NameOf(stream)}.{position.PositionOf(stream).Next.Value}.{position.PositionOf(stream).MessagesTaken}"))
                .Prepend(_snapshot));
        }
    }
}
