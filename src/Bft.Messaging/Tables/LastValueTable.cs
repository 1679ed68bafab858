using System.Runtime.CompilerServices;
using System.Text;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Cursor = Bft.Protocol.Receiving.Cursor;

namespace Bft.Messaging;

/// <summary>The last message for each publisher and key of a topic. It follows the topic until it is disposed. Thread-safe.</summary>
/// <remarks>Readers agree on each publisher's last value, in whatever order its streams reach them. docs/reference/messaging.md has the rule.</remarks>
public sealed class LastValueTable : IAsyncDisposable
{
    private const int EntryOverhead = 256;

    private static readonly TimeSpan Tick = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly Signal _changed = new();
    private readonly Signal _advanced = new();
    private readonly Dictionary<PublicKey, Writer> _writers = []; // bound: the clients
    private readonly SortedDictionary<long, Written<Entry>> _byVersion = []; // bound: the entries of all writers
    private readonly TaskCompletionSource _historyRead = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly StreamLinks _links = new();
    private readonly HashSet<StreamId> _gaps = []; // bound: the topic's streams
    private readonly HashSet<List<ReceivedMessage>> _watchers = []; // the purged values that each has still to report
    private readonly Dictionary<StreamId, Sequence> _passed = []; // bound: the topic's streams
    private readonly long _bytesPerPublisherMax;
    private readonly OrganisationShares _shares;
    private readonly TimeProvider _time;
#pragma warning disable CA2213 // It has no timer, and disposing twice cancels it again.
    private readonly CancellationTokenSource _ending = new();
#pragma warning restore CA2213
    private Task _following = Task.CompletedTask;
    private long _version;
    private ulong? _purgedUpTo;
    private bool _isFull;
    private bool _isOrdered;
    private bool _isShared; // each key has one value for all publishers

    private LastValueTable(long bytesPerPublisherMax, OrganisationShares shares, TimeProvider time)
    {
        _bytesPerPublisherMax = bytesPerPublisherMax;
        _shares = shares;
        _time = time;
    }

    /// <summary>Whether no key can be missing.</summary>
    /// <remarks>
    /// After retention has deleted messages, it is false until each publisher has published all its keys again. It is also
    /// false once a publisher's entries exceed 64 MiB or another organisation's 128 MiB, or the topic can no longer be read.
    /// </remarks>
    public bool IsComplete
    {
        get
        {
            lock (_gate)
            {
                return !_isFull && Failure is null
                    && (_gaps.Count == 0 || (_writers.Count > 0 && _writers.Values.All(writer => writer.HasWholeRound)));
            }
        }
    }

    /// <summary>The last message of each publisher for each key that is not deleted, from the oldest to the newest.</summary>
    /// <remarks>In a topic that has had an order, each key has only its last write, whoever has published it.</remarks>
    public IReadOnlyList<ReceivedMessage> Entries
    {
        get
        {
            lock (_gate)
            {
                long nowMs = Advance();
                return [.. _byVersion.Values.Where(entry => IsPresent(entry, nowMs))
                    .OrderBy(entry => RankOf(entry, nowMs)).Select(entry => entry.Value.Message)];
            }
        }
    }

    internal bool IsFollowing => !_following.IsCompleted;

    /// <summary>Why the table has stopped following the topic, unless it was disposed.</summary>
    internal Exception? Failure => _following.IsFaulted && !_ending.IsCancellationRequested ? _following.Exception.InnerException : null;

    /// <summary>Is shown each message with a key, also one that does not win, before the table takes it.</summary>
    private Action<ReceivedMessage, Write>? Observer { get; init; }

    private Action<ulong>? Purged { get; init; }

    /// <summary>
    /// Keys with the same name share their values, so that a rotated client can replace and delete its own.
    /// </summary>
    private Func<PublicKey, string?> NameOf { get; init; } = _ => null;

    /// <summary>Returns the value of a key, or null. In an ordered topic, the last write in the order wins.</summary>
    /// <remarks>
    /// In another topic, the publisher that claims the latest time wins. A time that is more than a minute ahead of this reader's
    /// clock does not count yet.
    /// </remarks>
    public ReceivedMessage? Get(string key)
    {
        string name = Convert.ToBase64String(Encoding.UTF8.GetBytes(key));
        lock (_gate)
        {
            long nowMs = Advance();
            return _writers.Values.Select(writer => writer.Entries[name])
                .Where(entry => entry is not null && IsPresent(entry, nowMs)).MaxBy(entry => RankOf(entry!, nowMs))?.Value.Message;
        }
    }

