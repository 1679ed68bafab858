using System.Text.Json.Serialization;

namespace Bft.Cli.Output;

/// <summary>A record whose public properties are fields of a JSON object, in the order of their declaration.</summary>
internal abstract record JsonPart;

/// <summary>A line of --json. Scripts rely on the names of events and fields, which docs/reference/cli.md lists.</summary>
/// <remarks>A null is written as null. A field that is absent instead says so with <see cref="JsonIgnoreAttribute"/>.</remarks>
/// <param name="Event">The value of the line's first field.</param>
internal abstract record JsonEvent([property: JsonIgnore] string Event) : JsonPart
{
    /// <summary>The records whose fields make up the line. One that is null is left out.</summary>
    /// <remarks>An event overrides this for a group of fields that it shares with another, or has only sometimes.</remarks>
    internal virtual JsonPart?[] Parts => [this];

    /// <summary>Has the generated code for the parts.</summary>
    internal virtual JsonSerializerContext Serializers => EventJson.Default;
}

internal sealed record ErrorEvent(int Code, string Message) : JsonEvent("error");
