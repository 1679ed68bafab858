using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Publishes messages unchanged, with one publisher for each topic. It replaces one that fails. Thread-safe.</summary>
/// <remarks>
/// Each publisher takes one of the 128 calls that a key has at a witness. Beyond <paramref name="publishersMax"/>, the least
/// recently used is disposed, and its tickets fail if they outlast <see cref="PublisherOptions.DisposeTimeout"/>.
/// </remarks>
public sealed class PublisherPool(BftClient client, PublisherOptions options, int publishersMax = 64) : IAsyncDisposable
{
    private readonly BftClient _client = client ?? throw new ArgumentNullException(nameof(client));
    private readonly int _publishersMax = publishersMax > 0 ? publishersMax : throw new ArgumentOutOfRangeException(nameof(publishersMax));
    private readonly Lock _gate = new();
    private readonly Dictionary<Topic, Entry> _entries = []; // bound: publishersMax
    private readonly Signal _changed = new();
    private long _uses;
    private bool _isDisposed;

    /// <summary>Opens a topic's publisher ahead of its first message, which also resumes what its journal holds.</summary>
    public Task OpenAsync(Topic topic, CancellationToken cancellationToken = default) =>
        UseAsync(topic, default, static (_, _, _) => ValueTask.FromResult(true), cancellationToken).AsTask();

    /// <inheritdoc cref="IPublisher.PublishAsync"/>
    public Task<PublishedMessage> PublishAsync(Topic topic, Message message, CancellationToken cancellationToken = default) =>
        UseAsync(topic, message, static (publisher, one, token) => publisher.PublishAsync(one, token), cancellationToken).AsTask();

    /// <summary>Returns a ticket once the publisher has taken the message. Await each call before the next to keep the order.</summary>
    public ValueTask<PublishTicket> EnqueueAsync(Topic topic, Message message, CancellationToken cancellationToken = default) =>
        UseAsync(topic, message, static (publisher, one, token) => publisher.SendAsync(one, token), cancellationToken);

    /// <summary>Waits for the certificate too, but keeps nothing for a receipt.</summary>
    internal Task SendAsync(Topic topic, Message message, CancellationToken cancellationToken) => UseAsync(
        topic,
        message,
        static async (publisher, one, token) => await (await publisher.SendAsync(one, token).ConfigureAwait(false)).Certified
            .WaitAsync(token).ConfigureAwait(false),
        cancellationToken).AsTask();

    public async ValueTask DisposeAsync()
    {
        Task[] closing;
        lock (_gate)
        {
            _isDisposed = true;
            closing = [.. _entries.Values.ToArray().Select(Close)];
            _changed.Set();
        }

        await Task.WhenAll(closing).ConfigureAwait(false);
    }

    private async ValueTask<T> UseAsync<T>(
        Topic topic, Message message, Func<Publisher, Message, CancellationToken, ValueTask<T>> use, CancellationToken cancellationToken)
    {
        Entry entry = await RentAsync(topic, cancellationToken).ConfigureAwait(false);
        bool isBroken = true;
        try
        {
            Publisher publisher = await entry.Opened.ConfigureAwait(false);
            isBroken = false;
            return await use(publisher, message, cancellationToken).ConfigureAwait(false);
        }
        catch (PublishException error) when (error is not PublisherFullException)
        {
            isBroken = true;
            throw;
        }
        finally
        {
            Return(entry, isBroken);
        }
    }

    private async ValueTask<Entry> RentAsync(Topic topic, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task changed;
            lock (_gate)
            {
                ObjectDisposedException.ThrowIf(_isDisposed, this);
                if (_entries.TryGetValue(topic, out Entry? entry) && entry.Opened is { IsCompletedSuccessfully: true, Result.Completion.IsCompleted: true })
                {
                    _ = Close(entry); // It failed while no call was waiting for it.
                }
                else if (entry is null && _entries.Count < _publishersMax)
                {
                    _entries.Add(topic, entry = new Entry(topic, _client.OpenPublisherAsync(topic, options, CancellationToken.None)));
                }

                // A publisher that is closing still holds its journal, and a second one would begin a new stream.
                if (entry is { Closing: null })
                {
                    (entry.Users, entry.LastUse) = (entry.Users + 1, ++_uses);
                    return entry;
                }

                if (entry is null && _entries.Values.All(open => open.Closing is null)
                    && _entries.Values.Where(open => open.Users == 0).MinBy(open => open.LastUse) is { } idle)
                {
                    _ = Close(idle);
                }

                changed = _changed.Next;
            }

            await changed.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    private void Return(Entry entry, bool isBroken)
    {
        lock (_gate)
        {
            if (isBroken)
            {
                _ = Close(entry);
            }

            if (--entry.Users == 0 && _entries.Count >= _publishersMax)
            {
                _changed.Set();
            }
        }
    }

    private Task Close(Entry entry) => entry.Closing ??= Task.Run(async () =>
    {
        await ((Task)entry.Opened).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            if (entry.Opened.IsCompletedSuccessfully)
            {
                await (await entry.Opened.ConfigureAwait(false)).DisposeAsync().ConfigureAwait(false);
            }
        }
        finally
        {
            lock (_gate)
            {
                _entries.Remove(entry.Topic);
                _changed.Set();
            }
        }
    });

    private sealed class Entry(Topic topic, Task<Publisher> opened)
    {
        public Topic Topic => topic;

        public Task<Publisher> Opened => opened;

        public int Users { get; set; }

        public long LastUse { get; set; }

        public Task? Closing { get; set; }
    }
}
