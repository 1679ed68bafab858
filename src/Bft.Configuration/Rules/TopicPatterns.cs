using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>A pattern is a topic name, or a prefix followed by <c>*</c>.</summary>
internal static class TopicPatterns
{
    public static bool IsValid(string pattern) =>
        Topic.WhyIllegal(pattern) is null && !pattern.AsSpan(0, pattern.Length - 1).Contains('*');

    /// <summary>Tells whether every topic that matches the inner pattern matches the outer one.</summary>
    public static bool Covers(string outer, string inner) =>
        outer.EndsWith('*') ? inner.StartsWith(outer.AsSpan(0, outer.Length - 1), StringComparison.Ordinal) : outer == inner;

    /// <summary>Returns all patterns that match a topic, the closest first.</summary>
    public static IEnumerable<string> Matching(string topic) =>
        Enumerable.Range(0, topic.Length + 1).Select(cut => topic[..^cut] + '*').Prepend(topic).Skip(topic.EndsWith('*') ? 2 : 0);

    public static bool Overlap(string one, string other) => Covers(one, other) || Covers(other, one);
}
