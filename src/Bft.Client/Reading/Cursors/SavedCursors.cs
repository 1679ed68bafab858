using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Storage;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;
using Cursor = Bft.Protocol.Receiving.Cursor;
using CursorPosition = Bft.Protocol.Receiving.CursorPosition;

namespace Bft.Client;

/// <summary>A durable cursor in the client's data directory.</summary>
/// <param name="Topic">The topic that it reads.</param>
/// <param name="Name">Its name.</param>
/// <param name="Subjects">The subject patterns that it belongs to, or null.</param>
/// <param name="LastUsed">When it was last written.</param>
public sealed record SavedCursor(Topic Topic, string Name, IReadOnlyList<string>? Subjects, DateTimeOffset LastUsed);

/// <summary>Lists, reads, resets and deletes one client's durable cursors. <see cref="BftClient.Cursors"/> returns it.</summary>
/// <remarks>A cursor is identified by its topic, its name and its subject patterns.</remarks>
public sealed class SavedCursors
{
    private const string Journal = "run";

    private static readonly Backoff Copying = new(FirstMs: 20, MaxMs: 100, RetriesMax: 4);

    private readonly BftClient _client;

    internal SavedCursors(BftClient client) => _client = client;

    /// <summary>Returns the cursors in the order of topic and name. One that version 0.1.0 made appears after its next use.</summary>
    public IReadOnlyList<SavedCursor> List() =>
    [
        .. Folders().Select(Describe).OfType<SavedCursor>()
            .OrderBy(cursor => cursor.Topic).ThenBy(cursor => cursor.Name, StringComparer.Ordinal),
    ];

    /// <summary>Returns the number of cursors in the data directory that cannot be listed, because their names are not recorded.</summary>
    public int CountUnnamed() => Folders().Count(folder => CursorLabel.TryRead(folder) is null);

    /// <summary>Returns what a cursor has committed, or null if there is no such cursor. It may be in use meanwhile.</summary>
    /// <exception cref="JournalDamageException">The cursor is damaged.</exception>
    public Cursor? Read(Topic topic, string name, IReadOnlyList<string>? subjects = null)
    {
        string journal = Path.Combine(FolderOf(topic, name, FilterOf(subjects)), Journal);

        // A copy that overlaps a write is made again.
        Retry retry = new(Copying, _client.Time) { When = error => error is IOException or JournalDamageException };
        return retry.Run(() => Directory.Exists(journal) ? ReadCopy(journal, topic) : null);
    }

