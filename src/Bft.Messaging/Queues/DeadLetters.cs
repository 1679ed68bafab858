using System.Globalization;
using System.Text;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Makes the copy of a failed job that goes to the dead letters.</summary>
internal static class DeadLetters
{
    private const int ReasonLengthMax = 200;

    public static string Shorten(string reason) => reason[..Math.Min(reason.Length, ReasonLengthMax)];

    /// <summary>The content is left out if it is too large, or was encrypted and must not become readable.</summary>
    public static Message Of(ReceivedMessage job, int deliveries, string reason, string? group, ClusterLimits limits)
    {
        MessageHeader[] origin =
        [
            // The reason may quote the job, so it is left out for an encrypted one too.
            Header("dead-reason", job.IsEncrypted ? "An encrypted job failed." : Shorten(reason)),
            Header(LetterSources.TopicHeader, job.Topic.Name),
            Header(LetterSources.PositionHeader, job.Position.ToString()),
            Header("dead-sender", job.Sender.ToString()),
            Header("dead-deliveries", deliveries.ToString(CultureInfo.InvariantCulture)),
            .. group is null ? [] : (MessageHeader[])[Header("dead-group", group)],
        ];
        Message copy = new Envelope { Id = job.Envelope.Id }.Wrap(job.Content with { Headers = [.. origin, .. job.Headers] });
        if (!job.IsEncrypted && !job.IsLarge && new BodyBuilder(limits).WhyIllegal(copy) is null)
        {
            return copy;
        }

        // M3: the job may be a dead letter itself, and the reason may quote it. So this letter names that one's job too.
        IEnumerable<LetterSource> earlier = LetterSources.AppliesTo(job.Topic) ? LetterSources.Of(job.Content).TakeLast(1) : [];
        return new Message { Headers = [.. origin, .. earlier.SelectMany(HeadersOf)] };
    }

    /// <summary>M3: witnesses guard only the letters under dead/. Any other topic must not have more readers than the jobs.</summary>
    /// <exception cref="PolicyException">It has.</exception>
    public static void ThrowIfExposed(ClusterFile cluster, Topic jobs, Topic letters)
    {
        if (WhyExposed(cluster, jobs, letters) is { } exposure)
        {
            throw new PolicyException(PlainText.Escape(
                $"{exposure} Give the dead letters a topic that begins with dead/, where only the readers of a job's topic get its "
                + $"letter, or narrow the readers of '{letters}'."));
        }
    }

    /// <summary>Returns a sentence that names a reader of the letters who may not read the jobs, or null. It is not escaped.</summary>
    public static string? WhyExposed(ClusterFile cluster, Topic jobs, Topic letters)
    {
        if (LetterSources.AppliesTo(letters) || cluster.PolicyFor(letters) is not { } policy)
        {
            return null;
        }

        foreach (PublicKey reader in policy.Readers)
        {
            if (!cluster.MayRead(jobs, reader))
            {
                return $"'{cluster.NameOf(reader)}' may not read the topic '{jobs}', but could read its failed jobs in '{letters}'.";
            }
        }

        return null;
    }

    private static MessageHeader[] HeadersOf(LetterSource job) =>
        [Header(LetterSources.TopicHeader, job.Topic.Name), Header(LetterSources.PositionHeader, job.Stream.ToString())];

    private static MessageHeader Header(string name, string value) => new(name, Encoding.UTF8.GetBytes(value));
}
