using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>Says which cursor a folder holds, because the folder's own name is a hash.</summary>
/// <remarks>Only the list of cursors needs it, so it is not flushed, and every use of the cursor restores it.</remarks>
internal sealed record CursorLabel(string Topic, string Name, IReadOnlyList<string>? Subjects)
{
    private const string FileName = "label.json";

    private static JsonTypeInfo<CursorLabel> Format => CursorLabelJson.Default.CursorLabel;

    /// <summary>Returns null if the label is missing or damaged.</summary>
    public static CursorLabel? TryRead(string folder)
    {
        try
        {
            CursorLabel? label = JsonSerializer.Deserialize(File.ReadAllBytes(Path.Combine(folder, FileName)), Format);
            return label is { Name: not null } && Protocol.Model.Topic.WhyIllegal(label.Topic) is null
                && (label.Subjects is null || (label.Subjects.All(pattern => pattern is not null) && SubjectFilter.WhyIllegal(label.Subjects) is null))
                    ? label
                    : null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or JsonException)
        {
            return null;
        }
    }

    public static void WriteIfMissing(string folder, Topic topic, string name, SubjectFilter? filter)
    {
        try
        {
            if (TryRead(folder) is null)
            {
                CursorLabel label = new(topic.Name, name, filter is null ? null : [.. filter.SortedPatterns]);
                File.WriteAllBytes(Path.Combine(folder, FileName), JsonSerializer.SerializeToUtf8Bytes(label, Format));
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The cursor works without its label.
        }
    }
}

[JsonSourceGenerationOptions(JsonSerializerDefaults.Web)]
[JsonSerializable(typeof(CursorLabel))]
internal sealed partial class CursorLabelJson : JsonSerializerContext;
