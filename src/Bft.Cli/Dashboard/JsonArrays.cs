using System.Text.Json.Nodes;

namespace Bft.Cli.Dashboard;

/// <summary>Makes the arrays in the dashboard's answers, without the reflection that a native program lacks.</summary>
internal static class JsonArrays
{
    public static JsonArray ToJson(this IEnumerable<JsonNode?> items) => new(items.ToArray());

    public static JsonArray ToJson(this IEnumerable<string> items) => items.Select(item => (JsonNode)item).ToJson();

    public static JsonArray ToJson(this IEnumerable<int> items) => items.Select(item => (JsonNode)item).ToJson();
}
