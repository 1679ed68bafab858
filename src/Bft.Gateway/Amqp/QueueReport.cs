using System.Text.Json;
using System.Text.Json.Serialization;

namespace Bft.Gateway.Amqp;

/// <summary>The figures of one queue.</summary>
/// <param name="Vhost">Its virtual host.</param>
/// <param name="Name">Its name.</param>
/// <param name="Durable">Whether it outlives a restart.</param>
/// <param name="Ready">The messages that wait for a consumer.</param>
/// <param name="Unacked">The messages that consumers have and have not settled.</param>
/// <param name="Consumers">Its consumers.</param>
internal sealed record QueueFigures(string Vhost, string Name, bool Durable, long Ready, long Unacked, int Consumers);

/// <summary>What a gateway publishes of its queues in the topic gateway-status/NAME, as JSON.</summary>
/// <param name="Time">When the gateway wrote it.</param>
/// <param name="Running">False in the last report of a gateway that has stopped cleanly.</param>
/// <param name="Queues">The queues, by virtual host and name.</param>
/// <param name="Omitted">How many of the shortest queues were left out, because a message has no room for them.</param>
internal sealed record QueueReport(DateTimeOffset Time, bool Running, IReadOnlyList<QueueFigures> Queues, int Omitted)
{
    /// <summary>A running gateway that has queues repeats its report this often, so an older one shows that it is gone.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(60);

    /// <summary>When the gateway's TLS certificate expires, if it has one.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public DateTimeOffset? CertificateExpiry { get; init; }

    /// <summary>Returns null if the bytes are no report.</summary>
    public static QueueReport? TryParse(ReadOnlySpan<byte> json)
    {
        try
        {
            return JsonSerializer.Deserialize(json, ReportJson.Default.QueueReport) is { } report && !report.Queues.Contains(null)
                ? report
                : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    public byte[] Encode() => JsonSerializer.SerializeToUtf8Bytes(this, ReportJson.Default.QueueReport);
}

[JsonSourceGenerationOptions(
    JsonSerializerDefaults.Web, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(QueueReport))]
internal sealed partial class ReportJson : JsonSerializerContext;
