using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>
/// Publishes messages in one topic. It is thread-safe. <see cref="BftClient.OpenPublisherAsync"/> creates it.
/// </summary>
public sealed class Publisher : IPublisher
{
    private readonly PublisherOptions _options;
    private readonly BatchFiller _filler;
    private readonly PublisherLoop _loop;
    private readonly PublisherFolder? _folder;
    private readonly Action<Publisher> _onDisposed;
    private readonly CancellationTokenSource _ending = new();
    private readonly Task _running;
    private readonly Lazy<Task> _end;

    internal Publisher(Topic topic, PublisherOptions options, BatchFiller filler, PublisherLoop loop, PublisherFolder? folder, Action<Publisher> onDisposed, Func<CancellationToken, Task> runLinks)
    {
        Topic = topic;
        _options = options;
        _filler = filler;
        _loop = loop;
        _folder = folder;
        _onDisposed = onDisposed;
        _end = new Lazy<Task>(EndAsync);
        _running = Task.WhenAll([Task.Run(() => loop.RunAsync(_ending.Token)), Task.Run(() => runLinks(_ending.Token))]);
    }

    /// <inheritdoc/>
    public Topic Topic { get; }

    /// <inheritdoc/>
    public StreamHeader? Stream => _loop.Header;

    /// <summary>Completes when the publisher is disposed, and fails with the cause if it stops before that.</summary>
    /// <remarks>Without it, an application that has no message in flight learns of a failure only at its next send.</remarks>
    public Task Completion => _loop.Completion;

    /// <summary>Gives true once all that an earlier publisher has left in the journal is certified.</summary>
    /// <remarks>It gives false if the publisher ends or begins a new stream before that. Their fate is then unknown.</remarks>
    public Task<bool> Resumed => _loop.Resumed;

    /// <inheritdoc cref="IPublisher.SendAsync"/>
    public ValueTask<PublishTicket> SendAsync(in Message message, CancellationToken cancellationToken = default) => AcceptAsync(message, _options.KeepReceipts, cancellationToken);

    /// <inheritdoc/>
    public async ValueTask<PublishTicket> SendManyAsync(ReadOnlyMemory<Message> messages, CancellationToken cancellationToken = default)
    {
        if (messages.IsEmpty)
        {
            throw new ArgumentException("There is no message.", nameof(messages));
        }

        PublishTicket ticket = default;
        for (int i = 0; i < messages.Length; i++)
        {
            ticket = await SendAsync(messages.Span[i], cancellationToken).ConfigureAwait(false);
        }

        return ticket;
    }

    /// <inheritdoc/>
    public async ValueTask<PublishedMessage> PublishAsync(Message message, CancellationToken cancellationToken = default)
    {
        PublishTicket ticket = await AcceptAsync(message, keepBody: true, cancellationToken).ConfigureAwait(false);
        return new PublishedMessage(await ticket.Certified.WaitAsync(cancellationToken).ConfigureAwait(false), ticket.Position);
    }

    /// <inheritdoc/>
    public Task FlushAsync(CancellationToken cancellationToken = default) => _filler.Last is { } last ? last.Certified.WaitAsync(cancellationToken) : Task.CompletedTask;

    /// <summary>
    /// Waits up to <see cref="PublisherOptions.DisposeTimeout"/> for the messages that were sent, then ends.
    /// </summary>
    /// <remarks>
    /// The tickets of messages that are not certified by then fail with <see cref="PublisherClosedException"/>.
    /// A publisher without a journal then takes up to 1 s to release its stream, or up to 10 s if its last batch was slow.
    /// </remarks>
    public ValueTask DisposeAsync() => new(_end.Value);

    ValueTask<PublishTicket> IPublisher.SendAsync(Message message, CancellationToken cancellationToken) => SendAsync(in message, cancellationToken);

    private async Task EndAsync()
    {
        if (_filler.Last is { } last)
        {
            Task certified = last.Certified.WaitAsync(_options.DisposeTimeout);
            await certified.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await _loop.LeaveAsync().WaitAsync(_loop.ReleaseTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _ending.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
        _folder?.Dispose();
        _ending.Dispose();
        _onDisposed(this);
    }

    private ValueTask<PublishTicket> AcceptAsync(in Message message, bool keepBody, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return ValueTask.FromCanceled<PublishTicket>(cancellationToken);
        }

        AddOutcome outcome = TryAdd(message, keepBody, out PublishTicket ticket);
        if (outcome == AddOutcome.NoRoom)
        {
            return _options.WhenFull == WhenFull.Fail ? throw new PublisherFullException(Topic) : WaitAndSendAsync(message, keepBody, cancellationToken);
        }

        if (outcome == AddOutcome.AddedFirst)
        {
            _loop.Wake();
        }

        return ValueTask.FromResult(ticket);
    }

    private AddOutcome TryAdd(in Message message, bool keepBody, out PublishTicket ticket)
    {
        AddOutcome outcome = _options.PropagateTraceContext
            ? _filler.TryAdd(Telemetry.WithTraceContext(message), keepBody, out ticket, out PendingBatch? batch)
            : _filler.TryAdd(message, keepBody, out ticket, out batch);
        if (outcome == AddOutcome.AddedFirst && ticket.Position == 0)
        {
            ClientTelemetry.OnBatchBegun(Topic, batch!);
        }

        return outcome;
    }

    private async ValueTask<PublishTicket> WaitAndSendAsync(Message message, bool keepBody, CancellationToken cancellationToken)
    {
        while (true)
        {
            await _filler.RoomFreed.WaitAsync(cancellationToken).ConfigureAwait(false);
            AddOutcome outcome = TryAdd(message, keepBody, out PublishTicket ticket);
            if (outcome != AddOutcome.NoRoom)
            {
                _loop.Wake();
                return ticket;
            }
        }
    }
}
