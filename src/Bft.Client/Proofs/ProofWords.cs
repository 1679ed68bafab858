using System.Globalization;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>How a verdict writes names and times. The TypeScript package writes them alike.</summary>
internal static class ProofWords
{
    /// <summary>Quotes a topic's name. One that is not plain ASCII can look like another, so it is also spelled out.</summary>
    public static string Name(Topic topic) => Name(topic.Name);

    /// <summary>Quotes the name of a key, or else gives its first digits.</summary>
    public static string Name(PublicKey key, ClusterFile? cluster) => cluster?.NameOf(key) is { } name ? Name(name) : key.ToString()[..16];

    internal static string Name(string name)
    {
        string quoted = name.Replace(@"\", @"\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal);
        string spelled = string.Concat(quoted.Select(letter => letter is >= ' ' and <= '~' ? $"{letter}" : $@"\u{(int)letter:x4}"));
        return spelled == quoted ? $"\"{quoted}\"" : $"\"{PlainText.Escape(quoted)}\" (not plain ASCII: \"{spelled}\")";
    }

    /// <summary>Writes a time in UTC, to the millisecond.</summary>
    public static string Time(DateTimeOffset time) => FormattableString.Invariant($"{time.UtcDateTime:yyyy-MM-dd HH:mm:ss.fff} UTC");

    internal static string Age(TimeSpan age) =>
        age.Ticks % TimeSpan.TicksPerDay == 0 ? Count((long)age.TotalDays, "day")
        : age.Ticks % TimeSpan.TicksPerHour == 0 ? Count((long)age.TotalHours, "hour")
        : Count((long)age.TotalSeconds, "second");

    internal static string Count(long number, string noun) =>
        string.Create(CultureInfo.InvariantCulture, $"{number:N0} {noun}{(number == 1 ? "" : "s")}");
}
