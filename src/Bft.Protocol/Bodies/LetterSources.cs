using System.Text;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Protocol.Bodies;

/// <summary>Where the job of a dead letter was, as the letter says.</summary>
/// <param name="Topic">The job's topic.</param>
/// <param name="Stream">The job's stream, or the default value if the letter names none.</param>
internal readonly record struct LetterSource(Topic Topic, StreamId Stream);

/// <summary>M3: reads from a dead letter whose content it copies. Only the readers of those topics get the letter.</summary>
internal static class LetterSources
{
    /// <summary>Witnesses look into the messages of the topics with this prefix, and of no others.</summary>
    public const string Prefix = "dead/";

    public const string TopicHeader = "dead-topic";
    public const string PositionHeader = "dead-position";

    public static bool AppliesTo(Topic topic) => topic.Name.StartsWith(Prefix, StringComparison.Ordinal);

    /// <summary>Returns the letter's job, and if that is a dead letter too, its job, and so on.</summary>
    /// <remarks>A job's own headers follow those of its letter. They count only in a letter, or a sender could hide its job.</remarks>
    public static IReadOnlyList<LetterSource> Of(Message letter)
    {
        List<LetterSource> sources = [];
        string[] positions = [.. TextsOf(letter, PositionHeader)];
        foreach ((int index, string name) in TextsOf(letter, TopicHeader).Index())
        {
            if (Topic.WhyIllegal(name) is not null)
            {
                break;
            }

            Topic topic = new(name);
            string stream = positions.ElementAtOrDefault(index)?.Split(':', 2)[0] ?? "";
            sources.Add(new LetterSource(topic, Digest.TryParse(stream, out Digest id) ? new StreamId(id) : default));
            if (!AppliesTo(topic))
            {
                break;
            }
        }

        return sources;
    }

    private static IEnumerable<string> TextsOf(Message letter, string name) => (letter.Headers ?? [])
        .Where(header => string.Equals(header.Name, name, StringComparison.Ordinal))
        .Select(header => Encoding.UTF8.GetString(header.Value.Span));
}