    /// <summary>Moves a cursor backwards or forwards, and creates it if it is missing.</summary>
    /// <remarks>Messages that it delivered before are marked as redeliveries when they come again.</remarks>
    /// <param name="topic">The cursor's topic.</param>
    /// <param name="to">The cursor's name and subjects, and the start at which a new cursor would begin.</param>
    /// <param name="cancellationToken">Ends the wait for the witnesses. The cursor is then unchanged.</param>
    /// <exception cref="CursorInUseException">A subscription is using the cursor.</exception>
    public async Task ResetAsync(Topic topic, SubscriptionOptions to, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(to);
        string name = to.CursorName ?? throw new ArgumentException("Set CursorName to the cursor that is to be reset.", nameof(to));
        Cursor start = await _client.FindStartAsync(topic, to, cancellationToken).ConfigureAwait(false) ?? new Cursor(topic);
        using CursorFile cursor = await Task.Run(() => Open(topic, name, to.ToFilter()), cancellationToken).ConfigureAwait(false);
        await AcceptEarlierGapsAsync(cursor.Store, topic, to, cancellationToken).ConfigureAwait(false);
        await Task.Run(() => cursor.Reset(start, to.DemandsOrder), cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Lets a cursor go on without the unread messages that retention or a restore has taken by now.</summary>
    /// <remarks>
    /// It also accepts the dead letters that this client may not read. The cursor does not move, so it misses nothing that it
    /// can get. A later gap stops it again.
    /// </remarks>
    /// <returns>The unread batches that are deleted or withheld, and that were not accepted before.</returns>
    /// <exception cref="ArgumentException">There is no such cursor.</exception>
    /// <exception cref="CursorInUseException">A subscription is using the cursor.</exception>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public async Task<IReadOnlyList<SlotsSkipped>> AcceptGapsAsync(
        Topic topic, string name, IReadOnlyList<string>? subjects = null, CancellationToken cancellationToken = default)
    {
        await _client.RequireReadableAsync(topic, cancellationToken).ConfigureAwait(false);
        if (Read(topic, name, subjects) is null)
        {
            throw new ArgumentException($"There is no cursor '{name}' for topic '{topic}' and these subjects.", nameof(name));
        }

        using CursorFile cursor = await Task.Run(() => Open(topic, name, FilterOf(subjects)), cancellationToken).ConfigureAwait(false);
        CursorStore store = cursor.Store;
        List<SlotsSkipped> gaps = [];

        (Cursor read, SlotsSkipped? missing) = await _client.Orders.ToStreamsAsync(store.Cursor, cancellationToken).ConfigureAwait(false);
        if (missing is not null && store.AcceptedFloorOf(missing.Stream) < missing.Floor)
        {
            gaps.Add(missing);
            store.AcceptGap(missing.Stream, missing.Floor);
        }

        // B4: a hole in a closed stream shows only to a question from its first slot.
        (StreamFigures[] streams, _) = await _client.History.CountFromAsync(read, cancellationToken).ConfigureAwait(false);
        foreach (StreamFigures stream in streams)
        {
            Sequence first = new(Math.Max(read.PositionOf(stream.Stream).Next.Value, store.AcceptedFloorOf(stream.Stream).Value));
            if (first < stream.Start)
            {
                gaps.Add(new SlotsSkipped(stream.Stream, first, stream.Start));
                store.AcceptGap(stream.Stream, stream.Start);
            }
        }

        if (LetterSources.AppliesTo(topic))
        {
            foreach (SlotsSkipped gap in await _client.FindGapsAsync(read, cancellationToken).ConfigureAwait(false))
            {
                if (gap.IsWithheld && store.AcceptedWithheldOf(gap.Stream) < gap.Floor)
                {
                    gaps.Add(gap);
                    store.AcceptWithheld(gap.Stream, gap.Floor);
                }
            }
        }

        store.AcceptRestores(_client.Cluster.Committee.Restores.Count);
        await Task.Run(store.SaveGaps, cancellationToken).ConfigureAwait(false);
        return gaps;
    }

    /// <summary>Checks that the witnesses still have the history which a cursor has read. Its lag means nothing otherwise.</summary>
    /// <param name="position">What <see cref="Read"/> has returned.</param>
    /// <param name="name">The cursor's name.</param>
    /// <param name="cancellationToken">Ends the wait for the witnesses.</param>
    /// <exception cref="CursorAheadException">They lack batches that the cursor has passed.</exception>
    /// <exception cref="ForkException">They have another batch at its position.</exception>
    public Task CheckAsync(Cursor position, string name, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(position);
        bool isOrdered = _client.Cluster.OrderOf(position.Topic) is { } order && position.PositionOf(new StreamId(order)) != default;
        return isOrdered ? Task.CompletedTask : _client.History.CheckAsync(position, name, cancellationToken);
    }

    /// <summary>R12: what is gone when a cursor begins is no loss to it, unless it was told to begin right there.</summary>
    internal async Task AcceptEarlierGapsAsync(
        CursorStore store, Topic topic, SubscriptionOptions start, CancellationToken cancellationToken)
    {
        Cursor end = new(topic);
        try
        {
            bool hasHistory = start.From == StartFrom.Earliest && (start.StartAtPosition ?? default) == default;
            foreach (StreamFigures stream in hasHistory ? await ListStreamsAsync(topic, cancellationToken).ConfigureAwait(false) : [])
            {
                if (start.StartAt is null || start.StartAt.PositionOf(stream.Stream) == default)
                {
                    store.AcceptGap(stream.Stream, stream.Start);
                    end.Set(stream.Stream, new CursorPosition(stream.End));
                }
            }
        }
        catch (TooFewAnswersException)
        {
            // Reading needs fewer witnesses than a listing. The cursor begins all the same, and stops at any gap.
        }

        store.AcceptRestores(_client.Cluster.Committee.Restores.Count);
        store.EndWhenBegun = end;
    }

    /// <summary>Deletes a cursor, also a damaged one. Returns false if there is no such cursor.</summary>
    /// <exception cref="CursorInUseException">A subscription is using the cursor.</exception>
    public bool Delete(Topic topic, string name, IReadOnlyList<string>? subjects = null)
    {
        string folder = FolderOf(topic, name, FilterOf(subjects));
        (string journal, string deleted) = (Path.Combine(folder, Journal), Path.Combine(folder, $"deleted-{Guid.NewGuid():N}"));
        if (!Directory.Exists(journal))
        {
            return false;
        }

        // The rename makes the deletion atomic. The lock file stays, because another process may have it open.
        using DirectoryLock taken = DirectoryLock.TryTake(folder) ?? throw new CursorInUseException(name, folder);
        Directory.Move(journal, deleted);
        FileDisk.FlushName(deleted);
        Directory.Delete(deleted, recursive: true);
        return true;
    }

    internal CursorFile Open(Topic topic, string name, SubjectFilter? filter)
    {
        string folder = FolderOf(topic, name, filter);
        CursorFile cursor = CursorFile.Open(folder, name, topic);
        CursorLabel.WriteIfMissing(folder, topic, name, filter);
        return cursor;
    }

    /// <summary>Opening a journal writes to it, so a copy is opened.</summary>
    private static Cursor? ReadCopy(string journal, Topic topic)
    {
        DirectoryInfo copy = Directory.CreateTempSubdirectory("bft-cursor-");
        try
        {
            bool hasBegun = CursorFile.HasBegun(journal);
            foreach (string file in Directory.GetFiles(journal))
            {
                using FileStream from = new(file, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
                using FileStream to = File.Create(Path.Combine(copy.FullName, Path.GetFileName(file)));
                from.CopyTo(to);
            }

            using CursorStore store = CursorFile.OpenStore(copy.FullName, topic, hasBegun);
            return store.IsNew ? null : store.Cursor;
        }
        finally
        {
            copy.Delete(recursive: true);
        }
    }

    private static SubjectFilter? FilterOf(IReadOnlyList<string>? subjects) => subjects is null ? null : new SubjectFilter(subjects);

    private async Task<StreamFigures[]> ListStreamsAsync(Topic topic, CancellationToken cancellationToken) =>
        (await _client.ListAsync(new QueryFrame { Topic = topic }, cancellationToken).ConfigureAwait(false)).MergeStreams();

    private string FolderOf(Topic topic, string name, SubjectFilter? filter) =>
        _client.OwnFolder(key => DataFolders.CursorOf(
            _client.DataDirectory ?? throw new ArgumentException("A durable cursor needs a data directory: set BftClientOptions.DataDirectory.", nameof(name)),
            _client.Cluster.Committee.Cluster, key, topic, name, filter));

    private IEnumerable<string> Folders() => _client.DataDirectory is { } data && Path.Combine(data, "cursors") is var all && Directory.Exists(all)
        ? Directory.GetDirectories(all).Where(folder => Directory.Exists(Path.Combine(folder, Journal)))
        : [];

    /// <summary>Returns null for a cursor without a label, and for one of another cluster or key in the same directory.</summary>
    private SavedCursor? Describe(string folder) =>
        CursorLabel.TryRead(folder) is { } label
        && string.Equals(folder, FolderOf(new Topic(label.Topic), label.Name, FilterOf(label.Subjects)), StringComparison.Ordinal)
            ? new SavedCursor(
                new Topic(label.Topic), label.Name, label.Subjects,
                new DirectoryInfo(Path.Combine(folder, Journal)).GetFiles().Select(file => new DateTimeOffset(file.LastWriteTimeUtc))
                    .DefaultIfEmpty(DateTimeOffset.UnixEpoch).Max())
            : null;
}
