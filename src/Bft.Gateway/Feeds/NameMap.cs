using System.Text;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>Maps names such as rates/fx/eur, which subscriptions and retained messages use, to topics and subjects, and back.</summary>
/// <remarks>
/// A topic that ends in * is a pattern. The star stands for the rest of its level, so that a name shows where its
/// subject begins.
/// </remarks>
internal sealed class NameMap(IEnumerable<Topic> topics, Topic? root)
{
    private readonly (string Name, string[] Levels)[] _all = [.. topics.Select(topic => (topic.Name, topic.Name.Split('/')))];
    private readonly string[] _prefixes = [.. topics.Where(IsPattern).Select(topic => topic.Name[..^1])];
    private readonly HashSet<string>.AlternateLookup<ReadOnlySpan<char>> _named = topics.Where(topic => !IsPattern(topic))
        .Select(topic => topic.Name).ToHashSet(StringComparer.Ordinal).GetAlternateLookup<ReadOnlySpan<char>>();

    public Topic? Root => root;

    public static bool IsPattern(Topic topic) => topic.Name.EndsWith('*');

    /// <summary>Whether a message may have this name.</summary>
    public static bool IsName(string name) => name.Length > 0 && !name.AsSpan().ContainsAny('+', '#') && IsText(name);

    /// <summary>Many clients disconnect on a control character, or on a code point that is no character (MQTT 5, 1.5.4).</summary>
    public static bool IsText(string text) => !text.AsSpan().ContainsAnyExceptInRange(' ', '~') || !text.EnumerateRunes()
        .Any(letter => Rune.IsControl(letter) || letter.Value is >= 0xFDD0 and <= 0xFDEF || (letter.Value & 0xFFFE) == 0xFFFE);

    public bool Serves(Topic topic) => topic == root || Find(topic.Name) is not null;

    /// <summary>Returns the longest prefix by which a topic is served, or null if it is served by its name.</summary>
    public string? PrefixOf(Topic topic) => topic == root || _named.Contains(topic.Name)
        ? null
        : _prefixes.Where(prefix => topic.Name.StartsWith(prefix, StringComparison.Ordinal)).MaxBy(prefix => prefix.Length);

    /// <summary>Returns null if the name belongs to no topic.</summary>
    public (Topic Topic, string Subject)? Resolve(string name)
    {
        if (TopicOf(name) is not { } topic)
        {
            return root is { } other ? (other, name) : null;
        }

        // "rates/" would come back as "rates".
        return name.Length == topic.Length ? (new Topic(topic), "")
            : name.Length > topic.Length + 1 ? (new Topic(topic), name[(topic.Length + 1)..])
            : null;
    }

    /// <summary>Returns null if the name would be invalid, or would belong to another topic, as which a writer could then pose.</summary>
    public string? NameOf(Topic topic, string subject)
    {
        string name = subject.Length == 0 ? topic.Name : topic == root ? subject : $"{topic.Name}/{subject}";
        return IsName(name) && (topic == root ? TopicOf(name) is null : TopicOf(name) == topic.Name) ? name : null;
    }

    /// <summary>Returns the topics and patterns that can have names which match a filter.</summary>
    public IEnumerable<string> SpannedBy(string filter)
    {
        string[] levels = filter.Split('/');
        foreach ((string name, string[] own) in _all)
        {
            int same = 0;
            while (same < Math.Min(own.Length, levels.Length) && (levels[same] == "+" || levels[same] == own[same]))
            {
                same++;
            }

            if (same == own.Length || (same < levels.Length && levels[same] == "#"))
            {
                yield return name;
            }
            else if (same == own.Length - 1 && same < levels.Length && name.EndsWith('*')
                && Find(string.Join('/', [.. own[..same], levels[same]])) is { } topic && topic.StartsWith(name[..^1], StringComparison.Ordinal))
            {
                yield return topic;
            }
        }

        if (root is { } other && TopicOf(filter) is null)
        {
            yield return other.Name;
        }
    }

    /// <summary>Returns the longest served topic with which a name begins.</summary>
    private string? TopicOf(string name)
    {
        ReadOnlySpan<char> start = name.AsSpan(0, Math.Min(name.Length, Topic.LengthMax + 1));
        for (int end = start.Length; end > 0; end = start[..end].LastIndexOf('/'))
        {
            if (Find(start[..end]) is { } topic)
            {
                return topic;
            }
        }

        return null;
    }

    private string? Find(ReadOnlySpan<char> topic)
    {
        if (_named.TryGetValue(topic, out string? named))
        {
            return named;
        }

        foreach (string prefix in _prefixes)
        {
            if (topic.StartsWith(prefix, StringComparison.Ordinal) && !topic[prefix.Length..].ContainsAny('/', '+', '#')
                && topic is not [.., '/'] && (prefix.Length > 0 || topic is not ['$', ..]))
            {
                string name = topic.ToString();
                return Topic.WhyIllegal(name) is null && name != root?.Name ? name : null;
            }
        }

        return null;
    }
}
