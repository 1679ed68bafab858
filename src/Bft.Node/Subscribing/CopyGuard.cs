using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>M3: gives one client a copy of a message only if it may read the original's topic now.</summary>
/// <remarks>
/// A topic of dead letters can mix the jobs of many topics, so each batch is judged by itself. A consumer's parked copies
/// all come from one topic, so their subscription is refused as a whole. The copy of a purged message goes only to its writer,
/// because the topic's present readers may have come after the purge.
/// </remarks>
internal sealed class CopyGuard(BatchStore store, Func<ClusterFile> cluster, PublicKey client)
{
    private Topic? _original;
    private PurgedCopies? _purgedCopies;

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

    /// <summary>Replaces a body with an empty one if it has a copy that the client may not read.</summary>
    /// <exception cref="StoreDamageException">The batch's statement cannot be read.</exception>
    public ISubscribeReply Withhold(ISubscribeReply frame, StreamLog log)
    {
        if (frame is not BodyFrame body || (IsParked(log.Header.Topic) ? MayReadCopies(body, log) : MayReadLetters(body, log)))
        {
            return frame;
        }

        body.BodyOwner?.Dispose();
        return new BodyFrame(body.Slot, default);
    }

    private static bool IsParked(Topic topic) => CopySources.AppliesTo(topic);

    private bool MayReadLetters(BodyFrame body, StreamLog log)
    {
        ClusterFile rules = cluster();
        bool mayReadPurged = log.Header.Publisher == client;
#if PLANTED
        mayReadPurged |= Planted.Is("purged-letter-open");
#endif
        return StoredMessages.Decode(log, body, rules.Limits).SelectMany(one => LetterSources.Of(one.Message))
            .All(job => MayRead(job.Topic, rules) && (mayReadPurged || !IsPurged(job, rules)));
    }

    private bool MayReadCopies(BodyFrame body, StreamLog log)
    {
        bool mayReadPurged = log.Header.Publisher == client;
#if PLANTED
        mayReadPurged |= Planted.Is("purged-copy-open");
#endif
        if (mayReadPurged)
        {
            return true;
        }

        if (_original is not { } original)
        {
            return false;
        }

        ClusterFile rules = cluster();
        ulong purgedUpTo = Math.Max(store.PurgedUpTo(original), rules.Directory.PurgeOf(original)?.Record.Version ?? 0);
        return purgedUpTo == 0 || !(_purgedCopies ??= new PurgedCopies(rules.Limits)).AreIn(body, log, purgedUpTo);
    }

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

    /// <summary>The store keeps its counter if the admin is replaced, and the directory has it a moment earlier.</summary>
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
