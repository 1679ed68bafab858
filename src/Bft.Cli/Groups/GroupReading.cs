using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;

namespace Bft.Cli.Groups;

/// <summary>A group's status, or why it is unknown.</summary>
internal sealed record GroupReading(string Name, GroupStatus? Status, string? Problem)
{
    /// <summary>For a look at many groups.</summary>
    public static GroupAdminOptions Brief { get; } = new() { ReadBytesMax = 4 << 20 };

    /// <summary>Returns the groups whose progress is among some topics. One that only looks like a group's has no policy of its own.</summary>
    public static IEnumerable<string> NamesIn(IEnumerable<TopicInfo> topics, ClusterFile cluster) => topics
        .Where(one => BuiltInTopics.Split(one.Topic.Name) is (BuiltInTopics.Progress, _) && cluster.PolicyFor(one.Topic) is { Pattern: not "*" })
        .Select(one => one.Topic.Name[BuiltInTopics.Progress.Length..]);

    public static async Task<GroupReading> ReadAsync(MessageBus bus, string name, CancellationToken cancellationToken)
    {
        try
        {
            return new GroupReading(name, await new GroupAdmin(bus, name, Brief).GetStatusAsync(null, cancellationToken), null);
        }
        catch (Exception error) when (error is BftException or ArgumentException or OperationCanceledException)
        {
            return new GroupReading(name, null, error is OperationCanceledException ? "The witnesses did not answer in time." : error.Message);
        }
    }
}
