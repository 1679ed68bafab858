using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Bft.Gateway;

/// <summary>Lists every type that the gateway saves, because a native program cannot serialize by reflection.</summary>
[JsonSourceGenerationOptions(
    JsonSerializerDefaults.Web, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true,
    GenerationMode = JsonSourceGenerationMode.Metadata)]
[JsonSerializable(typeof(bool))]
[JsonSerializable(typeof(ulong))]
[JsonSerializable(typeof(byte[]))]
[JsonSerializable(typeof(string))]
[JsonSerializable(typeof(string[]))]
[JsonSerializable(typeof(JsonObject))]
[JsonSerializable(typeof(Filter))]
[JsonSerializable(typeof(Will))]
[JsonSerializable(typeof(Outgoing.SavedMessage))]
[JsonSerializable(typeof(Backlog.Saved), TypeInfoPropertyName = "SavedBacklog")]
[JsonSerializable(typeof(EventIds.Saved), TypeInfoPropertyName = "SavedEventIds")]
[JsonSerializable(typeof(MqttSession.Saved), TypeInfoPropertyName = "SavedMqttSession")]
[JsonSerializable(typeof(NamedCursors.Saved), TypeInfoPropertyName = "SavedNamedCursors")]
[JsonSerializable(typeof(Outgoing.Saved), TypeInfoPropertyName = "SavedOutgoing")]
[JsonSerializable(typeof(RetainedRun.Saved), TypeInfoPropertyName = "SavedRetainedRun")]
internal sealed partial class StateJson : JsonSerializerContext
{
    /// <exception cref="NotSupportedException">The type is missing from the list.</exception>
    public static JsonTypeInfo<T> Of<T>() => Default.Options.GetTypeInfo<T>();
}
