using System.Globalization;
using System.Text;
using Bft.Protocol;
using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>Makes the copy of a failed job that goes to the dead letters.</summary>
internal static class DeadLetters
{
    private const int ReasonLengthMax = 200;

    /// <summary>The content is left out if it is too large, or was encrypted and must not become readable.</summary>
    public static Message Of(ReceivedMessage job, int deliveries, string reason, string? group, ClusterLimits limits)
    {
        MessageHeader[] origin =
        [
            // The reason may quote the job, so it is left out for an encrypted one too.
            Header("dead-reason", job.IsEncrypted ? "An encrypted job failed." : reason[..Math.Min(reason.Length, ReasonLengthMax)]),
            Header("dead-topic", job.Topic.Name),
            Header("dead-position", job.Position.ToString()),
            Header("dead-sender", job.Sender.ToString()),
            Header("dead-deliveries", deliveries.ToString(CultureInfo.InvariantCulture)),
            .. group is null ? [] : (MessageHeader[])[Header("dead-group", group)],
        ];
        Message copy = new Envelope { Id = job.Envelope.Id }.Wrap(job.Content with { Headers = [.. origin, .. job.Headers] });
        return job.IsEncrypted || job.IsLarge || new BodyBuilder(limits).WhyIllegal(copy) is not null ? new Message { Headers = origin } : copy;
    }

    private static MessageHeader Header(string name, string value) => new(name, Encoding.UTF8.GetBytes(value));
}
