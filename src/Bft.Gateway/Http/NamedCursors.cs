using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The durable cursors of event streams. Each user has its own names. Callers must hold the state's lock.</summary>
internal sealed class NamedCursors(TopicSet feeds, StateStore state, Limits limits, TimeProvider time) : IClientSource
{
    public static readonly ValueKind<Saved> Kind = new("cursor", HttpStateJson.Default.SavedCursor);

    private const string IdPrefix = "cursor/";

    private readonly Dictionary<(string User, string Name), Cursor> _cursors = []; // bound: the limit on cursors
    private readonly Dictionary<(string User, string Name), DateTimeOffset?> _usedAt = []; // bound: the same

    public IEnumerable<(string Id, Func<ClientRow> Describe)> Clients =>
        _cursors.Keys.Select(key => (IdOf(key), (Func<ClientRow>)(() => RowOf(key))));

    public void Load() => state.Load(Kind, (_, saved) =>
    {
        _cursors[(saved.User, saved.Name)] = Cursors.Parse(saved.Cursor);
        _usedAt[(saved.User, saved.Name)] = saved.UsedAt;
    });

    public Cursor? Find(User user, string name) => _cursors.GetValueOrDefault((user.Name, name));

    /// <summary>Creates a cursor or moves it forward, to the position that a function chooses from its present one.</summary>
    public Task CommitAsync(User user, string name, Func<Cursor?, Cursor> choose)
    {
        Cursor? old = Find(user, name);
        Cursor position = name.Length is 0 or > Limits.NameLength ? throw new Problem(400, "A cursor's name must have 1 to 255 characters.")
            : old is null && _cursors.Count >= limits.Cursors
                ? throw new Problem(429, $"The gateway has {_cursors.Count} cursors. Delete some, or raise --limit cursors.")
            : old is null && !state.HasRoom ? throw new Problem(429, StateStore.NoRoom)
            : choose(old?.Copy());
        _usedAt[(user.Name, name)] = time.GetUtcNow();
        Set(user.Name, name, old?.Raise(position) ?? position.Copy());
        return state.SaveAsync();
    }

    public Task DeleteAsync(User user, string name) =>
        TryDelete(user.Name, name) ? state.SaveAsync() : throw new Problem(404, $"There is no cursor '{name}'.");

    public bool TryRemove(string id) =>
        id.StartsWith(IdPrefix, StringComparison.Ordinal) && id[IdPrefix.Length..].Split(':', 2) is [var user, var name] && TryDelete(user, name);

    public void OnPurged(Cursor kept)
    {
        foreach (((string user, string name), Cursor cursor) in _cursors.Where(one => one.Value.Topic == kept.Topic).ToArray())
        {
            cursor.KeepOnly(kept);
            Set(user, name, cursor);
        }
    }

    public void AddNeeds(TopicNeeds needs)
    {
        foreach (Cursor cursor in _cursors.Values.Where(cursor => cursor.Topic == needs.From.Topic))
        {
            needs.AddFrom(cursor);
        }
    }

    public void DeleteRemoved()
    {
        foreach (((string user, string name), _) in
            _cursors.Where(one => one.Value.Positions.Count == 0 && feeds.IsRemoved(one.Value.Topic)).ToArray())
        {
            TryDelete(user, name);
        }
    }

    private static string IdOf((string User, string Name) key) => $"{IdPrefix}{key.User}:{key.Name}";

    private ClientRow RowOf((string User, string Name) key)
    {
        Cursor cursor = _cursors[key];
        bool isBehind = feeds.Find(cursor.Topic) is not { } feed || !cursor.Covers(feed.Head);
        return new ClientRow(IdOf(key), key.User, Address: null, _usedAt[key], Readers: 1, QueuedMessages: 0, isBehind ? [cursor.Topic.Name] : []);
    }

    private bool TryDelete(string user, string name)
    {
        if (!_cursors.Remove((user, name)))
        {
            return false;
        }

        _usedAt.Remove((user, name));
        state.Delete(Kind, $"{user}:{name}");
        return true;
    }

    private void Set(string user, string name, Cursor cursor) =>
        state.Put(Kind, $"{user}:{name}", new Saved(user, name, (_cursors[(user, name)] = cursor).Encode()) { UsedAt = _usedAt[(user, name)] });

    internal sealed record Saved(string User, string Name, byte[] Cursor)
    {
        public DateTimeOffset? UsedAt { get; init; }
    }
}
