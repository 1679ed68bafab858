using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The durable cursors of event streams. Each user has its own names. Thread-safe.</summary>
internal sealed class NamedCursors
{
    private const string Kind = "cursor";

    private readonly Lock _lock = new();
    private readonly Dictionary<(string User, string Name), Cursor> _cursors = []; // bound: Limits.Cursors
    private readonly StateFolder _state;

    public NamedCursors(StateFolder state)
    {
        _state = state;
        state.Load<Saved>(Kind, saved => _cursors[(saved.User, saved.Name)] = Cursors.Parse(saved.Cursor));
    }

    /// <summary>Creates a cursor or moves it forward, to the position that a function chooses from its present one.</summary>
    public Task CommitAsync(User user, string name, Func<Cursor?, Cursor> choose)
    {
        lock (_lock)
        {
            Cursor? old = _cursors.GetValueOrDefault((user.Name, name));
            Cursor position = choose(old?.Copy());
            _cursors[(user.Name, name)] = name.Length is 0 or > Limits.ClientIdLength ? throw new Problem(400, "A cursor's name must have 1 to 255 characters.")
                : old is null && _cursors.Count >= Limits.Cursors ? throw new Problem(429, $"The gateway has {Limits.Cursors} cursors. Delete some first.")
                : old?.Raise(position) ?? position.Copy();
            return SaveAsync(user, name);
        }
    }

    public Task DeleteAsync(User user, string name)
    {
        lock (_lock)
        {
            return _cursors.Remove((user.Name, name)) ? SaveAsync(user, name) : throw new Problem(404, $"There is no cursor '{name}'.");
        }
    }

    private Task SaveAsync(User user, string name) => new StateFolder.Item(_state, Kind, $"{user.Name}:{name}", () =>
    {
        lock (_lock)
        {
            return _cursors.GetValueOrDefault((user.Name, name)) is { } cursor ? new Saved(user.Name, name, cursor.Encode()) : null;
        }
    }).SaveAsync();

    private sealed record Saved(string User, string Name, byte[] Cursor);
}
