namespace Bft.Messaging;

/// <summary>One delivery of a job, with the value in its payload. End it with an ack, a nak or a term.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
public sealed class Job<T> : ReceivedMessage
{
    internal Job(Job job, T value)
        : base(job, error: null) => (Untyped, Value) = (job, value);

    /// <summary>The value. A job that has none becomes a dead letter, and is not delivered.</summary>
    public T Value { get; }

    /// <summary>The same delivery, for code that takes a <see cref="Job"/>.</summary>
    public Job Untyped { get; }

    /// <inheritdoc cref="Job.DeliveryCount"/>
    public int DeliveryCount => Untyped.DeliveryCount;

    /// <inheritdoc cref="Job.CancellationToken"/>
    public CancellationToken CancellationToken => Untyped.CancellationToken;

    /// <inheritdoc cref="Job.AckAsync"/>
    public override Task AckAsync(CancellationToken cancellationToken = default) => Untyped.AckAsync(cancellationToken);

    /// <inheritdoc cref="Job.NakAsync"/>
    public Task NakAsync(TimeSpan delay = default, string? reason = null) =>
        reason is null ? Untyped.NakAsync(delay) : Untyped.NakAsync(delay, reason);

    /// <inheritdoc cref="Job.TermAsync"/>
    public Task TermAsync(string reason) => Untyped.TermAsync(reason);

    /// <inheritdoc cref="Job.ReportProgress"/>
    public void ReportProgress() => Untyped.ReportProgress();
}
