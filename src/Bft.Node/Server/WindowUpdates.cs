using System.Collections.Concurrent;
using System.Runtime.CompilerServices;

namespace Bft.Node;

/// <summary>Counts the HTTP/2 window updates of each open call. They show that the caller is reading, however slowly.</summary>
internal sealed class WindowUpdates
{
    private readonly ConcurrentDictionary<int, StrongBox<int>> _counts = new(1, 4); // bound: calls on a connection

    public void Begin(int stream) => _counts.TryAdd(stream, new StrongBox<int>());

    public void End(int stream) => _counts.TryRemove(stream, out _);

    public void Count(int stream)
    {
        if (_counts.TryGetValue(stream, out StrongBox<int>? count))
        {
            Interlocked.Increment(ref count.Value);
        }
    }

    public int Of(int stream) => _counts.TryGetValue(stream, out StrongBox<int>? count) ? Volatile.Read(ref count.Value) : 0;
}
