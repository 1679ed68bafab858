using System.Net.Sockets;

namespace Bft.Storage;

/// <summary>A Unix socket as those see it who dial it, if it is on their host. Thread-safe.</summary>
/// <param name="path">From the root on.</param>
/// <param name="passOver">Told, once for each such socket and cause, why it is there and is not dialled.</param>
internal sealed class LocalSocket(string path, Action<string> passOver)
{
    /// <summary>A file this young may belong to a process that is about to listen.</summary>
    private static readonly TimeSpan Youth = TimeSpan.FromSeconds(2);

    private long _refused; // when the file was made that nobody, or somebody else, listens on
    private Tuple<long, string>? _told; // the last cause that was reported, and when its file was made

    public string Path => path;

    internal TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Whether it is worth dialling. A file that was dialled in vain is passed over until there is another in its place.</summary>
    /// <remarks>Always false on the portable implementation, which cannot check who listens.</remarks>
    public bool IsThere()
    {
        if (!Platform.UsesLinuxCalls)
        {
            return false;
        }

        long made = MadeAt;
        if (made == 0 || made == Volatile.Read(ref _refused))
        {
            return false;
        }

        string? problem = !SocketPlace.IsGuarded(path, out _, out string? open) ? open
            : Posix.MayWrite(path) != 0 ? "this user has no permission to open the socket."
            : null;
        if (problem is not null && Tuple.Create(made, problem) is var now && !now.Equals(Interlocked.Exchange(ref _told, now)))
        {
            passOver(problem);
        }

        return problem is null;
    }

    /// <summary>0 when there is none, or it is in a folder that this user may not enter: of that the time alone would be an exception.</summary>
    private long MadeAt => File.Exists(path) ? File.GetLastWriteTimeUtc(path).Ticks : 0;

    /// <summary>Connects, and makes sure that the one who listens is the folder's owner.</summary>
    /// <exception cref="IOException">Nobody listens, or somebody else does.</exception>
    public async ValueTask<Stream> ConnectAsync(CancellationToken cancellationToken)
    {
        if (!Platform.UsesLinuxCalls)
        {
            throw new IOException($"unix:{path}: Unix sockets are used only on Linux.");
        }

        long made = MadeAt;
        Socket socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            if (!SocketPlace.IsGuarded(path, out uint owner, out string? open))
            {
                throw new IOException(open);
            }

            await socket.ConnectAsync(new UnixDomainSocketEndPoint(path), cancellationToken).ConfigureAwait(false);
            return SocketPlace.UserBehind(socket) is uint user && (user == owner || user == 0)
                ? new NetworkStream(socket, ownsSocket: true)
                : throw new IOException($"user {user} is listening on the socket, but its folder belongs to user {owner}.");
        }
        catch (Exception problem)
        {
            socket.Dispose();
            if (problem is OperationCanceledException)
            {
                throw;
            }

            if ((Time.GetUtcNow().UtcTicks - made) is long age && Math.Abs(age) > Youth.Ticks)
            {
                Volatile.Write(ref _refused, made);
            }

            throw new IOException($"unix:{path}: {problem.Message}", problem);
        }
    }
}
