using System.Runtime.ExceptionServices;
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
    private readonly Sending _sending;
    private bool _isLossReported;

    internal Publisher(Topic topic, PublisherOptions options, BatchFiller filler, PublisherLoop loop, PublisherFolder? folder, Action<Publisher> onDisposed, Func<CancellationToken, Task> runLinks)
    {
        Topic = topic;
        _options = options;
        _sending = new Sending(options.KeepReceipts ? OwnReceipt : options.KeepBatchReceipts ? ReceiptNeed.KeptBatch : ReceiptNeed.None);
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

    /// <inheritdoc cref="StallCheck.Cause"/>
    internal string? WhyWaiting => _loop.StallCheck?.Cause;

    /// <summary>Ends when all messages so far are certified or have failed. Nobody counts as told of a failure by it.</summary>
    internal Task Settled => _filler.Last?.Certified ?? Task.CompletedTask;

    /// <summary>After the end: why messages that <see cref="SendAsync"/> took are lost, unless the application knows.</summary>
    /// <remarks>Batches are signed and certified in order, so the last of those messages speaks for all.</remarks>
    internal Exception? Loss =>
        _options.AllowLossOnDispose || Volatile.Read(ref _isLossReported) || _filler.LastUnawaited is not { } last
            ? null
            : last.Certified.Exception?.InnerException switch
            {
                PublisherClosedException closed => closed.IsKept ? null : PublisherClosedException.Dropped(Topic),
                var failure => last.IsWatched ? null : failure,
            };

    private ReceiptNeed OwnReceipt => _options.OwnBatchPerReceipt ? ReceiptNeed.OwnBatch : ReceiptNeed.OwnChunk;

    /// <inheritdoc cref="IPublisher.SendAsync"/>
    public ValueTask<PublishTicket> SendAsync(in Message message, CancellationToken cancellationToken = default) =>
        AcceptAsync(message, _sending, cancellationToken);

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
    public ValueTask<PublishedMessage> PublishAsync(Message message, CancellationToken cancellationToken = default) =>
        CertifyAsync(message, OwnReceipt, cancellationToken);

    /// <inheritdoc/>
    public Task FlushAsync(CancellationToken cancellationToken = default)
    {
        Watch();
        return Settled.WaitAsync(cancellationToken);
    }

    /// <summary>
    /// Waits up to <see cref="PublisherOptions.DisposeTimeout"/> for the messages that were sent, then ends.
    /// </summary>
    /// <remarks>
    /// Messages that are not certified by then go into the journal if they can, and the next publisher sends them. Their
    /// tickets fail with <see cref="PublisherClosedException"/>. A publisher without a journal takes up to 1 s more to
    /// release its stream, or up to 10 s if its last batch was slow.
    /// </remarks>
    /// <exception cref="PublishException">
    /// Messages that <see cref="SendAsync"/> took are neither certified nor in the journal. The publisher is closed anyway.
    /// </exception>
    public async ValueTask DisposeAsync()
    {
        await CloseAsync().ConfigureAwait(false);
        ThrowIfLost();
    }

    ValueTask<PublishTicket> IPublisher.SendAsync(Message message, CancellationToken cancellationToken) => SendAsync(in message, cancellationToken);

    /// <summary>Disposes the publisher, and leaves <see cref="ThrowIfLost"/> to the caller.</summary>
    internal Task CloseAsync() => _end.Value;

    /// <summary>Throws the <see cref="Loss"/> once, because the publisher, its pool and its client are all disposed.</summary>
    internal void ThrowIfLost()
    {
        if (Loss is { } loss && !Interlocked.Exchange(ref _isLossReported, true))
        {
            ExceptionDispatchInfo.Throw(loss);
        }
    }

    /// <summary>Publishes a message and waits for its certificate.</summary>
    internal async ValueTask<PublishedMessage> CertifyAsync(Message message, ReceiptNeed receipt, CancellationToken cancellationToken)
    {
        PublishTicket ticket = await AcceptAsync(message, new Sending(receipt, IsAwaited: true), cancellationToken).ConfigureAwait(false);
        try
        {
            return new PublishedMessage(await ticket.Outcome.WaitAsync(cancellationToken).ConfigureAwait(false), ticket.Position);
        }
        catch (PublishException)
        {
            Watch();
            throw;
        }
    }

    /// <summary>The application learns from this call if the publisher fails, so the disposal need not say it again.</summary>
    private void Watch() => _filler.LastUnawaited?.IsWatched = true;

    private async Task EndAsync()
    {
        await Settled.WaitAsync(_options.DisposeTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!Settled.IsCompleted && _folder is not null && !_options.AllowLossOnDispose)
        {
            await _loop.SignQueuedAsync().ConfigureAwait(false);
        }

        await _loop.LeaveAsync().WaitAsync(_loop.ReleaseTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _ending.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
        _folder?.Dispose();
        _ending.Dispose();
        _onDisposed(this);
    }

    private ValueTask<PublishTicket> AcceptAsync(in Message message, Sending sending, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return ValueTask.FromCanceled<PublishTicket>(cancellationToken);
        }

        AddOutcome outcome = TryAdd(message, sending, out PublishTicket ticket);
        if (outcome == AddOutcome.NoRoom)
        {
            return _options.WhenFull == WhenFull.Fail ? throw new PublisherFullException(Topic) : WaitAndSendAsync(message, sending, cancellationToken);
        }

        if (outcome == AddOutcome.AddedFirst)
        {
            _loop.Wake();
        }

        return ValueTask.FromResult(ticket);
    }

    private AddOutcome TryAdd(in Message message, Sending sending, out PublishTicket ticket)
    {
        AddOutcome outcome = _options.PropagateTraceContext
            ? _filler.TryAdd(Telemetry.WithTraceContext(message), sending, out ticket, out PendingBatch? batch)
            : _filler.TryAdd(message, sending, out ticket, out batch);
        if (outcome == AddOutcome.AddedFirst && ticket.Position == 0)
        {
            ClientTelemetry.OnBatchBegun(Topic, batch!);
        }

        return outcome;
    }

    private async ValueTask<PublishTicket> WaitAndSendAsync(Message message, Sending sending, CancellationToken cancellationToken)
    {
        while (true)
        {
            await _filler.RoomFreed.WaitAsync(cancellationToken).ConfigureAwait(false);
            AddOutcome outcome = TryAdd(message, sending, out PublishTicket ticket);
            if (outcome != AddOutcome.NoRoom)
            {
                _loop.Wake();
                return ticket;
            }
        }
    }
}
