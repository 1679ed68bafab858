namespace Bft.Messaging;

/// <summary>A value with its origin and the memory that it takes.</summary>
internal sealed record Written<T>(Write Write, T Value, long Bytes);

/// <summary>Chooses the newest value of each key by the rule in docs/reference/messaging.md. It has no clock, and is not thread-safe.</summary>
/// <remarks>
/// The writes that no other write follows are a key's candidates, and the one with the highest rank wins. The others are
/// kept, because the winner's successor may rank below them. So the result does not depend on how streams interleave.
/// </remarks>
/// <param name="links">The topic's links.</param>
/// <param name="bytesMax">The limit for the winners. The other candidates may take as much again.</param>
internal sealed class LastWrites<T>(StreamLinks links, long bytesMax)
{
    public const int CandidatesMax = 16;

    private readonly Dictionary<string, Written<T>[]> _rows = new(StringComparer.Ordinal); // bound: twice bytesMax; the winner is first
    private long _winnerBytes;
    private long _otherBytes;

    /// <summary>Is called with a key's previous and present winner, when they differ.</summary>
    public Action<Written<T>?, Written<T>?> Changed { get; init; } = (_, _) => { };

    /// <summary>Is called with a key after any change of its candidates.</summary>
    public Action<string>? RowChanged { get; set; }

    /// <summary>Is called with a candidate's bytes when it is kept, and with their negative when it is let go.</summary>
    public Action<T, long>? Counted { get; set; }

    public long WinnerBytes => _winnerBytes;

    public long BytesMax { get; set; } = bytesMax;

    public long Bytes => _winnerBytes + _otherBytes;

    /// <summary>When <see cref="OnTime"/> may next change a winner.</summary>
    public long DueMs { get; private set; } = long.MaxValue;

    /// <summary>The candidates of each key, with the winner first.</summary>
    public IReadOnlyDictionary<string, Written<T>[]> Rows => _rows;

    public Written<T>? this[string key] => _rows.GetValueOrDefault(key)?[0];

    public bool HasRoomFor(long bytes) => _winnerBytes + bytes <= BytesMax;

    /// <summary>Returns false if the key's winner has no room. The key is then removed, because another value would be stale.</summary>
    public bool Add(string key, Written<T> written, long nowMs)
    {
        Written<T>[] before = _rows.GetValueOrDefault(key, []);
        return Array.Exists(before, other => other.Write == written.Write || links.Follows(other.Write, written.Write))
            || Set(key, [written, .. before.Where(other => !links.Follows(written.Write, other.Write))], nowMs);
    }

    /// <summary>Takes a write that the topic's order puts after all of its key. It returns what <see cref="Add"/> does.</summary>
    public bool Replace(string key, Written<T> written) => Set(key, [written], 0);

    public void Remove(string key) => Set(key, [], 0);

    /// <summary>Removes the writes of purged streams, and returns the last value of each key that is gone thereby.</summary>
    public List<T> Purge(ulong counter, long nowMs)
    {
        List<T> gone = [];
        foreach ((string key, Written<T>[] row) in _rows.Where(row => !row.Value.All(IsKept)).ToArray())
        {
            Set(key, Array.FindAll(row, IsKept), nowMs);
            if (!_rows.ContainsKey(key))
            {
                gone.Add(row[0].Value);
            }
        }

        _rows.TrimExcess();
        return gone;

        bool IsKept(Written<T> written) => written.Write.Incarnation.Counter > counter;
    }

    /// <summary>Chooses again where a claimed time has come. Returns false if a new winner had no room.</summary>
    public bool OnTime(long nowMs)
    {
        if (nowMs < DueMs)
        {
            return true;
        }

        DueMs = long.MaxValue;
        bool hasRoom = true;
        foreach ((string key, Written<T>[] row) in _rows.Where(row => row.Value.Length > 1).ToArray())
        {
            hasRoom &= Set(key, [.. row], nowMs);
        }

        // A publisher must not make a reader search all rows for each millisecond that it names.
        DueMs = Math.Max(DueMs, nowMs + 1000);
        return hasRoom;
    }

    private bool Set(string key, Written<T>[] row, long nowMs)
    {
        if (_rows.Remove(key, out Written<T>[]? before))
        {
            Count(before, -1);
        }

        if (row.Length > 1)
        {
            long room = BytesMax - _otherBytes;
            row = [.. row.OrderByDescending(each => each.Write.RankAt(nowMs))
                .TakeWhile((each, place) => place == 0 || (place < CandidatesMax && (room -= each.Bytes) >= 0))];
        }

        bool hasRoom = row.Length == 0 || HasRoomFor(row[0].Bytes);
        Written<T>? winner = hasRoom ? row.FirstOrDefault() : null;
        if (winner is not null)
        {
            _rows.Add(key, row);
            Count(row, 1);
            DueMs = row.Length == 1 ? DueMs : Math.Min(DueMs, row.Min(each => each.Write.RankChangesAt(nowMs)));
        }

        if (!ReferenceEquals(before?[0], winner))
        {
            Changed(before?[0], winner);
        }

        RowChanged?.Invoke(key);
        return hasRoom;
    }

    private void Count(Written<T>[] row, int sign)
    {
        _winnerBytes += sign * row[0].Bytes;
        for (int i = 1; i < row.Length; i++)
        {
            _otherBytes += sign * row[i].Bytes;
        }

        foreach (Written<T> candidate in row)
        {
            Counted?.Invoke(candidate.Value, sign * candidate.Bytes);
        }
    }
}
