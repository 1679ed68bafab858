namespace Bft.Messaging;

/// <summary>One delivery of a message from a work queue. End it with an ack, a nak or a term.</summary>
/// <remarks>These calls return at once, and progress is saved moments later. After a crash in between, the job comes again.</remarks>
public sealed class Job : ReceivedMessage
{
    private readonly Consumer _consumer;
    private volatile bool _isGivenBack;

    internal Job(Consumer consumer, QueuedJob queued, ReceivedMessage message)
        : base(message, message.Error)
    {
        (_consumer, Queued, DeliveryCount) = (consumer, queued, queued.Count);
        IsRedelivery |= DeliveryCount > 1;
    }

    /// <summary>The number of this delivery, from 1. After a crash it can count a delivery that never happened.</summary>
    public int DeliveryCount { get; }

    internal QueuedJob Queued { get; }

    /// <summary>Marks the job as done. It does nothing after a nak or term of this delivery.</summary>
    public override Task AckAsync(CancellationToken cancellationToken = default)
    {
        if (!_isGivenBack)
        {
            _consumer.Ack(this);
        }

        return Task.CompletedTask;
    }

    /// <summary>Gives the job back, to be delivered again after a delay. Later jobs with its key wait for it.</summary>
    /// <remarks>After <see cref="ConsumeOptions.MaxDeliver"/> deliveries it becomes a dead letter, with this reason.</remarks>
    public Task NakAsync(TimeSpan delay = default, string reason = "The consumer gave the job back.")
    {
        _isGivenBack = true;
        _consumer.Fail(this, reason, delay);
        return Task.CompletedTask;
    }

    /// <summary>Makes the job a dead letter at once, because another try cannot help.</summary>
    public Task TermAsync(string reason)
    {
        _isGivenBack = true;
        _consumer.Fail(this, reason, retryAfter: null);
        return Task.CompletedTask;
    }

    /// <summary>Begins <see cref="ConsumeOptions.AckWait"/> again, for a job that takes long.</summary>
    public void ReportProgress() => _consumer.Extend(this);
}
