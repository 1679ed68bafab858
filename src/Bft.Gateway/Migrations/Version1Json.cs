using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;

namespace Bft.Gateway.Migrations;

internal sealed record Version1Topic(
    byte[] Cursor, JsonObject[]? Retained = null, JsonObject[]? Others = null, JsonObject[]? Links = null);

internal sealed record Version1Group(Filter Filter, byte[][] Cursors);

internal sealed record Version1Session(
    string ClientId, string User, uint ExpirySeconds, DateTimeOffset? OfflineSince, byte[] Origin, Filter[] Filters,
    byte[][] Cursors);

/// <summary>The forms of the files of release 0.2.0.</summary>
[JsonSourceGenerationOptions(
    JsonSerializerDefaults.Web, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true,
    GenerationMode = JsonSourceGenerationMode.Metadata)]
[JsonSerializable(typeof(Version1Topic))]
[JsonSerializable(typeof(Version1Group))]
[JsonSerializable(typeof(Version1Session))]
internal sealed partial class Version1Json : JsonSerializerContext;
