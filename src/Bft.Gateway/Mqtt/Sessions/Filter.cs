using System.Text;
using System.Text.Json.Serialization;

namespace Bft.Gateway;

/// <summary>One subscription of an MQTT session.</summary>
/// <param name="Text">The filter as the client wrote it.</param>
/// <param name="Qos">The QoS that was granted.</param>
/// <param name="NoLocal">Whether the session's own messages are left out.</param>
/// <param name="RetainAsPublished">Whether new messages keep their retain flag.</param>
/// <param name="Id">The subscription identifier, or 0.</param>
/// <param name="Topics">For a shared subscription, the topics and patterns that it spans and that its user may read.</param>
internal sealed record Filter(string Text, int Qos, bool NoLocal, bool RetainAsPublished, uint Id, string[] Topics)
{
    private const string SharePrefix = "$share/";

    /// <summary>The filter without its $share/GROUP/ prefix.</summary>
    [JsonIgnore]
    public string Pattern { get; } = PatternOf(Text) ?? throw new FormatException("The filter is invalid.");

    [JsonIgnore]
    public bool IsShared => Pattern.Length != Text.Length;

    /// <summary>Users who may read different topics do not share, or one would take what only the other may see.</summary>
    [JsonIgnore]
    public string GroupKey => string.Join('\0', Topics.Order(StringComparer.Ordinal).Prepend(Text));

    /// <summary>Returns the filter without its $share/GROUP/ prefix, or null if it is invalid.</summary>
    public static string? PatternOf(string text)
    {
        string? pattern = !text.StartsWith(SharePrefix, StringComparison.Ordinal) ? text
            : text.Split('/', 3) is [_, { Length: <= Limits.NameLength } group, var rest] && NameMap.IsName(group) ? rest
            : null;
        return pattern is { Length: > 0 } && Encoding.UTF8.GetByteCount(pattern) <= Limits.FilterBytes
            && !pattern.AsSpan(..^1).Contains('#')
            && !Array.Exists(pattern.Split('/'), level => level.Length > 1 && level.AsSpan().ContainsAny('+', '#')) ? pattern : null;
    }
}
