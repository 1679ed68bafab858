using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Keeps one publisher for each topic, and closes the least recently used. Thread-safe.</summary>
/// <remarks>Each publisher takes one of the 128 calls that a key has at a witness, so there are at most 64.</remarks>
internal sealed class PublisherPool(BftClient client, PublisherOptions options, int publishersMax = 64) : IAsyncDisposable
{
    private readonly Lock _gate = new();
    private readonly Dictionary<Topic, Entry> _entries = []; // bound: publishersMax
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _uses;
    private bool _isDisposed;

    public Task<PublishedMessage> PublishAsync(Topic topic, Message message, CancellationToken cancellationToken) =>
        UseAsync(topic, publisher => publisher.PublishAsync(message, cancellationToken).AsTask(), cancellationToken);

    /// <summary>Waits for the certificate too, but keeps nothing for a receipt.</summary>
    public Task SendAsync(Topic topic, Message message, CancellationToken cancellationToken) => UseAsync(
        topic,
        async publisher => await (await publisher.SendAsync(message, cancellationToken).ConfigureAwait(false)).Certified
            .WaitAsync(cancellationToken).ConfigureAwait(false),
        cancellationToken);

    public async ValueTask DisposeAsync()
    {
        Task[] closing;
        lock (_gate)
        {
            _isDisposed = true;
            closing = [.. _entries.Values.ToArray().Select(Close)];
            Signal();
        }

        await Task.WhenAll(closing).ConfigureAwait(false);
    }

    private async Task<T> UseAsync<T>(Topic topic, Func<Publisher, Task<T>> use, CancellationToken cancellationToken)
    {
        Entry entry = await RentAsync(topic, cancellationToken).ConfigureAwait(false);
        bool isBroken = false;
        try
        {
            isBroken = true;
            Publisher publisher = await entry.Opened.ConfigureAwait(false);
            isBroken = false;
            return await use(publisher).ConfigureAwait(false);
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
                ObjectDisposedException.ThrowIf(_isDisposed, typeof(MessageBus));
                if (!_entries.TryGetValue(topic, out Entry? entry) && _entries.Count < publishersMax)
                {
                    _entries.Add(topic, entry = new Entry(topic, client.OpenPublisherAsync(topic, options, CancellationToken.None)));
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

                changed = _changed.Task;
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

            if (--entry.Users == 0 && _entries.Count >= publishersMax)
            {
                Signal();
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
                Signal();
            }
        }
    });

    private void Signal()
    {
        _changed.SetResult();
        _changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed class Entry(Topic topic, Task<Publisher> opened)
    {
        public Topic Topic => topic;

        public Task<Publisher> Opened => opened;

        public int Users { get; set; }

        public long LastUse { get; set; }

        public Task? Closing { get; set; }
    }
}
