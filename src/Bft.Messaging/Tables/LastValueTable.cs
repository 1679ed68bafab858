using System.Runtime.CompilerServices;
using System.Text;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>The last message for each publisher and key of a topic. It follows the topic until it is disposed. Thread-safe.</summary>
/// <remarks>Readers agree on each publisher's last value, in whatever order its streams reach them.</remarks>
public sealed class LastValueTable : IAsyncDisposable
{
    private const int EntryOverhead = 256;

    private readonly Lock _gate = new();
    private readonly Pulse _changed = new();
    private readonly Dictionary<PublicKey, Writer> _writers = []; // bound: the clients
    private readonly SortedDictionary<long, Entry> _byVersion = []; // bound: the entries of all writers
    private readonly long _bytesPerPublisherMax;
#pragma warning disable CA2213 // It has no timer, and disposing twice cancels it again.
    private readonly CancellationTokenSource _ending = new();
#pragma warning restore CA2213
    private Task _following = Task.CompletedTask;
    private long _version;
    private bool _hasGap;
    private bool _isFull;

    private LastValueTable(long bytesPerPublisherMax) => _bytesPerPublisherMax = bytesPerPublisherMax;

    /// <summary>Whether no key can be missing.</summary>
    /// <remarks>
    /// After retention has deleted messages, it is false until each publisher has published all its keys again. It is also
    /// false once a publisher's entries exceed 64 MiB.
    /// </remarks>
    public bool IsComplete
    {
        get
        {
            lock (_gate)
            {
                return !_isFull && (!_hasGap || (_writers.Count > 0 && _writers.Values.All(writer => writer.HasWholeRound)));
            }
        }
    }

    /// <summary>The last message of each publisher for each key that is not deleted.</summary>
    public IReadOnlyList<ReceivedMessage> Entries
    {
        get
        {
            lock (_gate)
            {
                return [.. _byVersion.Values.Select(entry => entry.Message).Where(message => !message.Envelope.IsDelete)];
            }
        }
    }

    internal bool IsFollowing => !_following.IsCompleted;

    /// <summary>Returns the value of a key, or null. Of several publishers, the one that claims the latest time wins.</summary>
    public ReceivedMessage? Get(string key)
    {
        string name = Convert.ToBase64String(Encoding.UTF8.GetBytes(key));
        lock (_gate)
        {
            return _writers.Values.Select(writer => writer.Entries.GetValueOrDefault(name)?.Message)
                .Where(message => message is { Envelope.IsDelete: false })
                .MaxBy(message => (message!.Envelope.Time, message.Sender));
        }
    }

    /// <summary>Returns one publisher's value of a key, or null.</summary>
    public ReceivedMessage? Get(PublicKey publisher, ReadOnlySpan<byte> key)
    {
        lock (_gate)
        {
            return _writers.GetValueOrDefault(publisher)?.Entries.GetValueOrDefault(Convert.ToBase64String(key))?.Message is { Envelope.IsDelete: false } value
                ? value
                : null;
        }
    }

