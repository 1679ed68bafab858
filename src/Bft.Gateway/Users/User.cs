using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>A client of the gateway, and the topics that it may use. A pattern that ends in * is a prefix.</summary>
internal sealed record User(string Name, IReadOnlyList<string> Publish, IReadOnlyList<string> Read)
{
    /// <summary>Everybody, on a gateway without a users file.</summary>
    public static User Anonymous { get; } = new("", ["*"], ["*"]) { IsOperator = true };

    /// <summary>Whether it may set any user-id in an AMQP message, as a shovel must.</summary>
    public bool IsImpersonator { get; init; }

    /// <summary>Whether it may list and remove the connections, sessions and cursors of all users.</summary>
    public bool IsOperator { get; init; }

    /// <summary>The hash of the password with which this user logs in.</summary>
    public string Password { get; init; } = "";

    /// <summary>Returns the message id for one that this user has chosen. Its name has no colon.</summary>
    /// <remarks>
    /// All users publish with one key. Readers drop duplicates by the id, and answers find their requests by it, so no
    /// two users may have the same.
    /// </remarks>
    public string? IdFor(string? chosen) => string.IsNullOrEmpty(chosen) || Name.Length == 0 ? chosen : $"{Name}:{chosen}";

    public bool MayPublish(Topic topic) => Covers(Publish, topic.Name);

    public bool MayRead(Topic topic) => Covers(Read, topic.Name);

    /// <summary>Tells whether it may take all messages of a topic or pattern, where the gateway cannot leave any out.</summary>
    /// <remarks>Dead letters may copy the jobs of any topic.</remarks>
    public bool MayReadWhole(string topic) =>
        Covers(Read, Intersect([$"{LetterSources.Prefix}*"], topic).Any() ? "*" : topic);

    /// <summary>Returns the patterns that have no topic in common with these topics and patterns.</summary>
    public static List<string> Unmatched(IReadOnlyList<string> patterns, IReadOnlyList<string> topics) =>
        [.. patterns.Where(pattern => !topics.Any(topic => Intersect([pattern], topic).Any()))];

    /// <summary>Returns the part of a topic or pattern that the patterns cover.</summary>
    public static IEnumerable<string> Intersect(IReadOnlyList<string> patterns, string topic) =>
        Covers(patterns, topic) ? [topic] : patterns.Where(pattern => Covers([topic], pattern));

    /// <summary>Tells whether the patterns cover a topic, or all topics of another pattern.</summary>
    public static bool Covers(IReadOnlyList<string> patterns, string name)
    {
        for (int i = 0; i < patterns.Count; i++)
        {
            if (patterns[i].EndsWith('*') ? name.AsSpan().StartsWith(patterns[i].AsSpan(..^1), StringComparison.Ordinal) : patterns[i] == name)
            {
                return true;
            }
        }

        return false;
    }
}
