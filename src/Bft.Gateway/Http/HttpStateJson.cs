using System.Text.Json;
using System.Text.Json.Serialization;

namespace Bft.Gateway;

/// <summary>The records that HTTP saves.</summary>
[JsonSourceGenerationOptions(
    JsonSerializerDefaults.Web, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true,
    GenerationMode = JsonSourceGenerationMode.Metadata)]
[JsonSerializable(typeof(EventIds.Saved), TypeInfoPropertyName = "SavedEventId")]
[JsonSerializable(typeof(NamedCursors.Saved), TypeInfoPropertyName = "SavedCursor")]
internal sealed partial class HttpStateJson : JsonSerializerContext;
