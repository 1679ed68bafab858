using Bft.Configuration;
using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>What is sent along with one message.</summary>
public sealed record SendOptions
{
    /// <summary>The message's id. Use the same one when you send the message again.</summary>
    /// <value>1 to 255 bytes of UTF-8. The default is null, which sends none.</value>
    public string? MsgId { get; init; }

    /// <summary>How long the message is worth reading. Readers skip it afterwards, but witnesses keep it.</summary>
    /// <value>The default is null, which means for ever.</value>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>How long work queues hold the job back. Plain readers get it at once, with <see cref="Envelope.Due"/>.</summary>
    /// <remarks>Mail and requests cannot be delayed. The time counts from the call, by this machine's clock.</remarks>
    /// <value>At least 0, and less than <see cref="TimeToLive"/> and the topic's <c>retainAge</c>. The default is null.</value>
    public TimeSpan? DeliverAfter { get; init; }

    /// <summary>Makes <c>SendAsync</c> wait at most this long until the recipient has acknowledged the message.</summary>
    /// <remarks>The message expires with the timeout. There is no waiting for ever, so senders cannot deadlock.</remarks>
    /// <value>From 1 ms to 49 days. The default is null, which waits only until the message is certified.</value>
    public TimeSpan? WaitForAck { get; init; }

    /// <summary>Encrypts mail or a request for its recipients. The answer to a request is then encrypted too.</summary>
    public bool Encrypt { get; init; }

    /// <summary>Encrypts the message for these clients, each of which must have published an encryption key.</summary>
    /// <remarks>Witnesses still see the sender, topic, subject, envelope, recipients and size.</remarks>
    public IReadOnlyList<string>? EncryptTo { get; init; }

    /// <summary>Sets <see cref="Message.Subject"/>, by which readers can filter.</summary>
    public string? Subject { get; init; }

    /// <summary>Sets <see cref="Message.Key"/> to this text in UTF-8.</summary>
    public string? Key { get; init; }

    /// <summary>Further headers, after the message's own.</summary>
    public IReadOnlyList<MessageHeader>? Headers { get; init; }

    /// <summary>Returns why a job with this delay would never run or would not wait, or null.</summary>
    internal string? WhyNotDelayable(DateTimeOffset now, TopicPolicy? policy, bool isMail) =>
        DeliverAfter is not { Ticks: not 0 } delay ? null
        : delay < TimeSpan.Zero ? "DeliverAfter must not be negative."
        : isMail ? "Mail and requests cannot be delayed, because only work queues honour DeliverAfter. Publish a job instead."
        : delay >= DateTimeOffset.MaxValue - now ? "DeliverAfter must end before the year 10000."
        : delay >= TimeToLive ? "DeliverAfter must be less than TimeToLive, or the job would expire before it is due."
        : policy is { UntilDone: [] } && delay >= policy.RetainAge
            ? "DeliverAfter must be less than the topic's retainAge, or the job would be deleted before it is due."
        : null;
}
