using System.Text.Json;
using Bft.Wire.Frames;

namespace Bft.Compatibility.Tests;

/// <summary>What the released version saw in the data that it wrote. It is stored as manifest.json.</summary>
/// <param name="Streams">The streams that each witness listed before it stopped.</param>
/// <param name="CertifiedOrders">How many orders the witnesses hold.</param>
/// <param name="JournaledOrders">How many orders there are with those that only the publisher's journal holds.</param>
/// <param name="Cursor">Where the cursor stands in the orders.</param>
/// <param name="Trimmed">How many messages were published in the trimmed topic, one in each batch.</param>
/// <param name="ProvenOrder">The order that one-order.receipt proves.</param>
internal sealed record Manifest(
    StoredStream[] Streams, int CertifiedOrders, int JournaledOrders, StoredCursor Cursor, int Trimmed, int ProvenOrder)
{
    private static readonly JsonSerializerOptions Json = new(JsonSerializerDefaults.Web) { WriteIndented = true };

    public static Manifest Load(string folder) =>
        JsonSerializer.Deserialize<Manifest>(File.ReadAllText(Path.Combine(folder, "manifest.json")), Json)!;

    public void Save(string folder) =>
        File.WriteAllText(Path.Combine(folder, "manifest.json"), JsonSerializer.Serialize(this, Json) + "\n");

    public StoredStream StreamOf(string topic) => Streams.Single(stream => stream.Topic == topic);
}

internal sealed record StoredStream(string Topic, string Id, string Publisher, ulong? Tip, ulong Floor)
{
    public static StoredStream[] ListedIn(StatusFrame status) =>
    [
        .. status.Streams
            .Select(s => new StoredStream(s.Topic.Name, $"{s.Stream}", $"{s.Publisher}", s.Tip?.Value, s.Floor.Value))
            .OrderBy(stream => stream.Id, StringComparer.Ordinal),
    ];
}

/// <param name="Name">The cursor's name.</param>
/// <param name="Next">The first order that was not committed. It lies inside a batch.</param>
/// <param name="DeliveredEnd">The first order after that batch, which the subscription never received.</param>
internal sealed record StoredCursor(string Name, int Next, int DeliveredEnd);
