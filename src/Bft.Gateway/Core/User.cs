using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>A client of the gateway, and the topics that it may use. A pattern that ends in * is a prefix.</summary>
internal sealed record User(string Name, IReadOnlyList<string> Publish, IReadOnlyList<string> Read)
{
    /// <summary>Everybody, on a gateway without a users file.</summary>
    public static User Anonymous { get; } = new("", ["*"], ["*"]);

    public bool MayPublish(Topic topic) => Covers(Publish, topic.Name);

    public bool MayRead(Topic topic) => Covers(Read, topic.Name);

    /// <summary>Returns the patterns that match none of these topics.</summary>
    public static List<string> Unmatched(IReadOnlyList<string> patterns, IReadOnlyList<string> topics) =>
        [.. patterns.Where(pattern => !topics.Any(topic => Covers([pattern], topic)))];

    private static bool Covers(IReadOnlyList<string> patterns, string name) => patterns.Any(
        pattern => pattern.EndsWith('*') ? name.AsSpan().StartsWith(pattern.AsSpan(..^1), StringComparison.Ordinal) : pattern == name);
}
