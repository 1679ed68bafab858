using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>M3: gives one client a copy of a message only if it may read the original's topic now.</summary>
/// <remarks>
/// A topic of dead letters can mix the jobs of many topics, so each batch is judged by itself. A consumer's parked copies
/// all come from one topic, so their subscription is refused as a whole.
/// </remarks>
internal sealed class CopyGuard(BatchStore store, Func<ClusterFile> cluster, PublicKey client)
{
    private Topic? _original;

    public static bool AppliesTo(Topic topic) => LetterSources.AppliesTo(topic) || IsParked(topic);

    /// <summary>Returns why the client may not read a topic of parked copies, or null if it may or the topic is no such one.</summary>
    public string? WhyRefused(Topic topic)
    {
#if PLANTED
        if (Planted.Is("copies-open-to-members"))
        {
            return null;
        }
#endif
        return !IsParked(topic) || ((_original ??= OriginalOf(topic)) is { } original && cluster().MayRead(original, client))
            ? null
            : $"the topic '{topic}' holds copies from a topic that this client may not read";
    }

    /// <summary>Replaces a body with an empty one if it has a dead letter that the client may not read.</summary>
    /// <exception cref="StoreDamageException">The batch's statement cannot be read.</exception>
    public ISubscribeReply Withhold(ISubscribeReply frame, StreamLog log)
    {
        if (frame is not BodyFrame body || !LetterSources.AppliesTo(log.Header.Topic))
        {
            return frame;
        }

        ClusterFile rules = cluster();
        bool isWriter = log.Header.Publisher == client;
        IEnumerable<LetterSource> jobs = StoredMessages.Decode(log, body, rules.Limits).SelectMany(one => LetterSources.Of(one.Message));
        if (jobs.All(job => MayRead(job.Topic, rules) && (isWriter || !IsPurged(job, rules))))
        {
            return frame;
        }

        body.BodyOwner?.Dispose();
        return new BodyFrame(body.Slot, default);
    }

    private static bool IsParked(Topic topic) => topic.Name.StartsWith(BuiltInTopics.Parked, StringComparison.Ordinal);

    private bool MayRead(Topic jobs, ClusterFile rules)
    {
#if PLANTED
        if (Planted.Is("letter-open-to-its-topic"))
        {
            return true;
        }
#endif
        return rules.MayRead(jobs, client);
    }

    /// <summary>The topic's present readers may have come after the purge, and so could never read this job there.</summary>
    /// <remarks>The store keeps its counter if the admin is replaced, and the directory has it a moment earlier.</remarks>
    private bool IsPurged(LetterSource job, ClusterFile rules) =>
        (store.PurgedUpTo(job.Topic) > 0 || rules.Directory.PurgeOf(job.Topic) is not null) && !store.TryFind(job.Stream, out _);

    /// <summary>The name of the copies has only a hash of the original's, which this witness stores or has purged.</summary>
    private Topic? OriginalOf(Topic copies)
    {
        ClusterDirectory directory = cluster().Directory;
        string consumer = BuiltInTopics.ConsumerOf(copies.Name) ?? "";
        IEnumerable<Topic> purged = directory.Organisations.SelectMany(one => directory.EntriesOf(one.Name)?.Entries ?? [])
            .OfType<TopicPurge>().Select(purge => new Topic(purge.Name));
        foreach (Topic topic in store.TopicNames.Concat(purged))
        {
            if (BuiltInTopics.ParkedOf(topic.Name, consumer) == copies.Name)
            {
                return topic;
            }
        }

        return null;
    }
}
