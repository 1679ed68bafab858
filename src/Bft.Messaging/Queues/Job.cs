using System.Diagnostics.CodeAnalysis;

namespace Bft.Messaging;

/// <summary>One delivery of a message from a work queue. End it with an ack, a nak or a term.</summary>
/// <remarks>These calls return at once, and progress is saved moments later. After a crash in between, the job comes again.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "The token source has no timer, and a late handler may still read its token.")]
public sealed class Job : ReceivedMessage
{
    private readonly Consumer _consumer;
    private readonly CancellationTokenSource _cancellation = new();
    private bool _hasEnded;

    internal Job(Consumer consumer, JobDelivery delivery)
        : base(MessageOf(delivery.Content!), MessageOf(delivery.Content!).Error)
    {
        _consumer = consumer;
        Delivery = delivery;
        DeliveryCount = delivery.Number;
        IsRedelivery |= DeliveryCount > 1 || delivery.Offer.IsRetry;

        // Only some ways to a worker could prove a position, so none shows it.
        OrderPosition = null;
        delivery.Handle = this;
        delivery.IsSecret = IsEncrypted;
    }

    /// <summary>The number of this delivery, from 1. After a crash it can count a delivery that never happened.</summary>
    public int DeliveryCount { get; }

    /// <summary>Is cancelled when <see cref="ConsumeOptions.AckWait"/> is over for this delivery, or the consumer stops.</summary>
    public CancellationToken CancellationToken => _cancellation.Token;

    internal JobDelivery Delivery { get; }

    /// <summary>Marks the job as done, however late. It does nothing after a nak or term of this delivery.</summary>
    public override Task AckAsync(CancellationToken cancellationToken = default)
    {
        if (!Interlocked.Exchange(ref _hasEnded, true))
        {
            _consumer.Ack(this);
        }

        return Task.CompletedTask;
    }

    /// <summary>Gives the job back, to be delivered again after a delay. Later jobs with its key wait for it.</summary>
    /// <remarks>The delay outlasts a restart. After <see cref="ConsumeOptions.MaxDeliver"/> deliveries it becomes a dead letter, with this reason.</remarks>
    public Task NakAsync(TimeSpan delay = default, string reason = "The consumer gave the job back.")
    {
        _hasEnded = true;
        _consumer.Fail(this, reason, delay);
        return Task.CompletedTask;
    }

    /// <summary>Makes the job a dead letter at once, because another try cannot help.</summary>
    public Task TermAsync(string reason)
    {
        _hasEnded = true;
        _consumer.Fail(this, reason, retryAfter: null);
        return Task.CompletedTask;
    }

    /// <summary>Begins <see cref="ConsumeOptions.AckWait"/> again, for a job that takes long.</summary>
    public void ReportProgress() => _consumer.Extend(this);

    /// <summary>A job comes from this process's own leader, or was verified or loaded here.</summary>
    internal static ReceivedMessage MessageOf(object content) => (content as JobContent)?.Message ?? (ReceivedMessage)content;

    /// <summary>The application's callbacks run on another thread, and their exceptions are its own business.</summary>
    internal void Cancel() => _ = _cancellation.CancelAsync();
}
