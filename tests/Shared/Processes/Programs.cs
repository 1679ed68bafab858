using System.Text.Json;

namespace Bft.Testing;

/// <summary>The programs that the tests start. The project file supplies their paths.</summary>
internal static class Programs
{
    /// <summary>Today's <c>bft</c>.</summary>
    public static string Bft { get; } = TestedProgram.Override ?? ChildProcess.BuiltProgram!;

    /// <summary>The events of one kind in the output of a command that ran with --json.</summary>
    public static IEnumerable<JsonElement> Events(this IEnumerable<string> lines, string kind) =>
        lines.Select(line => JsonSerializer.Deserialize<JsonElement>(line)).Where(json => json.Text("event") == kind);

    public static string? Text(this JsonElement json, string field) => json.GetProperty(field).GetString();
}
