using System.Collections.Concurrent;
using System.Threading.Channels;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;

namespace Bft.Messaging;

/// <summary>An answer, with its receipt if it is a confirmation.</summary>
internal sealed record Reply(ReceivedMessage Message, Receipt? Receipt);

/// <summary>Reads this client's reply topic with one subscription, and passes each answer to its request. Thread-safe.</summary>
internal sealed class ReplyListener(MessageBus bus) : IAsyncDisposable
{
    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<string, Expectation> _expected = new(StringComparer.Ordinal); // bound: this process's open requests
#pragma warning disable CA2213 // It has no timer, and a late caller may still read its token.
    private readonly CancellationTokenSource _ending = new();
#pragma warning restore CA2213
    private Task _opened = Task.CompletedTask;
    private Task _reading = Task.CompletedTask;
    private bool _isReading;

    /// <summary>Returns once no answer can be missed any more. Call it before the request is sent.</summary>
    public async Task<Expectation> ExpectAsync(
        Topic replies, string id, MessageType type, IEnumerable<PublicKey> responders, CancellationToken cancellationToken)
    {
        Expectation expectation = new(this, id, type, [.. responders]);
        Task opened;
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_ending.IsCancellationRequested, typeof(MessageBus));
            if (!_expected.TryAdd(id, expectation))
            {
                throw new ArgumentException("Another message with this id is still waiting for its answer.", nameof(id));
            }

            if (!_isReading)
            {
                Task<Subscription> opening = bus.Client.SubscribeAsync(replies, new SubscriptionOptions { From = StartFrom.Latest }, _ending.Token);
                (_isReading, _opened, _reading) = (true, opening, Task.Run(() => ReadAsync(opening), CancellationToken.None));
            }

            opened = _opened;
        }

        try
        {
            await opened.WaitAsync(cancellationToken).ConfigureAwait(false);
            return expectation;
        }
        catch
        {
            expectation.Dispose();
            throw;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        Task reading;
        lock (_gate)
        {
            reading = _reading;
        }

        await reading.ConfigureAwait(false);
    }

    private async Task ReadAsync(Task<Subscription> opening)
    {
        Exception end = new ObjectDisposedException(nameof(MessageBus));
        try
        {
            Subscription subscription = await opening.ConfigureAwait(false);
            await using (((IAsyncDisposable)subscription).ConfigureAwait(false))
            {
                await foreach (Delivery delivery in subscription.WithCancellation(_ending.Token).ConfigureAwait(false))
                {
                    await RouteAsync(delivery).ConfigureAwait(false);
                }
            }
        }
        catch (Exception error)
        {
            end = error is OperationCanceledException ? end : error;
        }

        // The next request subscribes again.
        lock (_gate)
        {
            _isReading = false;
            foreach (Expectation expectation in _expected.Values)
            {
                expectation.Fail(end);
            }
        }
    }

    /// <summary>Anybody may write to a reply topic, so everything but an expected responder's first answer is dropped.</summary>
    private async ValueTask RouteAsync(Delivery delivery)
    {
        _ = Envelope.Read(delivery.Message, out Envelope envelope);
        Expectation? expectation = envelope.InReplyTo is { } id ? _expected.GetValueOrDefault(id) : null;
        if (expectation?.WaitsFor(delivery.Publisher) == false)
        {
            await bus.Client.LearnSenderAsync(delivery.Publisher, _ending.Token).ConfigureAwait(false);
        }

        if (expectation?.Accepts(envelope.Type, delivery.Publisher, bus.Client.Cluster) == true)
        {
            bool hasReceipt = envelope.Type == MessageType.Control && delivery.Batch.NeighboursOf(delivery.Position) is [];
            expectation.Add(new Reply(
                MessageDecoder.DecodeWhole(bus, delivery), hasReceipt ? delivery.Batch.ToReceipt(delivery.Position) : null));
            return;
        }

        string sender = bus.Client.Cluster.NameOf(delivery.Publisher) ?? delivery.Publisher.ToString();
        bus.Report(BusNoticeKind.Unexpected, delivery.Topic, delivery.MessagePosition, PlainText.Escape(
            $"The answer {delivery.MessagePosition} from {sender} was skipped because no request of this process waits for it. "
            + "It may have come too late, or be meant for another process with this key."));
    }

    /// <summary>The answers to one request. It ends when all responders have answered.</summary>
    internal sealed class Expectation(ReplyListener listener, string id, MessageType type, HashSet<PublicKey> missing) : IDisposable
    {
        private readonly Channel<Reply> _replies = Channel.CreateUnbounded<Reply>(); // bound: one for each responder

        public ChannelReader<Reply> Replies => _replies.Reader;

        public bool WaitsFor(PublicKey sender) => missing.Contains(sender);

        /// <summary>A responder may have been rotated since the request. It has one answer under either key.</summary>
        public bool Accepts(MessageType answer, PublicKey sender, ClusterFile cluster) => answer == type
            && (missing.Remove(sender)
                || (cluster.ClientOf(sender) is { } client
                    && missing.RemoveWhere(key => cluster.NameOf(key) == client.Name) > 0));

        public void Add(Reply reply)
        {
            _replies.Writer.TryWrite(reply);
            if (missing.Count == 0)
            {
                _replies.Writer.TryComplete();
            }
        }

        public void Fail(Exception error) => _replies.Writer.TryComplete(error);

        public void Dispose() => listener._expected.TryRemove(new KeyValuePair<string, Expectation>(id, this));
    }
}
