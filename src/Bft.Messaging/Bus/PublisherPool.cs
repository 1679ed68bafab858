using System.Runtime.InteropServices;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Publishes messages unchanged, with one publisher for each topic. It replaces one that fails. Thread-safe.</summary>
/// <remarks>
/// Each publisher takes one of the 128 calls that a key has at a witness. Beyond <paramref name="publishersMax"/>, topics
/// take turns in the order in which they asked. A publisher makes room only when all its messages are certified.
/// </remarks>
public sealed class PublisherPool(BftClient client, PublisherOptions options, int publishersMax = 64) : IAsyncDisposable
{
    /// <summary>Opening costs several flushes and round trips, so a busy publisher keeps its place for this long.</summary>
    private const int TurnMs = 500;
    private static readonly TimeSpan RoomInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan OpeningInterval = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan ClosingInterval = TimeSpan.FromMilliseconds(250);

    private readonly BftClient _client = client ?? throw new ArgumentNullException(nameof(client));
    private readonly int _publishersMax = publishersMax > 0 ? publishersMax : throw new ArgumentOutOfRangeException(nameof(publishersMax));
    private readonly Lock _gate = new();
    private readonly Dictionary<Topic, Entry> _newest = []; // bound: publishersMax, and the calls that wait
    private readonly List<Entry> _admitted = []; // bound: publishersMax
    private readonly Queue<Entry> _waiting = new(); // bound: the topics of the calls that wait
    private readonly List<Publisher> _lossy = []; // closed with a loss that nobody knows of; bound: publishersMax
    private readonly TaskCompletionSource _disposed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _isMakingRoom;

    internal Protocol.ClusterLimits Limits => _client.Cluster.Limits;

    internal bool HasOpen
    {
        get
        {
            lock (_gate)
            {
                return _admitted.Exists(entry => !entry.HasFailed);
            }
        }
    }

    /// <summary>Opens a topic's publisher ahead of its first message, which also resumes what its journal holds.</summary>
    public Task OpenAsync(Topic topic, CancellationToken cancellationToken = default) =>
        UseAsync(topic, default, static (_, _, _) => ValueTask.FromResult(true), cancellationToken).AsTask();

    /// <summary>Opens a topic's publisher, and waits for its <see cref="Publisher.Resumed"/>.</summary>
    public Task<bool> ResumeAsync(Topic topic, CancellationToken cancellationToken = default) => UseAsync<bool>(
        topic, default, static (publisher, _, token) => new(publisher.Resumed.WaitAsync(token)), cancellationToken).AsTask();

    /// <inheritdoc cref="IPublisher.PublishAsync"/>
    public Task<PublishedMessage> PublishAsync(Topic topic, Message message, CancellationToken cancellationToken = default) =>
        UseAsync(topic, message, static (publisher, one, token) => publisher.PublishAsync(one, token), cancellationToken).AsTask();

    /// <summary>Returns a ticket once the publisher has taken the message. Await each call before the next to keep the order.</summary>
    public ValueTask<PublishTicket> EnqueueAsync(Topic topic, Message message, CancellationToken cancellationToken = default) =>
        UseAsync(topic, message, static (publisher, one, token) => publisher.SendAsync(one, token), cancellationToken);

