using System.Text.Json;
using System.Text.Json.Serialization;

namespace Bft.Gateway;

/// <summary>The records that MQTT saves.</summary>
[JsonSourceGenerationOptions(
    JsonSerializerDefaults.Web, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true,
    GenerationMode = JsonSourceGenerationMode.Metadata)]
[JsonSerializable(typeof(Filter))]
[JsonSerializable(typeof(Will))]
[JsonSerializable(typeof(Outgoing.SavedMessage))]
[JsonSerializable(typeof(UnreadRange.Saved), TypeInfoPropertyName = "SavedUnreadRange")]
[JsonSerializable(typeof(MqttSession.Saved), TypeInfoPropertyName = "SavedSession")]
[JsonSerializable(typeof(Outgoing.Saved), TypeInfoPropertyName = "SavedOutgoing")]
[JsonSerializable(typeof(RetainedRun.Saved), TypeInfoPropertyName = "SavedRetainedRun")]
internal sealed partial class MqttStateJson : JsonSerializerContext;
