using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The durable cursors of event streams. Each user has its own names. Callers must hold the state's lock.</summary>
internal sealed class NamedCursors(TopicSet feeds, StateStore state, Limits limits, TimeProvider time) : IClientSource
{
    public static readonly ValueKind<Saved> Kind = new("cursor", HttpStateJson.Default.SavedCursor);

    private const string IdPrefix = "cursor/";

    private readonly Dictionary<(string User, string Name), Kept> _cursors = []; // bound: the limit on cursors

    public IEnumerable<(string Id, Func<ClientRow> Describe)> Clients =>
        _cursors.Keys.Select(key => (IdOf(key), (Func<ClientRow>)(() => RowOf(key))));

    public void Load() =>
        state.Load(Kind, (_, saved) => _cursors[(saved.User, saved.Name)] = new Kept(Cursors.Parse(saved.Cursor), saved.UsedAt));

    public Cursor? Find(User user, string name) => _cursors.GetValueOrDefault((user.Name, name))?.Cursor;

    /// <summary>Creates a cursor or moves it forward, to the position that a function chooses from its present one.</summary>
    public Task CommitAsync(User user, string name, Func<Cursor?, Cursor> choose)
    {
        Cursor? old = Find(user, name);
        if (old is null)
        {
            RequireRoomFor(name);
        }

        Cursor position = choose(old?.Copy());
        Set(user.Name, name, new Kept(old?.Raise(position) ?? position.Copy(), time.GetUtcNow()));
        return state.SaveAsync();
    }

    public Task DeleteAsync(User user, string name) =>
        TryDelete(user.Name, name) ? state.SaveAsync() : throw new Problem(404, $"There is no cursor '{name}'.");

    public bool TryRemove(string id) =>
        id.StartsWith(IdPrefix, StringComparison.Ordinal) && id[IdPrefix.Length..].Split(':', 2) is [var user, var name] && TryDelete(user, name);

    public void OnPurged(Cursor kept)
    {
        foreach (((string user, string name), Kept saved) in _cursors.Where(one => one.Value.Cursor.Topic == kept.Topic).ToArray())
        {
            saved.Cursor.KeepOnly(kept);
            Set(user, name, saved);
        }
    }

    public void AddNeeds(TopicNeeds needs)
    {
        foreach (Cursor cursor in _cursors.Values.Select(kept => kept.Cursor).Where(cursor => cursor.Topic == needs.From.Topic))
        {
            needs.AddFrom(cursor);
        }
    }

    public void DeleteRemoved()
    {
        foreach (((string user, string name), _) in
            _cursors.Where(one => one.Value.Cursor.Positions.Count == 0 && feeds.IsRemoved(one.Value.Cursor.Topic)).ToArray())
        {
            TryDelete(user, name);
        }
    }

    private static string IdOf((string User, string Name) key) => $"{IdPrefix}{key.User}:{key.Name}";

    private ClientRow RowOf((string User, string Name) key)
    {
        (Cursor cursor, DateTimeOffset? usedAt) = _cursors[key];
        bool isBehind = feeds.Find(cursor.Topic) is not { } feed || !cursor.Covers(feed.Head);
        return new ClientRow(IdOf(key), key.User, Address: null, usedAt, Readers: 1, QueuedMessages: 0, isBehind ? [cursor.Topic.Name] : []);
    }

    private bool TryDelete(string user, string name)
    {
        if (!_cursors.Remove((user, name)))
        {
            return false;
        }

        state.Delete(Kind, $"{user}:{name}");
        return true;
    }

    private void RequireRoomFor(string name)
    {
        if (name.Length is 0 or > Limits.NameLength)
        {
            throw new Problem(400, "A cursor's name must have 1 to 255 characters.");
        }

        if (_cursors.Count >= limits.Cursors)
        {
            throw new Problem(429, $"The gateway has {_cursors.Count} cursors. Delete some, or raise --limit cursors.");
        }

        if (!state.HasRoom)
        {
            throw new Problem(429, StateStore.NoRoom);
        }
    }

    private void Set(string user, string name, Kept kept)
    {
        _cursors[(user, name)] = kept;
        state.Put(Kind, $"{user}:{name}", new Saved(user, name, kept.Cursor.Encode()) { UsedAt = kept.UsedAt });
    }

    private sealed record Kept(Cursor Cursor, DateTimeOffset? UsedAt);

    internal sealed record Saved(string User, string Name, byte[] Cursor)
    {
        public DateTimeOffset? UsedAt { get; init; }
    }
}
