using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>Finds the stored topics in which an edit lets retention delete what it would have kept.</summary>
internal sealed class RetentionPreview(BftClient client, DirectoryEdit edit)
{
    /// <summary>A message that has less time left than this is as good as deleted, because nobody would notice in time.</summary>
    private static readonly TimeSpan Margin = TimeSpan.FromMinutes(10);

    private ClusterFile After => field ??= edit.Draft.Preview();

    public async Task<List<TopicInfo>> FindAsync(CancellationToken cancellationToken)
    {
        IEnumerable<string> patterns = edit.Confirmed is not null ? ["*"] : edit.Changes
            .SelectMany(entry => entry.Id.Kind switch
            {
                EntryKind.Topic or EntryKind.Consumers => [entry.Name],
                EntryKind.Group => BuiltInTopics.OfGroup(entry.Name),
                _ => Array.Empty<string>(),
            })
            .Distinct(StringComparer.Ordinal).Where(pattern => Topic.WhyIllegal(pattern) is null && IsShortened(new Topic(pattern)));
        PurgeRequest[] requests = [.. patterns.Select(pattern => new PurgeRequest(pattern, IsShortened))];

        // One listing of everything is quicker than a question for each entry of a large file.
        requests = requests.Length > 16 ? [new PurgeRequest("*", IsShortened)] : requests;
        List<TopicInfo> losing = [];
        foreach (TopicInfo topic in await client.Directory.FindAsync(edit, requests, cancellationToken).ConfigureAwait(false))
        {
            if (await LosesAsync(topic, cancellationToken).ConfigureAwait(false))
            {
                losing.Add(topic);
            }
        }

        return losing;
    }

    private static bool IsLower<T>(T? limit, T? before)
        where T : struct, IComparable<T> => limit is { } now && (before is not { } then || now.CompareTo(then) < 0);

    /// <summary>U3: without a limit of its own, a topic keeps only what its consumers need.</summary>
    private static bool DeletesFinished(TopicPolicy? policy) => policy is { UntilDone: [_, ..], RetainBytes: null, RetainAge: null };

    private static bool DropsConsumer(TopicPolicy? before, TopicPolicy after) =>
        before?.UntilDone.Except(after.UntilDone, StringComparer.Ordinal).Any() == true;

    /// <summary>B8: nothing has been deleted since a restore, but a built-in retention cannot have been another.</summary>
    private TopicPolicy? PolicyBefore(Topic topic)
    {
        PolicySource source = After.RulesOf(topic).Source;
        bool hasWaited = edit.Confirmed is not null && source != PolicySource.BuiltIn && edit.Cluster.RulesOf(topic).WaitingOwner is not null;
        return hasWaited ? null : edit.Cluster.PolicyFor(topic);
    }

    private bool IsShortened(Topic topic)
    {
        if (After.PolicyFor(topic) is not { } after || After.RulesOf(topic).EnforcedPromise is { Age: null })
        {
            return false;
        }

        TopicPolicy? before = PolicyBefore(topic);
        return IsLower(after.RetainBytes, before?.RetainBytes) || IsLower(after.RetainAge, before?.RetainAge)
            || IsLower(after.RetainHistoryAge, before?.RetainHistoryAge) || DropsConsumer(before, after)
            || (DeletesFinished(after) && !DeletesFinished(before));
    }

    private async Task<bool> LosesAsync(TopicInfo topic, CancellationToken cancellationToken)
    {
        TopicPolicy after = After.PolicyFor(topic.Topic)!;
        TopicPolicy? before = PolicyBefore(topic.Topic);
        bool dropsConsumer = DropsConsumer(before, after);
        if (topic.Bytes > after.RetainBytes && (dropsConsumer || IsLower(after.RetainBytes, before?.RetainBytes)))
        {
            return true;
        }

        if (topic.Messages > 0 && DeletesFinished(after) && BuiltInTopics.ConsumerOf(topic.Topic.Name) is null
            && (dropsConsumer || !DeletesFinished(before)))
        {
            return await HaveWorkedAsync(after.UntilDone, cancellationToken).ConfigureAwait(false);
        }

        TimeSpan? age = dropsConsumer || IsLower(after.RetainAge, before?.RetainAge) ? after.RetainAge : null;
        TimeSpan? history = IsLower(after.RetainHistoryAge, before?.RetainHistoryAge) ? after.RetainHistoryAge : null;
        if ((age ?? history) is not { } shortest)
        {
            return false;
        }

        // An admin gets these figures without the right to read. A stream whose first messages are gone has a history of unknown age.
        Listings listings = await client.ListAsync(new QueryFrame { Topic = topic.Topic }, cancellationToken).ConfigureAwait(false);
        return listings.MergeStreams().Any(stream => (history is not null && !stream.Start.IsFirst)
            || (stream.Messages > 0 && stream.FirstAge > (shortest - Margin).TotalMilliseconds));
    }

    /// <summary>U2: a message is finished only if all consumers have worked, and a group that has done so has its progress.</summary>
    private async Task<bool> HaveWorkedAsync(IEnumerable<string> consumers, CancellationToken cancellationToken)
    {
        foreach (string group in consumers.Where(TopicConsumers.IsGroup).Where(group => After.RulesOf(new Topic(group)).MayList(edit.Admin)))
        {
            TopicPage page = await client.GetTopicsAsync(group, null, 1, cancellationToken).ConfigureAwait(false);
            if (!page.Topics.Any(one => one.Topic.Name == group))
            {
                return false;
            }
        }

        return true;
    }
}
