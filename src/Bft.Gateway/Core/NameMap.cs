using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>Maps names such as rates/fx/eur, which subscriptions and retained messages use, to topics and subjects, and back.</summary>
internal sealed class NameMap(IEnumerable<Topic> topics, Topic? root)
{
    private readonly Topic[] _longestFirst = [.. topics.OrderByDescending(topic => topic.Name.Length)];

    /// <summary>Whether a message may have this name.</summary>
    public static bool IsName(string name) => name.Length > 0 && !name.AsSpan().ContainsAny('+', '#', '\0');

    /// <summary>Returns null if the name belongs to no topic.</summary>
    public (Topic Topic, string Subject)? Resolve(string name)
    {
        foreach (Topic topic in _longestFirst)
        {
            if (IsWithin(name, topic))
            {
                // "rates/" would come back as "rates".
                int length = topic.Name.Length;
                return name.Length == length ? (topic, "") : name.Length > length + 1 ? (topic, name[(length + 1)..]) : null;
            }
        }

        return root is { } other ? (other, name) : null;
    }

    /// <summary>Returns null if the name would be invalid, or would belong to another topic, as which a writer could then pose.</summary>
    public string? NameOf(Topic topic, string subject)
    {
        string name = subject.Length == 0 ? topic.Name : topic == root ? subject : $"{topic.Name}/{subject}";
        return IsName(name) && Resolve(name)?.Topic == topic ? name : null;
    }

    /// <summary>Returns the topics that can have names which match a filter.</summary>
    public IEnumerable<Topic> SpannedBy(string filter)
    {
        string[] levels = filter.Split('/');
        IEnumerable<Topic> named = _longestFirst.Where(topic => topic.Name.Split('/') is var own
            && (levels.Length >= own.Length || levels[^1] == "#")
            && own.Zip(levels).All(pair => pair.Second is "+" or "#" || pair.First == pair.Second));
        return root is { } other && !_longestFirst.Any(topic => IsWithin(filter, topic)) ? named.Append(other) : named;
    }

    private static bool IsWithin(string name, Topic topic) =>
        name.StartsWith(topic.Name, StringComparison.Ordinal) && (name.Length == topic.Name.Length || name[topic.Name.Length] == '/');
}