    /// <summary>Publishes a payload of any length as a large message, and returns the ticket of its manifest.</summary>
    /// <remarks>The call waits until the parts are certified. Await it before the next one to keep the order.</remarks>
    /// <exception cref="ArgumentException">The headers are invalid, or leave no room for a part.</exception>
    public async ValueTask<PublishTicket> EnqueueLargeAsync(Topic topic, Message message, CancellationToken cancellationToken = default)
    {
        if (Envelope.Read(message, out Envelope envelope) is { } problem)
        {
            throw new ArgumentException(problem, nameof(message));
        }

        Message template = message with { Headers = [.. message.Headers?.Where(header => !Envelope.IsReserved(header.Name)) ?? []] };
        using MemoryStream content = MemoryMarshal.TryGetArray(message.Payload, out ArraySegment<byte> bytes)
            ? new(bytes.Array!, bytes.Offset, bytes.Count)
            : new(message.Payload.ToArray());
        Message manifest = await LargeSender.SendPartsAsync(
            this, topic, content, envelope, template, Sealer.Plain, progress: null, cancellationToken).ConfigureAwait(false);
        return await EnqueueAsync(topic, manifest, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Closes the publishers that have had nothing to do for this long. The next message opens one again.</summary>
    public void CloseIdle(TimeSpan idleTime)
    {
        lock (_gate)
        {
            long usedBefore = _client.Time.MonotonicMs - (long)idleTime.TotalMilliseconds;
            _admitted.FindAll(entry => entry.IsIdle && entry.UsedAt <= usedBefore).ForEach(Close);
        }
    }

    /// <summary>Says in a short clause why a topic's messages wait, or returns null if that is not known.</summary>
    internal string? WhyWaiting(Topic topic)
    {
        lock (_gate)
        {
            return _newest.GetValueOrDefault(topic)?.Opened.Task is { IsCompletedSuccessfully: true } opened ? opened.Result.WhyWaiting : null;
        }
    }

    /// <summary>Waits for the certificate too, but keeps nothing for a receipt.</summary>
    internal Task SendAsync(Topic topic, Message message, CancellationToken cancellationToken) =>
        SendAsync(topic, message, ReceiptNeed.None, cancellationToken);

    /// <summary>Waits for the certificate of a message of which its reader may make a receipt.</summary>
    internal Task SendAsync(Topic topic, Message message, ReceiptNeed receipt, CancellationToken cancellationToken) =>
        UseAsync(topic, message, (publisher, one, token) => publisher.CertifyAsync(one, receipt, token), cancellationToken).AsTask();

    /// <summary>Waits for the certificate, but not for a topic that its owner keeps closed.</summary>
    internal Task SendUnlessClosedAsync(Topic topic, Message message, CancellationToken cancellationToken) =>
        SendUnlessClosedAsync(topic, message, ReceiptNeed.None, cancellationToken);

    internal Task SendUnlessClosedAsync(Topic topic, Message message, ReceiptNeed receipt, CancellationToken cancellationToken) =>
        UseAsync(topic, message, (publisher, one, token) => CertifyUnlessClosedAsync(publisher, one, receipt, token), cancellationToken)
            .AsTask();

    /// <summary>Disposes all publishers.</summary>
    /// <exception cref="PublishException">
    /// Messages that <see cref="EnqueueAsync"/> took are neither certified nor in a journal. The pool is closed anyway.
    /// </exception>
    public async ValueTask DisposeAsync()
    {
        Entry[] open;
        lock (_gate)
        {
            _disposed.TrySetResult();
            while (_waiting.TryDequeue(out Entry? entry))
            {
                entry.Opened.SetException(new ObjectDisposedException(nameof(PublisherPool)));
            }

            open = [.. _admitted];
            Array.ForEach(open, Close);
        }

        await Task.WhenAll(open.Select(entry => entry.Closed.Task)).ConfigureAwait(false);
        Publisher[] lossy;
        lock (_gate)
        {
            lossy = [.. _lossy];
            _lossy.Clear();
        }

        foreach (Publisher publisher in lossy)
        {
            publisher.ThrowIfLost();
        }
    }

    private async ValueTask<PublishedMessage> CertifyUnlessClosedAsync(
        Publisher publisher, Message message, ReceiptNeed receipt, CancellationToken cancellationToken)
    {
        // The stream shows a closing. A message that is sent before that is known would stay in the journal.
        while (publisher is { Stream: null, Completion.IsCompleted: false })
        {
            await Task.Delay(OpeningInterval, _client.Time, cancellationToken).ConfigureAwait(false);
        }

        Task<PublishedMessage>? sending = null;
        while (!IsTopicClosed(publisher))
        {
            sending ??= publisher.CertifyAsync(message, receipt, cancellationToken).AsTask();
            await ((Task)sending).WaitAsync(ClosingInterval, _client.Time, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (sending.IsCompleted)
            {
                return await sending.ConfigureAwait(false);
            }
        }

        throw new PublishRefusedException(
            RefusalReason.TooFarAhead, publisher.Topic, "its owner has closed it for all streams that can begin now.");
    }

    /// <summary>X5: a stream begins above its topic's closing, which may be further ahead than witnesses accept.</summary>
    private bool IsTopicClosed(Publisher publisher) => publisher.Stream?.Incarnation.Counter
        > _client.Cluster.Committee.CounterAt(_client.Time.WallMs) + Incarnation.AheadMax;

    private async ValueTask<T> UseAsync<T>(
        Topic topic, Message message, Func<Publisher, Message, CancellationToken, ValueTask<T>> use, CancellationToken cancellationToken)
    {
        Entry entry = Rent(topic);
        try
        {
            Publisher publisher = await entry.Opened.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
            return await use(publisher, message, cancellationToken).ConfigureAwait(false);
        }
        catch (PublishException error) when (error is not PublisherFullException)
        {
            lock (_gate)
            {
                Close(entry);
            }

            throw;
        }
        finally
        {
            Return(entry);
        }
    }

    private Entry Rent(Topic topic)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_disposed.Task.IsCompleted, this);
            if (_newest.TryGetValue(topic, out Entry? entry) && entry.HasFailed)
            {
                Close(entry);
            }

            if (entry is null or { IsClosing: true })
            {
                entry = _newest[topic] = new Entry(topic, entry?.Closed.Task ?? Task.CompletedTask);
                _waiting.Enqueue(entry);
                Admit();
            }

            entry.Users++;
            return entry;
        }
    }

    private void Return(Entry entry)
    {
        lock (_gate)
        {
            entry.UsedAt = _client.Time.MonotonicMs;
            if (--entry.Users == 0 && entry.IsClosing)
            {
                entry.Unused.TrySetResult();
            }
        }
    }

