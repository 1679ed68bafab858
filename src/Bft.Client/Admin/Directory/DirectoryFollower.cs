using System.Collections.Concurrent;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>
/// D9: keeps a client's copy of the directory current. It has no call of its own open: the witnesses announce each
/// change on the client's other calls. Thread-safe.
/// </summary>
#pragma warning disable CA1001 // A semaphore or token source holds nothing unless its wait handle is used.
internal sealed class DirectoryFollower
#pragma warning restore CA1001
{
    /// <summary>
    /// A witness whose announcement brought nothing is not believed again for a time that doubles up to this.
    /// </summary>
    private const long PauseMaxMs = 30_000;

    /// <summary>A reading calls all witnesses several times. If a thousand clients of a process read at once, all would time out.</summary>
    /// <remarks>Even a few keep the thread pool so busy with handshakes that a group's leader in that process can lose its lease.</remarks>
    private static readonly ProcessPermits<ClusterId> Readings = new(atOnceMax: 2);

    /// <summary>A reader waits at most this long for the name of a publisher.</summary>
    private static readonly TimeSpan NameWaitMax = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan ReadingPause = TimeSpan.FromMilliseconds(100);

    /// <summary>A long reading would take the processor from the rest of the command that has passed it over.</summary>
    private static readonly TimeSpan BehindPause = TimeSpan.FromSeconds(3);

    private readonly BftClient _client;
    private readonly CancellationToken _disposed;
    private readonly Lock _gate = new();
    private readonly SemaphoreSlim _turn = new(1);
    private readonly Dictionary<WitnessIndex, Announcer> _announcers = []; // bound: the witnesses
    private readonly ConcurrentDictionary<WitnessIndex, string?> _problems = new(); // null after an answer; bound: the witnesses
    private DirectoryCopy _copy;
    private Task _following = Task.CompletedTask;
    private TaskCompletionSource? _next; // completes when what is announced by now has been read
    private volatile Task _announced = Task.CompletedTask; // the task of the last _next
    private volatile Task _caughtUp = Task.CompletedTask; // the same, for NameWaitMax at most
    private CancellationTokenSource _giveWay = new(); // interrupts the readings of the whole directory
    private volatile bool _isBehind;
    private bool _isFollowing;
    private bool _hasFailed; // the last reading of announced changes
    private long _begun;
    private long _completed;

    public DirectoryFollower(BftClient client, CancellationToken disposed)
    {
        (_client, _disposed) = (client, disposed);
        Committee committee = client.Cluster.Committee;
        DirectoryCopy? saved = LoadCopy(committee.Restores.Count);
        _copy = saved ?? new DirectoryCopy(committee, client.Cluster.Ownership);
        if (saved is not null)
        {
            Publish();
        }
    }

    /// <summary>Whether a right that the client does not know of may be in the directory.</summary>
    public bool IsUsed => _client.Cluster.Directory.IsUsed || _client.Cluster.Ownership.Organisations.Count > 0;

    /// <summary>The last batch that has been read in each stream of the organisation that this client manages.</summary>
    public IReadOnlyList<Slot> Tips { get; private set; } = [];

    /// <summary>An admin's command spends at most this long at a time on the changes of other organisations.</summary>
    public TimeSpan OthersWaitMax { get; set; } = TimeSpan.FromMilliseconds(500);

    public Signal Changed { get; } = new();

    /// <summary>Ends after the client was disposed.</summary>
    public Task Following => Volatile.Read(ref _following);

    private bool IsCopyOutdated => _copy.Era != _client.Cluster.Committee.Restores.Count || !_copy.IsWhole;

    public DirectoryCopy? LoadCopy(int era) => PathOf(era) is { } path ? DirectoryCopy.Load(path, _client.Cluster.Committee) : null;

    public bool HasAnswered(WitnessIndex witness, out string? problem) =>
        _problems.TryGetValue(witness, out problem) && problem is null;

    public void OnShown(WitnessIndex witness, Digest digest)
    {
        lock (_gate)
        {
            Announcer announcer = _announcers[witness] = _announcers.GetValueOrDefault(witness) ?? new Announcer(_client.Time);
            announcer.Digest = digest == _client.Cluster.Directory.Digest ? null : digest;
            if (announcer.Digest is null || _disposed.IsCancellationRequested)
            {
                return;
            }

            if (_next is null && announcer.IsDue)
            {
                _next = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                _announced = _next.Task;
                _caughtUp = Task.WhenAny(_announced, Task.Delay(NameWaitMax, _client.Time, _disposed));
            }

            (_following, _isFollowing) = (_isFollowing ? _following : Task.Run(FollowAsync, CancellationToken.None), true);
        }
    }

    /// <summary>O13: waits until the changes that are announced by now have been read, however long that takes.</summary>
    public async Task CatchUpAsync(Func<bool> isWanted, CancellationToken cancellationToken)
    {
        Task announced = _announced;
        while (isWanted() && (!announced.IsCompleted || MustReadAgain()))
        {
            Task pause = Task.Delay(ReadingPause, _client.Time, cancellationToken);
            await (announced.IsCompleted ? pause : Task.WhenAny(announced, pause).Unwrap()).ConfigureAwait(false);
        }
    }

    /// <summary>Completes when a key has a name, or when the announced changes have been read.</summary>
    public Task WhenNamed(PublicKey key) =>
        _caughtUp is { IsCompleted: false } reading && _client.Cluster.NameOf(key) is null ? reading : Task.CompletedTask;

    public async Task<string?> FindPurgerAsync(Topic topic, ulong counter)
    {
        await _caughtUp.ConfigureAwait(false);
        return _client.Cluster.Directory.PurgeOf(topic) is { } purge && purge.Record.Version >= counter
            ? _client.Cluster.NameOf(purge.Admin)
            : null;
    }

    /// <summary>
    /// Reads all changes that n − f witnesses had applied before this call. Calls that wait together share one reading.
    /// </summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <param name="hasPublished">The client has just published a change, so it need not ask whether there is one.</param>
    public async Task RefreshAsync(CancellationToken cancellationToken, bool hasPublished = false)
    {
        long before = Interlocked.Read(ref _begun);
        while (true)
        {
            using CancellationTokenSource any =
                CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _disposed, Volatile.Read(ref _giveWay).Token);
            try
            {
                await RefreshInTurnAsync(before, hasPublished, any.Token).ConfigureAwait(false);
                return;
            }
            catch (OperationCanceledException)
                when (any.IsCancellationRequested && !cancellationToken.IsCancellationRequested && !_disposed.IsCancellationRequested)
            {
                // A command has taken the turn, and the reading goes on after it.
            }
        }
    }

    /// <summary>
    /// D6: does what <see cref="RefreshAsync"/> does, unless that takes long. It then reads only the admin's own organisation
    /// and returns false, so that another's many changes cannot hold up a removal.
    /// </summary>
    public async Task<bool> RefreshOwnAsync(CancellationToken cancellationToken, bool hasPublished = false)
    {
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _disposed);
        TimeSpan timeout = _client.Cluster.Directory.Organisations.Count > 1 ? OthersWaitMax : Timeout.InfiniteTimeSpan;
        using CancellationTokenSource limit = _client.Time.StartTimeout(timeout, either.Token);
        try
        {
            if (!_isBehind && OthersWaitMax > TimeSpan.Zero)
            {
                await RefreshAsync(limit.Token, hasPublished).ConfigureAwait(false);
                return true;
            }
        }
        catch (OperationCanceledException) when (!either.IsCancellationRequested)
        {
            _isBehind = true;
        }

        Task turn = _turn.WaitAsync(either.Token);
        await Interlocked.Exchange(ref _giveWay, new CancellationTokenSource()).CancelAsync().ConfigureAwait(false);
        await turn.ConfigureAwait(false);
        try
        {
            await UpdateAsync(hasPublished, onlyOwn: true, either.Token).ConfigureAwait(false);
            return false;
        }
        finally
        {
            _turn.Release();
        }
    }

    /// <summary>
    /// Reads the topic from a copy's position to its end. Returns false if the witnesses have less than the copy.
    /// </summary>
    public async Task<bool> ReadAsync(
        DirectoryCopy copy, Action<List<DirectoryEvent>>? onEvents, CancellationToken cancellationToken, bool onlyOwn = false)
    {
        SubscriptionOptions options = onlyOwn
            ? await PassingOthersAsync(copy, cancellationToken).ConfigureAwait(false)
            : new() { StartAt = copy.Cursor.Copy(), UntilEnd = true };
        options = options with { AllowGaps = true, IgnoreOrder = true };
        TopicReader reader = await TopicReader.OpenAsync(_client, ClusterDirectory.Topic, options, cancellationToken).ConfigureAwait(false);
        await using (reader.ConfigureAwait(false))
        {
            if (copy.Cursor.Positions.Keys.Any(stream => !reader.Source.End!.Positions.ContainsKey(stream)))
            {
                return false;
            }

            await foreach (DeliveredBatch batch in reader.ReadAllAsync(cancellationToken).Batches().ConfigureAwait(false))
            {
                VerifiedBatch read = batch.Covered.Batch;
                List<DirectoryEvent> events =
                    copy.State.Read(read.Statement.Statement, read.Body, _client.Cluster.Committee, out _);
                copy.Cursor.Advance(read.Reference);
                onEvents?.Invoke(events);
            }
        }

        _disposed.ThrowIfCancellationRequested();
        return copy.Era == _client.Cluster.Committee.Restores.Count;
    }

    /// <summary>Begins at the end of each stream that f + 1 witnesses list for another organisation's key.</summary>
    private async Task<SubscriptionOptions> PassingOthersAsync(DirectoryCopy copy, CancellationToken cancellationToken)
    {
        Cursor start = copy.Cursor.Copy();
        Cursor end = await _client.GetHeadAsync(ClusterDirectory.Topic, cancellationToken).ConfigureAwait(false);
        Ownership ownership = copy.State.Ownership;
        foreach (StreamInfo stream in await _client.GetStreamsAsync(ClusterDirectory.Topic, null, cancellationToken).ConfigureAwait(false))
        {
            if (ownership.ManagedBy(stream.Publisher) is { } other && other != ownership.ManagedBy(_client.Identity))
            {
                start.Set(stream.Stream, end.PositionOf(stream.Stream));
            }
        }

        return new SubscriptionOptions { StartAt = start, Until = end, KnownEnd = end };
    }

    /// <summary>Reads unless a reading that began after the one with this number has been completed.</summary>
    private async Task RefreshInTurnAsync(long before, bool hasPublished, CancellationToken cancellationToken)
    {
        await _turn.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (hasPublished || _completed <= before)
            {
                using Permit permit = await Readings.TakeAsync(_client.Cluster.Committee.Cluster, cancellationToken).ConfigureAwait(false);
                long number = Interlocked.Increment(ref _begun);
                await UpdateAsync(hasPublished, onlyOwn: false, cancellationToken).ConfigureAwait(false);
                _completed = number;
                _isBehind = false;
            }
        }
        finally
        {
            _turn.Release();
        }
    }

    private async Task UpdateAsync(bool hasPublished, bool onlyOwn, CancellationToken cancellationToken)
    {
        Digest own = onlyOwn ? _client.Cluster.Directory.OwnDigestOf(_client.Identity) : default;
        List<WitnessAnswer<DirectoryReport>> reports = hasPublished ? []
            : await DirectoryCalls.AskAsync(
                _client.Committees, new DirectoryQuestion([], []), TimeSpan.Zero, cancellationToken,
                onAnswer: answer => _problems[answer.Witness] = answer.Value is null ? answer.Problem : null, own: own)
                .ConfigureAwait(false);
        (Committee committee, ClusterDirectory known) = (_client.Cluster.Committee, _client.Cluster.Directory);
        Ownership ownership =
            DirectoryAnswer.Choose(known.Ownership, [.. reports.Select(report => report.Value!.Answer)], committee.Size);
        bool isSame = ownership.IsSame(known.Ownership) && !IsCopyOutdated;

        // D2: the digest omits closed entries, so an admin who has read nothing cannot tell those from an empty directory.
        bool mayMissClosed = _completed == 0 && _copy.Cursor.Positions.Count == 0 && ownership.ManagedBy(_client.Identity) is not null;
        if (isSame && !hasPublished && !mayMissClosed
            && reports.TrueForAll(report => report.Value!.Digest == known.Digest || (onlyOwn && report.Value.Digest == own)))
        {
            return;
        }

        _copy = ownership.IsSame(_copy.State.Ownership) ? _copy : new DirectoryCopy(committee, ownership);
        while (IsCopyOutdated
            || (ownership.Organisations.Count > 0 && !await ReadAsync(_copy, null, cancellationToken, onlyOwn).ConfigureAwait(false)))
        {
            // The cluster's data was reset or restored, or the saved copy lacks records.
            _copy = new DirectoryCopy(_client.Cluster.Committee, ownership);
        }

        Publish();
        if (!isSame || _client.Cluster.Directory.Digest != known.Digest)
        {
            if (PathOf(_copy.Era) is { } path)
            {
                _copy.Save(path);
            }

            Changed.Set();
            _client.RemovedJournals.Sweep();
            _client.Notify(new DirectoryChanged(_client.Cluster));
        }
    }

    /// <summary>Tells whether a correct witness has announced a change, and the reading of it has failed.</summary>
    private bool MustReadAgain()
    {
        lock (_gate)
        {
            return _hasFailed
                && _announcers.Values.Count(witness => witness.Digest is not null) >= _client.Cluster.Committee.Size.OneCorrect;
        }
    }

    private string? PathOf(int era) =>
        _client.DataDirectory is { } folder ? DataFolders.DirectoryOf(folder, _client.Cluster.Committee.Cluster, era) : null;

    private void Publish()
    {
        Tips = [.. _copy.State.TipsOf(_copy.State.Ownership.ManagedBy(_client.Identity)?.Name)];
        _client.Committees.Use(_copy.State.Evaluate());
    }

    private async Task FollowAsync()
    {
        while (TakeDue(out (Announcer Witness, Digest Shown)[] due, out TaskCompletionSource? waiting))
        {
            await _client.Time.PauseAsync(_isBehind ? BehindPause : TimeSpan.Zero, _disposed);
            Digest before = _client.Cluster.Directory.Digest;
            Task reading = due.Length == 0 ? Task.CompletedTask : RefreshAsync(_disposed);
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            lock (_gate)
            {
                foreach ((Announcer witness, Digest shown) in due)
                {
                    _hasFailed = !reading.IsCompletedSuccessfully;
                    witness.OnRead(shown, wasUseful: _client.Cluster.Directory.Digest != before, _hasFailed);
                }
            }

            waiting?.SetResult();
            await (Volatile.Read(ref _next) is null ? Task.Delay(ReadingPause, _client.Time, _disposed) : Task.CompletedTask)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Returns false when nothing that was announced is left to read.</summary>
    private bool TakeDue(out (Announcer, Digest)[] due, out TaskCompletionSource? waiting)
    {
        lock (_gate)
        {
            foreach (Announcer witness in _announcers.Values.Where(witness => witness.Digest == _client.Cluster.Directory.Digest))
            {
                witness.Digest = null;
            }

            due = [.. _announcers.Values.Where(witness => witness is { Digest: not null, IsDue: true })
                .Select(witness => (witness, witness.Digest!.Value))];
            (waiting, _next) = (_next, null);
            return _isFollowing = !_disposed.IsCancellationRequested
                && (waiting is not null || _announcers.Values.Any(witness => witness.Digest is not null));
        }
    }

    private sealed class Announcer(TimeProvider time)
    {
        private long _pauseMs;
        private long _notBefore;

        /// <summary>What the witness has announced and the client has not reached, if anything.</summary>
        public Digest? Digest { get; set; }

        public bool IsDue => time.MonotonicMs >= _notBefore;

        /// <summary>A witness that lags or lies never matches, so its announcement is dropped after some tries.</summary>
        public void OnRead(Digest shown, bool wasUseful, bool hasFailed)
        {
            _pauseMs = wasUseful ? 0 : Math.Clamp(2 * _pauseMs, 250, hasFailed ? 2000 : PauseMaxMs);
            _notBefore = time.MonotonicMs + _pauseMs;
            Digest = Digest == shown && !hasFailed && _pauseMs >= 1000 ? null : Digest;
        }
    }
}
