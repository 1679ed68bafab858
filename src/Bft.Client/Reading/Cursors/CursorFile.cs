using System.Security.Cryptography;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Storage;
using Cursor = Bft.Protocol.Receiving.Cursor;

namespace Bft.Client;

/// <summary>A cursor in a folder of the data directory, for tasks: one writes at a time, and none waits on a thread.</summary>
internal sealed class CursorFile : IDisposable
{
    private const string BegunName = "begun";

#pragma warning disable CA2213 // Others may wait for their turn when it is closed, and it holds nothing.
    private readonly SemaphoreSlim _turn = new(1);
#pragma warning restore CA2213
    private readonly DirectoryLock _lock;
    private readonly string _journal;
    private bool _isClosed; // whose turn it is

    private CursorFile(DirectoryLock taken, CursorStore store, string journal)
    {
        _journal = journal;
        _lock = taken;
        Store = store;
    }

    public CursorStore Store { get; }

    /// <exception cref="CursorInUseException">Another subscription uses it.</exception>
    /// <exception cref="DiskException">The disk refused.</exception>
    /// <exception cref="JournalDamageException">What was committed cannot be read.</exception>
    public static CursorFile Open(string folder, string name, Topic topic)
    {
        DirectoryLock taken = DirectoryLock.TryTake(folder) ?? throw new CursorInUseException(name, folder);
        try
        {
            string journal = Path.Combine(folder, "run");
            CursorFile file = new(taken, OpenStore(journal, topic, HasBegun(journal)), journal);
            if (!file.Store.IsNew)
            {
                file.MarkBegun();
            }

            return file;
        }
        catch
        {
            taken.Dispose();
            throw;
        }
    }

    /// <summary>Only this mark tells an emptied journal from one whose creation a crash has interrupted.</summary>
    public static bool HasBegun(string journal) => Directory.Exists(Path.Combine(journal, BegunName));

    /// <exception cref="JournalDamageException">What was committed cannot be read.</exception>
    public static CursorStore OpenStore(string journal, Topic topic, bool hasBegun)
    {
        JournalId newId = JournalId.FromRandom(RandomNumberGenerator.GetBytes(JournalId.Bytes));
        CursorStore store = CursorStore.Open(FileDisk.At(journal), newId, topic);
        if (store.IsNew && hasBegun)
        {
            store.Dispose();
            throw new JournalDamageException(SegmentName.Of(1), 0, "the cursor was in use, but its journal has no position.");
        }

        return store;
    }

    /// <inheritdoc cref="CursorStore.Begin"/>
    public async Task BeginAsync(Cursor start, bool isOrdered = false)
    {
        if (await TryWriteAsync(() => Store.Begin(start, isOrdered), isLast: false, CancellationToken.None).ConfigureAwait(false))
        {
            MarkBegun();
        }
    }

    /// <summary>Moves a cursor that no subscription uses.</summary>
    public void Reset(Cursor start, bool isOrdered = false)
    {
        Store.Reset(start, isOrdered);
        MarkBegun();
    }

    /// <inheritdoc cref="CursorStore.Lease"/>
    /// <returns>False when the cursor was closed before.</returns>
    public Task<bool> TryLeaseAsync(StreamId stream, Sequence sequence, CancellationToken cancellationToken) =>
        TryWriteAsync(() => Store.Lease(stream, sequence), isLast: false, cancellationToken);

    /// <inheritdoc cref="CursorStore.Commit"/>
    /// <exception cref="ObjectDisposedException">The cursor was closed before.</exception>
    public async Task CommitAsync(StreamId stream, CursorPosition position, Func<OrderMark?> mark, CancellationToken cancellationToken)
    {
        bool isWritten = await TryWriteAsync(() => Store.Commit(stream, position, mark()), isLast: false, cancellationToken).ConfigureAwait(false);
        ObjectDisposedException.ThrowIf(!isWritten, typeof(Subscription));
    }

    /// <summary>Commits positions in several streams with one flush. It does nothing if the cursor was closed before.</summary>
    public Task TryCommitAsync(IReadOnlyList<KeyValuePair<StreamId, CursorPosition>> positions, Func<OrderMark?> mark) =>
        TryWriteAsync(() => Store.CommitAll(positions, mark()), isLast: false, CancellationToken.None);

    /// <inheritdoc cref="CursorStore.Forget"/>
    public Task ForgetAsync(Purge purge) => TryWriteAsync(() => Store.Forget(purge), isLast: false, CancellationToken.None);

    /// <inheritdoc cref="CursorStore.Close"/>
    public Task CloseAsync(IReadOnlyDictionary<StreamId, Sequence> delivered, (StreamId Stream, CursorPosition Seen)? unfinished = null) =>
        TryWriteAsync(() => Store.Close(delivered, unfinished), isLast: true, CancellationToken.None);

    /// <summary>Once it is closed, or was never used.</summary>
    public void Dispose()
    {
        Store.Dispose();
        _lock.Dispose();
    }

    private void MarkBegun()
    {
        try
        {
            Directory.CreateDirectory(Path.Combine(_journal, BegunName));
        }
        catch (Exception error) when (DiskException.IsRefusal(error))
        {
            // The cursor works without the mark, and its next use tries again.
        }
    }

    private async Task<bool> TryWriteAsync(Action write, bool isLast, CancellationToken cancellationToken)
    {
        await _turn.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (_isClosed)
            {
                return false;
            }

            // A flush cannot be taken back, so it is not cancelled either.
            _isClosed = isLast;
            await Task.Run(write, CancellationToken.None).ConfigureAwait(false);
            return true;
        }
        finally
        {
            _turn.Release();
        }
    }
}
