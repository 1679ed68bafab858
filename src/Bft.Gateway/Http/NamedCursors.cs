using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The durable cursors of event streams. Each user has its own names. Use it under the hub's lock.</summary>
internal sealed class NamedCursors(Hub hub)
{
    private const string Kind = "cursor";

    private readonly Dictionary<(string User, string Name), Cursor> _cursors = []; // bound: Limits.Cursors

    public void Load() => hub.State.Load<Saved>(Kind, saved => _cursors[(saved.User, saved.Name)] = Cursors.Parse(saved.Cursor));

    public Cursor? Find(User user, string name) => _cursors.GetValueOrDefault((user.Name, name))?.Copy();

    /// <summary>Creates a cursor, or moves it forward.</summary>
    public Task CommitAsync(User user, string name, Cursor position)
    {
        Cursor? old = Find(user, name);
        _cursors[(user.Name, name)] = name.Length is 0 or > Limits.ClientIdLength ? throw new Problem(400, "A cursor's name must have 1 to 255 characters.")
            : old is null && _cursors.Count >= Limits.Cursors ? throw new Problem(429, $"The gateway has {Limits.Cursors} cursors. Delete some first.")
            : old?.Raise(position) ?? position.Copy();
        return SaveAsync(user, name);
    }

    public Task DeleteAsync(User user, string name) =>
        _cursors.Remove((user.Name, name)) ? SaveAsync(user, name) : throw new Problem(404, $"There is no cursor '{name}'.");

    private Task SaveAsync(User user, string name) =>
        hub.State.SaveAsync(Kind, $"{user.Name}:{name}", () => Find(user, name) is { } cursor ? new Saved(user.Name, name, cursor.Encode()) : null);

    internal sealed record Saved(string User, string Name, byte[] Cursor);
}
