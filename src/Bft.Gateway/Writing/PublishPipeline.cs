using System.Threading.Channels;
using Bft.Client;

namespace Bft.Gateway;

/// <summary>Publishes one connection's messages in order with many in flight, and reports them in order once certified.</summary>
/// <typeparam name="TAck">What the protocol needs to acknowledge a message.</typeparam>
internal sealed class PublishPipeline<TAck>
{
    private readonly Channel<Item> _accepted = Channel.CreateUnbounded<Item>(new() { SingleReader = true }); // bound: HasRoom
    private readonly Channel<Item> _sent = Channel.CreateUnbounded<Item>(new() { SingleReader = true }); // bound: HasRoom
    private readonly TopicWriter _writer;
    private readonly Monitoring _monitoring;
    private readonly Signal _room;
    private long _bytes;

    /// <param name="writer">Publishes, and counts the bytes of all connections.</param>
    /// <param name="monitoring">Hears of messages that are given up.</param>
    /// <param name="predecessor">Completes when what must come before the first message has been handed to its publisher.</param>
    /// <param name="onDone">Acknowledges a message.</param>
    /// <param name="onFailed">Ends the connection. Nothing is acknowledged after it.</param>
    /// <param name="room">Is set whenever a message has left the pipeline.</param>
    /// <param name="cancellationToken">Gives up what is not certified.</param>
    public PublishPipeline(
        TopicWriter writer, Monitoring monitoring, Task predecessor, Action<TAck> onDone, Action<Exception> onFailed, Signal room,
        CancellationToken cancellationToken)
    {
        _writer = writer;
        _monitoring = monitoring;
        _room = room;
        Completion = Task.WhenAll(SubmitAsync(predecessor, cancellationToken), ReportAsync(onDone, onFailed, cancellationToken));
    }

    /// <summary>Completes after <see cref="Complete"/>, when every message is certified or given up.</summary>
    public Task Completion { get; }

    /// <summary>The names of the topics in which messages were certified. Read it after <see cref="Completion"/>.</summary>
    public HashSet<string> Topics { get; } = new(StringComparer.Ordinal); // bound: the limit on topics

    public bool IsIdle => Volatile.Read(ref _bytes) == 0;

    public bool HasRoom => Volatile.Read(ref _bytes) < _writer.ConnectionShare;

    public void Add(Item item)
    {
        Count(item.Bytes);
        _accepted.Writer.TryWrite(item);
    }

    public void Complete() => _accepted.Writer.TryComplete();

    private static bool IsFailure(Exception error) =>
        error is BftException or OperationCanceledException or ObjectDisposedException or IOException or TooManyTopicsException;

    private void Count(long bytes)
    {
        Interlocked.Add(ref _bytes, bytes);
        _writer.CountBytes(bytes);
    }

    private async Task SubmitAsync(Task predecessor, CancellationToken cancellationToken)
    {
        Task<CertifiedBatch>? failed = null;
        await foreach (Item item in _accepted.Reader.ReadAllAsync(CancellationToken.None))
        {
            try
            {
                if (failed is null && item.Publication is { } publication)
                {
                    await predecessor.WaitAsync(cancellationToken);
                    await item.Prepared.WaitAsync(cancellationToken);
                    PublishTicket ticket = await _writer.SendAsync(publication, cancellationToken);
                    (item.Certified, item.Index) = (ticket.Certified, ticket.Position);
                    item.Publication = publication with { Message = default };
                }
            }
            catch (Exception error) when (IsFailure(error))
            {
                failed = Task.FromException<CertifiedBatch>(error);
            }

            item.Certified ??= failed;
            _sent.Writer.TryWrite(item);
        }

        _sent.Writer.Complete();
    }

    private async Task ReportAsync(Action<TAck> onDone, Action<Exception> onFailed, CancellationToken cancellationToken)
    {
        bool hasFailed = false;
        await foreach (Item item in _sent.Reader.ReadAllAsync(CancellationToken.None))
        {
            item.Outcome?.SetResult(item.Certified!);
            try
            {
                if (!hasFailed)
                {
                    await WaitAsync(item, cancellationToken);
                }
            }
            catch (Exception error) when (IsFailure(error))
            {
                hasFailed = true;
                onFailed(error);
            }

            if (!hasFailed)
            {
                onDone(item.Ack);
            }
            else if (item.Publication is { } lost && item.Certified?.IsCompletedSuccessfully != true)
            {
                _monitoring.OnDropped(lost.Topic, "its connection ended before it was certified, and it may never be.");
            }

            // The pipeline must not look idle before the last acknowledgement is on its way.
            Count(-item.Bytes);
            _room.Set();
        }
    }

    private async ValueTask WaitAsync(Item item, CancellationToken cancellationToken)
    {
        await (item.Original?.WaitAsync(cancellationToken) ?? Task.CompletedTask);
        if (item.Certified is { } certified)
        {
            CertifiedBatch batch = await certified.WaitAsync(cancellationToken);
            _writer.OnCertified(batch);
            await (item.BeforeAck?.Invoke(batch, item.Index, cancellationToken) ?? Task.CompletedTask);
            Topics.Add(item.Publication!.Topic.Name);
        }
    }

    /// <summary>A client's message. One without a publication is refused or a repeat, and only keeps its place in the order.</summary>
    internal sealed record Item(TAck Ack, Publication? Publication)
    {
        /// <summary>The message is dropped once its publisher has a copy, so that the collector need not move it.</summary>
        public Publication? Publication { get; set; } = Publication;

        /// <summary>Gets the certified batch and the message's index in it. The acknowledgement waits for it.</summary>
        public Func<CertifiedBatch, int, CancellationToken, Task>? BeforeAck { get; init; }

        /// <summary>What <see cref="TopicWriter.Prepare"/> has returned, and whatever else must come first.</summary>
        public Task Prepared { get; init; } = Task.CompletedTask;

        /// <summary>What else the answer waits for, such as the certificate of the message that this one repeats.</summary>
        public Task? Original { get; init; }

        /// <summary>Lets a repeat on a later connection wait for this message's certificate.</summary>
        public TaskCompletionSource<Task>? Outcome { get; init; }

        public Task<CertifiedBatch>? Certified { get; set; }

        /// <summary>The message's position in its batch.</summary>
        public int Index { get; set; }

        public int Bytes { get; } = Publication is null ? 4 * Limits.MessageOverhead : Entry.BytesOf(Publication.Message);
    }
}