    /// <summary>Returns one publisher's value of a key, or null. What other publishers write does not count here.</summary>
    public ReceivedMessage? Get(PublicKey publisher, ReadOnlySpan<byte> key)
    {
        lock (_gate)
        {
            Advance();
            ReceivedMessage? last = WriterOf(publisher)?.Entries[Convert.ToBase64String(key)]?.Value.Message;
            return last is { Envelope.IsDelete: false } ? last : null;
        }
    }

    /// <summary>Yields the present entries, and then each change, including deletions. A slow loop skips to a key's newest value.</summary>
    /// <exception cref="SubscriptionException">The topic can no longer be read.</exception>
    /// <remarks>A purge comes as a deletion of each value.</remarks>
    public async IAsyncEnumerable<ReceivedMessage> WatchAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        List<ReceivedMessage> purged = [];
        try
        {
            await foreach (ReceivedMessage message in ChangesAsync(purged, cancellationToken).ConfigureAwait(false))
            {
                yield return message;
            }
        }
        finally
        {
            lock (_gate)
            {
                _watchers.Remove(purged);
            }
        }
    }

    private async IAsyncEnumerable<ReceivedMessage> ChangesAsync(
        List<ReceivedMessage> purged, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        for (long? seen = null; ;)
        {
            ReceivedMessage[] news;
            Task changed;
            lock (_gate)
            {
                long nowMs = Advance();
                news = seen is { } last ? [.. purged, .. NewerThan(last, nowMs)] : [.. Entries];
                purged.Clear();
                _watchers.Add(purged);
                (seen, changed) = (_version, _changed.Next);
            }

            foreach (ReceivedMessage message in news)
            {
                yield return message;
            }

            await Task.WhenAny(changed, _following).WaitAsync(cancellationToken).ConfigureAwait(false);
            if (!changed.IsCompleted)
            {
                await (_ending.IsCancellationRequested ? Task.CompletedTask : _following).ConfigureAwait(false);
                yield break;
            }
        }
    }

    /// <summary>Stops following the topic. The entries stay readable.</summary>
    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        await _following.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Returns a publisher's last message for each key, including deletions.</summary>
    internal (Write Write, ReceivedMessage Message, OrderPosition Place)[] WritesOf(PublicKey publisher)
    {
        lock (_gate)
        {
            long nowMs = Advance();
            Writer? writer = WriterOf(publisher);
            return [.. _byVersion.Values.Where(entry => WriterOf(entry.Write.Publisher) == writer).Select(entry =>
                (entry.Write, IsRemoved(entry, nowMs) ? entry.Value.Message.AsDeletion() : entry.Value.Message, entry.Value.Place))];
        }
    }

    /// <summary>A key that another organisation's share had no room for may have been deleted, so it counts as that.</summary>
    internal bool IsDeleted(PublicKey publisher, ReadOnlySpan<byte> key)
    {
        lock (_gate)
        {
            return WriterOf(publisher) is { } writer
                && (writer.Entries[Convert.ToBase64String(key)]?.Value.Message.Envelope.IsDelete ?? writer.HasExceededShare);
        }
    }

    /// <summary>Tells whether the table has read the batch of this message.</summary>
    internal bool HasPassed(MessagePosition position)
    {
        lock (_gate)
        {
            return position.Sequence < _passed.GetValueOrDefault(position.Stream);
        }
    }

    /// <summary>Waits until the table has read this message, or has stopped.</summary>
    internal async Task WhenPassedAsync(PublishedMessage message, CancellationToken cancellationToken)
    {
        while (IsFollowing)
        {
            Task changed;
            lock (_gate)
            {
                if (HasPassed(message.MessagePosition) || message.Batch.Header.Incarnation.Counter <= _purgedUpTo)
                {
                    return;
                }

                changed = _advanced.Next;
            }

            await Task.WhenAny(changed, _following).WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    internal static async Task<LastValueTable> OpenAsync(
        MessageBus bus, Topic topic, long bytesPerPublisherMax, CancellationToken cancellationToken, IReadOnlyList<string>? subjects = null,
        Action<ReceivedMessage, Write>? observer = null, Action<ulong>? onPurged = null, long? bytesPerOrganisationMax = null)
    {
        await bus.Client.LearnAsync(cancellationToken).ConfigureAwait(false);
        OrganisationShares shares = new(bus.Client, bytesPerOrganisationMax ?? bus.Options.TableBytesPerOrganisationMax);
        LastValueTable table = new(bytesPerPublisherMax, shares, bus.Options.Time)
        {
            Observer = observer,
            Purged = onPurged,
            NameOf = key => observer is null && bus.Client.HasDirectory() ? bus.Client.Cluster.NameOf(key) : null,
        };
        Cursor head = await bus.Client.GetHeadAsync(topic, cancellationToken).ConfigureAwait(false);
        table._following =
            Task.Run(() => table.RunAsync(bus, topic, subjects is null ? null : new(subjects), head), CancellationToken.None);
        try
        {
            await Task.WhenAny(table._historyRead.Task, table._following).Unwrap().WaitAsync(cancellationToken).ConfigureAwait(false);
            return table;
        }
        catch
        {
            await table.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    private (OrderPosition, (long, long, Incarnation, PublicKey, Sequence, int)) RankOf(Written<Entry> entry, long nowMs) =>
        (_isOrdered ? entry.Value.Place : default, entry.Write.RankAt(nowMs));

    private bool IsPresent(Written<Entry> entry, long nowMs) => !entry.Value.Message.Envelope.IsDelete && !NewerRivalsOf(entry, nowMs).Any();

    /// <summary>A value that is only replaced is not removed, because it may win again when the order ends.</summary>
    private bool IsRemoved(Written<Entry> entry, long nowMs) =>
        NewerRivalsOf(entry, nowMs).Any(other => other.Value.Message.Envelope.IsDelete);

    /// <summary>Returns the other publishers' last writes of an entry's key that outrank it, if the keys are shared.</summary>
    private IEnumerable<Written<Entry>> NewerRivalsOf(Written<Entry> entry, long nowMs)
    {
        if (!_isShared)
        {
            return [];
        }

        string key = Convert.ToBase64String(entry.Value.Message.Key.Span);
        return _writers.Values.Select(writer => writer.Entries[key]).OfType<Written<Entry>>()
            .Where(other => RankOf(other, nowMs).CompareTo(RankOf(entry, nowMs)) > 0);
    }

    /// <summary>An order makes the publishers share their keys. That outlasts it, or its end would bring deleted values back.</summary>
    private void FollowOrder(ClusterFile cluster, Topic topic, bool hasPosition = false)
    {
        lock (_gate)
        {
            bool isOrdered = hasPosition || (_isOrdered && cluster.OrderOf(topic) is not null);
            bool isShared = _isShared || isOrdered || !cluster.Directory.OrderHistory.Of(topic.Name).IsEmpty;
            bool hasOtherWinners = isShared != _isShared || (_isOrdered && !isOrdered);
            _isOrdered = isOrdered;
            _isShared = isShared;
            if (hasOtherWinners)
            {
                // Watchers get each key's winner again.
                foreach (Written<Entry> entry in _byVersion.Values.ToArray())
                {
                    OnChanged(entry, entry);
                }
            }
        }
    }

    private IEnumerable<ReceivedMessage> NewerThan(long version, long nowMs)
    {
        IEnumerable<Written<Entry>> newer = _version - version < _byVersion.Count
            ? Enumerable.Range(1, (int)(_version - version)).Select(step => _byVersion.GetValueOrDefault(version + step)).OfType<Written<Entry>>()
            : _byVersion.Where(entry => entry.Key > version).Select(entry => entry.Value);

        // A watcher applies changes as they come, so it gets the winner in place of a write that has lost.
        return newer.Select(entry => NewerRivalsOf(entry, nowMs).MaxBy(other => RankOf(other, nowMs)) ?? entry)
            .Select(entry => entry.Value.Message).Distinct();
    }

    private async Task RunAsync(MessageBus bus, Topic topic, SubjectFilter? filter, Cursor head)
    {
        try
        {
            await FollowAsync(bus, topic, filter, head).ConfigureAwait(false);
        }
        catch (SubscriptionRefusedException) when (bus.Client.HasDirectory())
        {
            if (await bus.Client.AwaitDeletionAsync(topic, _ending.Token).ConfigureAwait(false) is { } purge)
            {
                OnPurged(purge);
            }

            throw;
        }
    }

    /// <summary>The filter is applied here, because the marks of rounds have no subject and the head needs every batch.</summary>
    private async Task FollowAsync(MessageBus bus, Topic topic, SubjectFilter? filter, Cursor head)
    {
        HashSet<PublicKey> nameless = []; // bound: the topic's publishers

        // A claimed time or an order can come while nothing is published, and a watcher must then learn of the change.
        FollowOrder(bus.Client.Cluster, topic);
        ITimer ticks = _time.CreateTimer(_ => OnTick(), null, Tick, Tick);
        await using ConfiguredAsyncDisposable ticking = ticks.ConfigureAwait(false);
        await foreach (TopicEvent next in bus.Client.FollowAsync(topic, new() { KnownEnd = head }, _ending.Token).ConfigureAwait(false))
        {
            foreach (SlotsSkipped gap in next.Gaps)
            {
                OnSkipped(gap);
            }

            if (next.Batch is { } batch)
            {
                await LearnNameAsync(batch).ConfigureAwait(false);
                OnBatch(bus, batch, filter);
            }
            else if (next.Purge is { } purge)
            {
                OnPurged(purge);
            }
            else if (next.IsKnownEndReached)
            {
                _historyRead.SetResult();
            }
        }

        void OnTick()
        {
            FollowOrder(bus.Client.Cluster, topic);
            Advance();
        }

        // An unknown key may continue a rotated one. One reading of the directory names all writers up to the head.
        ValueTask LearnNameAsync(DeliveredBatch batch) =>
            Observer is null && NameOf(batch.Header.Publisher) is null && nameless.Add(batch.Header.Publisher)
            && (nameless.Count == 1 || batch.Sequence >= head.PositionOf(batch.Header.Id).Next)
                ? bus.Client.LearnSenderAsync(batch.Header.Publisher, _ending.Token)
                : default;
    }

    private void OnBatch(MessageBus bus, DeliveredBatch batch, SubjectFilter? filter)
    {
        if (batch.OrderPosition is not null)
        {
            FollowOrder(bus.Client.Cluster, batch.Header.Topic, hasPosition: true);
        }

        if (StreamLink.Of(batch) is { } link)
        {
            lock (_gate)
            {
                _links.Add(link);
            }
        }

        for (int index = 0; index < batch.Count; index++)
        {
            Delivery delivery = batch[index];
            ReceivedMessage message = MessageDecoder.DecodeWhole(bus, delivery);

            // A deletion need not name the subject of the value that it removes.
            bool isForAll = message.Envelope.Round is not null || (message.Envelope.IsDelete && string.IsNullOrEmpty(message.Subject));
            if (message.Envelope.Part is null && (isForAll || filter?.Matches(message.Subject) != false)
                && Take(message, delivery) is { } reason)
            {
                bus.ReportSkipped(BusNoticeKind.NotInTable, message, reason);
            }
        }

        OnPassed(batch.Header.Id, batch.Sequence.Following);
    }

    private void OnSkipped(SlotsSkipped gap)
    {
        lock (_gate)
        {
            _gaps.Add(gap.Stream);
            foreach (Writer writer in _writers.Values)
            {
                (writer.IsInRound, writer.HasWholeRound) = (false, false);
            }
        }

        OnPassed(gap.Stream, gap.Floor);
    }

    private Writer? WriterOf(PublicKey key) => _writers.GetValueOrDefault(key)
        ?? (NameOf(key) is { } name ? _writers.Values.FirstOrDefault(writer => writer.Name == name) : null);

    private void OnPurged(TopicPurged purge)
    {
        lock (_gate)
        {
            long nowMs = Advance();
            ReceivedMessage[] gone = [.. _writers.Values.SelectMany(writer => writer.Entries.Purge(purge.Counter, nowMs))
                .Select(entry => entry.Message.AsDeletion())];
            _watchers.ToList().ForEach(watcher => watcher.AddRange(gone));
            _writers.Where(writer => writer.Value.Counter <= purge.Counter).ToList()
                .ForEach(writer => _writers.Remove(writer.Key));
            purge.Streams.ToList().ForEach(stream => _passed.Remove(stream));
            _gaps.ExceptWith(purge.Streams);
            _links.Purge(purge.Counter);
            (_purgedUpTo, _isFull) = (purge.Counter, _isFull && _writers.Count > 0);
            Purged?.Invoke(purge.Counter);
            _changed.Set();
            _advanced.Set();
        }
    }

    private void OnPassed(StreamId stream, Sequence next)
    {
        lock (_gate)
        {
            _passed[stream] = next;
            _advanced.Set();
        }
    }

    /// <summary>Lets the times count that have come, and returns the present one.</summary>
    private long Advance()
    {
        long nowMs = _time.GetUtcNow().ToUnixTimeMilliseconds();
        lock (_gate)
        {
            foreach (Writer writer in _writers.Values)
            {
                _isFull |= !writer.Entries.OnTime(nowMs);
            }
        }

        return nowMs;
    }

    /// <summary>Returns null, or why the table leaves the message out.</summary>
    private string? Take(ReceivedMessage message, in Delivery delivery) =>
        message.IsLarge ? "a table holds no large messages."
        : message.Error is { } error ? $"the table cannot read it. {error.Description}"
        : message.Envelope.Round is null && message.Key.IsEmpty ? "a table holds only messages with a key."
        : Fold(message, Write.Of(delivery, message.Envelope), Write.PlaceOf(delivery, message.Envelope));

    /// <summary>Returns null, or why there is no room for the message.</summary>
    private string? Fold(ReceivedMessage message, Write write, OrderPosition place)
    {
        lock (_gate)
        {
            Writer writer = _writers[message.Sender] = WriterOf(message.Sender) ?? NewWriter(message.Sender);
            writer.Counter = Math.Max(writer.Counter, message.Counter);
            if (message.Envelope.Round is { } mark)
            {
                writer.HasWholeRound |= writer.IsInRound && mark is TableWriter.RoundEnd;
                writer.IsInRound = mark is TableWriter.RoundBegin;
                return null;
            }

            Observer?.Invoke(message, write);
            long bytes = EntryOverhead + message.Payload.Length + (4L * message.Key.Length)
                + message.Headers.Sum(header => 64L + (2 * header.Name.Length) + header.Value.Length);
            LastWrites<Entry> entries = writer.Entries;
            if (writer.Share is { } share)
            {
                entries.BytesMax = Math.Min(_bytesPerPublisherMax, entries.WinnerBytes + Math.Max(0, share.FreeBytes));
            }

            long nowMs = _time.GetUtcNow().ToUnixTimeMilliseconds();
            string key = Convert.ToBase64String(message.Key.Span);
            Written<Entry> written = new(write, new Entry(message, place), bytes);
            if (message.OrderPosition is not null && entries[key]?.Value.Place > place)
            {
                return null;
            }

            if (place == default ? entries.Add(key, written, nowMs) : entries.Replace(key, written))
            {
                return null;
            }

            _isFull = true;
            if (entries.BytesMax == _bytesPerPublisherMax)
            {
                return FormattableString.Invariant(
                    $"the table has reached the limit of {_bytesPerPublisherMax} bytes for this publisher.");
            }

            writer.HasExceededShare = true;
            return $"the table has reached {writer.Share!.Limit}.";
        }
    }

    private Writer NewWriter(PublicKey key)
    {
        OrganisationShares.Share? share = _shares.Of(key);
        LastWrites<Entry> entries = new(_links, _bytesPerPublisherMax)
        {
            Changed = OnChanged,
            Counted = share is null ? null : (_, bytes) => share.Bytes += bytes,
        };
        return new Writer(entries) { Name = NameOf(key), Share = share };
    }

    private void OnChanged(Written<Entry>? before, Written<Entry>? now)
    {
        if (before is not null)
        {
            _byVersion.Remove(before.Value.Version);
        }

        if (now is not null)
        {
            _byVersion.Add(now.Value.Version = ++_version, now);
            _changed.Set();
        }
    }

    private sealed class Entry(ReceivedMessage message, OrderPosition place)
    {
        public ReceivedMessage Message => message;

        public OrderPosition Place => place;

        /// <summary>The table's version when this message last became its key's value.</summary>
        public long Version { get; set; }
    }

    private sealed class Writer(LastWrites<Entry> entries)
    {
        public LastWrites<Entry> Entries => entries;

        public string? Name { get; init; }

        public OrganisationShares.Share? Share { get; init; }

        public bool HasExceededShare { get; set; }

        /// <summary>The highest incarnation counter among its streams.</summary>
        public ulong Counter { get; set; }

        public bool IsInRound { get; set; }

        public bool HasWholeRound { get; set; }
    }
}
