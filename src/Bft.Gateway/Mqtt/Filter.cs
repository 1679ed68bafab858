using System.Text.Json.Serialization;
using Bft.Protocol.Bodies;

namespace Bft.Gateway;

/// <summary>One subscription of an MQTT session, with the topics that it spans and that its user may read.</summary>
internal sealed record Filter(string Text, int Qos, bool NoLocal, bool RetainAsPublished, uint Id, string[] Topics)
{
    private const string SharePrefix = "$share/";

    private readonly string _pattern = PatternOf(Text) ?? throw new FormatException("The filter is invalid.");
    private SubjectFilter? _matcher;

    [JsonIgnore]
    public bool IsShared => _pattern.Length != Text.Length;

    /// <summary>Users who may read different topics do not share, or one would take what only the other may see.</summary>
    [JsonIgnore]
    public string GroupKey => string.Join('\0', Topics.Order(StringComparer.Ordinal).Prepend(Text));

    /// <summary>Returns the filter without its $share/GROUP/ prefix, or null if it is invalid.</summary>
    public static string? PatternOf(string text)
    {
        string? pattern = !text.StartsWith(SharePrefix, StringComparison.Ordinal) ? text
            : text.Split('/', 3) is [_, { Length: <= Limits.ClientIdLength } group, var rest] && NameMap.IsName(group) ? rest
            : null;
        return pattern is not null && SubjectFilter.WhyIllegal([pattern]) is null ? pattern : null;
    }

    public bool Matches(Entry entry) =>
        entry.Name is { } name && !(name[0] == '$' && _pattern[0] is '+' or '#')
        && (_matcher ??= new SubjectFilter(_pattern)).Matches(name) && Array.IndexOf(Topics, entry.Topic.Name) >= 0 && !entry.IsHidden;
}
