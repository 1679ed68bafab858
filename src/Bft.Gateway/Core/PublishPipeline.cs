using System.Threading.Channels;
using Bft.Client;

namespace Bft.Gateway;

/// <summary>Publishes one connection's messages in order with many in flight, and reports them in order once certified.</summary>
/// <typeparam name="TAck">What the protocol needs to acknowledge a message.</typeparam>
internal sealed class PublishPipeline<TAck>
{
    private readonly Channel<Item> _accepted = Channel.CreateUnbounded<Item>(new() { SingleReader = true }); // bound: HasRoom
    private readonly Channel<Item> _sent = Channel.CreateUnbounded<Item>(new() { SingleReader = true }); // bound: HasRoom
    private readonly Hub _hub;
    private long _bytes;

    /// <param name="hub">Counts the bytes of all connections.</param>
    /// <param name="onDone">Acknowledges a message.</param>
    /// <param name="onFailed">Ends the connection. Nothing is acknowledged after it.</param>
    /// <param name="cancellationToken">Gives up what is not certified.</param>
    public PublishPipeline(Hub hub, Action<TAck> onDone, Action<Exception> onFailed, CancellationToken cancellationToken)
    {
        _hub = hub;
        Submitted = SubmitAsync(cancellationToken);
        Completion = ReportAsync(onDone, onFailed, cancellationToken);
    }

    /// <summary>Completes after <see cref="Complete"/>, when the publishers have taken every message.</summary>
    public Task Submitted { get; }

    public Task Completion { get; }

    /// <summary>A connection may always have one message, so that others cannot stop it.</summary>
    public bool HasRoom => Volatile.Read(ref _bytes) is var own
        && (own == 0 || (own < Limits.PublishBytesPerConnection && _hub.CountPublishBytes(0) < Limits.PublishBytes));

    public void Add(Item item)
    {
        Count(item.Bytes);
        _accepted.Writer.TryWrite(item);
    }

    public void Complete() => _accepted.Writer.TryComplete();

    private static bool IsFailure(Exception error) => error is BftException or OperationCanceledException or ObjectDisposedException or IOException;

    private void Count(long bytes)
    {
        Interlocked.Add(ref _bytes, bytes);
        _hub.CountPublishBytes(bytes);
    }

    private async Task SubmitAsync(CancellationToken cancellationToken)
    {
        Task<CertifiedBatch>? failed = null;
        await foreach (Item item in _accepted.Reader.ReadAllAsync(CancellationToken.None))
        {
            try
            {
                item.Certified = failed ?? (item.Publication is { } one ? (await one.Writer.SendAsync(one.Message, cancellationToken)).Certified : null);
            }
            catch (Exception error) when (IsFailure(error))
            {
                item.Certified = failed = Task.FromException<CertifiedBatch>(error);
            }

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

            Count(-item.Bytes);
            if (!hasFailed)
            {
                onDone(item.Ack);
            }
        }
    }

    private static async ValueTask WaitAsync(Item item, CancellationToken cancellationToken)
    {
        await (item.Original?.WaitAsync(cancellationToken) ?? Task.CompletedTask);
        if (item.Certified is { } certified)
        {
            CertifiedBatch batch = await certified.WaitAsync(cancellationToken);
            await (item.Publication?.Writer.OnCertifiedAsync(batch, item.Publication.IsRetained) ?? Task.CompletedTask);
        }
    }

    /// <summary>A client's message. One without a publication is refused or a repeat, and only keeps its place in the order.</summary>
    internal sealed record Item(TAck Ack, Publication? Publication)
    {
        /// <summary>The certificate of the message that this one repeats.</summary>
        public Task? Original { get; init; }

        /// <summary>Lets a repeat on a later connection wait for this message's certificate.</summary>
        public TaskCompletionSource<Task>? Outcome { get; init; }

        public Task<CertifiedBatch>? Certified { get; set; }

        public int Bytes { get; } = Publication is null ? 4 * Limits.MessageOverhead : Entry.BytesOf(Publication.Message);
    }
}