    /// <summary>Yields the present entries, and then each change, including deletions. A slow loop skips to a key's newest value.</summary>
    /// <exception cref="SubscriptionException">The topic can no longer be read.</exception>
    public async IAsyncEnumerable<ReceivedMessage> WatchAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        for (long? seen = null; ;)
        {
            ReceivedMessage[] news;
            Task changed;
            lock (_gate)
            {
                news = seen is { } last ? NewerThan(last) : [.. Entries];
                (seen, changed) = (_version, _changed.Next);
            }

            foreach (ReceivedMessage message in news)
            {
                yield return message;
            }

            if (await Task.WhenAny(changed, _following).WaitAsync(cancellationToken).ConfigureAwait(false) != changed)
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

    internal static async Task<LastValueTable> OpenAsync(
        MessageBus bus, Topic topic, long bytesPerPublisherMax, CancellationToken cancellationToken, IReadOnlyList<string>? subjects = null)
    {
        LastValueTable table = new(bytesPerPublisherMax);
        HeadWatch head = new(await bus.Client.GetHeadAsync(topic, cancellationToken).ConfigureAwait(false));
        table._following = Task.Run(() => table.FollowAsync(bus, topic, subjects is null ? null : new(subjects), head), CancellationToken.None);
        try
        {
            await (await Task.WhenAny(head.Reached, table._following).WaitAsync(cancellationToken).ConfigureAwait(false)).ConfigureAwait(false);
            return table;
        }
        catch
        {
            await table.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    private ReceivedMessage[] NewerThan(long version) => _version - version < _byVersion.Count
        ? [.. Enumerable.Range(1, (int)(_version - version)).Select(step => _byVersion.GetValueOrDefault(version + step)?.Message).OfType<ReceivedMessage>()]
        : [.. _byVersion.Where(entry => entry.Key > version).Select(entry => entry.Value.Message)];

    /// <summary>The filter is applied here, because the marks of rounds have no subject and the head needs every batch.</summary>
    private async Task FollowAsync(MessageBus bus, Topic topic, SubjectFilter? filter, HeadWatch head)
    {
        Subscription subscription = await bus.Client.SubscribeAsync(topic, new SubscriptionOptions { OnSkipped = OnSkipped }, _ending.Token).ConfigureAwait(false);
        await using (((IAsyncDisposable)subscription).ConfigureAwait(false))
        {
            await foreach (Delivery delivery in subscription.WithCancellation(_ending.Token).ConfigureAwait(false))
            {
                if (MessageDecoder.DecodeWhole(bus, delivery) is { Error: null } message
                    && (message.Envelope.Round is not null || (!message.Key.IsEmpty && filter?.Matches(message.Subject) != false)))
                {
                    Fold(message, delivery.Incarnation);
                }

                if (delivery.Position == delivery.Batch.LastPosition)
                {
                    head.OnPassed(delivery.Stream, delivery.Sequence.Following);
                }
            }
        }

        void OnSkipped(SlotsSkipped gap)
        {
            lock (_gate)
            {
                _hasGap = true;
                foreach (Writer writer in _writers.Values)
                {
                    (writer.IsInRound, writer.HasWholeRound) = (false, false);
                }
            }

            head.OnPassed(gap.Stream, gap.Floor);
        }
    }

    private void Fold(ReceivedMessage message, Incarnation incarnation)
    {
        lock (_gate)
        {
            Writer writer = _writers.TryGetValue(message.Sender, out Writer? known) ? known : _writers[message.Sender] = new Writer();
            if (message.Envelope.Round is { } mark)
            {
                writer.HasWholeRound |= writer.IsInRound && mark is TableWriter.RoundEnd;
                writer.IsInRound = mark is TableWriter.RoundBegin;
                return;
            }

            string key = Convert.ToBase64String(message.Key.Span);
            Entry entry = new(message, incarnation, _version + 1);
            Entry? old = writer.Entries.GetValueOrDefault(key);
            if (old is not null && old.Order.CompareTo(entry.Order) >= 0)
            {
                return;
            }

            // A value without room still removes the one that it replaces, which would be stale.
            if (old is not null)
            {
                writer.Entries.Remove(key);
                _byVersion.Remove(old.Version);
                writer.Bytes -= old.Bytes;
            }

            if (writer.Bytes + entry.Bytes > _bytesPerPublisherMax)
            {
                _isFull = true;
                return;
            }

            writer.Entries.Add(key, entry);
            _byVersion.Add(++_version, entry);
            writer.Bytes += entry.Bytes;
            _changed.Fire();
        }
    }

    private sealed record Entry(ReceivedMessage Message, Incarnation Incarnation, long Version)
    {
        public (Incarnation, Sequence, int) Order => (Incarnation, Message.Position.Sequence, Message.Position.Index);

        public long Bytes { get; } = EntryOverhead + Message.Payload.Length + (4L * Message.Key.Length)
            + Message.Headers.Sum(header => 64L + (2 * header.Name.Length) + header.Value.Length);
    }

    private sealed class Writer
    {
        public Dictionary<string, Entry> Entries { get; } = new(StringComparer.Ordinal); // bound: bytes per publisher

        public long Bytes { get; set; }

        public bool IsInRound { get; set; }

        public bool HasWholeRound { get; set; }
    }
}
