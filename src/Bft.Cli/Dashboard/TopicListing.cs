using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Dashboard;

/// <summary>A page of the list of topics, and how many of Bft's own topics the whole list has.</summary>
/// <param name="Page">The page.</param>
/// <param name="Own">Bft's own topics with the same prefix, whether they are shown or not.</param>
/// <param name="HasMoreOwn">Whether the list was too long to be counted to its end.</param>
internal sealed record TopicListing(TopicPage Page, int Own, bool HasMoreOwn)
{
    public const int PageLength = 25;

    public static bool IsOwn(Topic topic) =>
        topic.Name.StartsWith("$bft/", StringComparison.Ordinal) || BuiltInTopics.Includes(topic.Name);

    /// <summary>The witnesses cannot leave out Bft's own topics, so this takes their longest page and filters it.</summary>
    public static async Task<TopicListing> ReadAsync(
        BftClient client, string prefix, string? after, bool hidesOwn, CancellationToken cancellationToken)
    {
        TopicPage first = await client.GetTopicsAsync(prefix, null, BftClient.TopicsPerPageMax, cancellationToken);
        TopicPage listed = string.IsNullOrEmpty(after)
            ? first
            : await client.GetTopicsAsync(prefix, after, BftClient.TopicsPerPageMax, cancellationToken);
        return new TopicListing(FirstPageOf(listed, hidesOwn), first.Topics.Count(one => IsOwn(one.Topic)), first.Next is not null);
    }

    public static TopicPage FirstPageOf(TopicPage listed, bool hidesOwn)
    {
        TopicInfo[] shown = [.. listed.Topics.Where(one => !hidesOwn || !IsOwn(one.Topic))];
        return shown.Length > PageLength
            ? new TopicPage(shown[..PageLength], shown[PageLength - 1].Topic.Name)
            : new TopicPage(shown, listed.Next);
    }

    /// <summary>Returns a topic's figures, or null if it has no messages or this identity may not list it.</summary>
    public static async Task<TopicInfo?> FindAsync(BftClient client, Topic topic, CancellationToken cancellationToken) =>
        (await client.GetTopicsAsync(topic.Name, null, 1, cancellationToken)).Topics.FirstOrDefault(one => one.Topic == topic);
}