    private void Admit()
    {
        while (_admitted.Count < _publishersMax && _waiting.TryDequeue(out Entry? entry))
        {
            _admitted.Add(entry);
            _ = Task.Run(() => RunAsync(entry));
        }

        if (_waiting.Count > 0 && !_isMakingRoom)
        {
            _isMakingRoom = true;
            _ = Task.Run(async () =>
            {
                while (MakeRoom())
                {
                    await Task.Delay(RoomInterval, _client.Time).ConfigureAwait(false);
                }
            });
        }
    }

    /// <summary>Closes a publisher for each topic that waits, and returns whether any still waits.</summary>
    private bool MakeRoom()
    {
        lock (_gate)
        {
            // A busy publisher may take long to close, so it does not keep an idle one from making room.
            int wanted = _waiting.Count - _admitted.Count(entry => entry.IsClosing && entry.IsIdle);
            _admitted.Where(entry => !entry.IsClosing && entry.IsIdle).OrderBy(entry => entry.UsedAt).Take(wanted)
                .ToList().ForEach(Close);
            wanted = _waiting.Count - _admitted.Count(entry => entry.IsClosing);
            _admitted.Where(entry => !entry.IsClosing && entry.OpenedAt <= _client.Time.MonotonicMs - TurnMs).Take(wanted)
                .ToList().ForEach(Close);
            return _isMakingRoom = _waiting.Count > 0;
        }
    }

    private static void Close(Entry entry)
    {
        entry.IsClosing = true;
        if (entry.Users == 0)
        {
            entry.Unused.TrySetResult();
        }
    }

    private async Task RunAsync(Entry entry)
    {
        try
        {
            // A publisher that is closing still holds its journal, and a second one would begin a new stream.
            await entry.Predecessor.ConfigureAwait(false);
            Publisher publisher = await _client.OpenPublisherAsync(entry.Topic, options).ConfigureAwait(false);
            try
            {
                entry.OpenedAt = _client.Time.MonotonicMs;
                entry.Opened.SetResult(publisher);
                await UntilUnusedAsync(entry, publisher).ConfigureAwait(false);
                if (!IsTopicClosed(publisher))
                {
                    await Task.WhenAny(publisher.Settled, _disposed.Task).ConfigureAwait(false);
                }
            }
            finally
            {
                await publisher.CloseAsync().ConfigureAwait(false);
                RememberLoss(publisher);
            }
        }
#pragma warning disable CA1031 // The callers get the exception.
        catch (Exception error)
#pragma warning restore CA1031
        {
            entry.Opened.TrySetException(error);
        }

        lock (_gate)
        {
            _admitted.Remove(entry);
            _ = _newest[entry.Topic] == entry && _newest.Remove(entry.Topic);
            Admit();
        }

        entry.Closed.SetResult();
    }

    /// <summary>The application may still look at the tickets, so only the pool's disposal reports a loss.</summary>
    private void RememberLoss(Publisher closed)
    {
        lock (_gate)
        {
            _lossy.RemoveAll(publisher => publisher.Loss is null);
            if (closed.Loss is not null && _lossy.Count < _publishersMax)
            {
                _lossy.Add(closed);
            }
        }
    }

    /// <summary>
    /// Closes a publisher that has failed or whose topic was removed, because no further message may ever come for it.
    /// </summary>
    private async Task UntilUnusedAsync(Entry entry, Publisher publisher)
    {
        ulong? Deletion() => _client.IsDeleted(entry.Topic) ? _client.LastPurgeOf(entry.Topic)?.Counter : null;

        Task unused = Task.WhenAny(entry.Unused.Task, _disposed.Task);
        ulong? known = Deletion();
        while (_client.NextDirectory() is var changed && (Deletion() ?? known) == known
            && !unused.IsCompleted && !entry.HasFailed)
        {
            await Task.WhenAny(unused, changed, publisher.Completion).ConfigureAwait(false);
        }

        lock (_gate)
        {
            Close(entry);
        }

        await unused.ConfigureAwait(false);
    }

    private sealed class Entry(Topic topic, Task predecessor)
    {
        public Topic Topic => topic;

        public Task Predecessor => predecessor;

        public TaskCompletionSource<Publisher> Opened { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>Completes when the publisher is closing and its last caller has left.</summary>
        public TaskCompletionSource Unused { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Closed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public int Users { get; set; }

        public long OpenedAt { get; set; } = long.MaxValue;

        public long UsedAt { get; set; }

        public bool IsClosing { get; set; }

        public bool HasFailed =>
            Opened.Task is { IsFaulted: true } or { IsCompletedSuccessfully: true, Result.Completion.IsCompleted: true };

        public bool IsIdle => Users == 0 && Opened.Task.IsCompletedSuccessfully && Opened.Task.Result.Settled.IsCompleted;
    }
}
