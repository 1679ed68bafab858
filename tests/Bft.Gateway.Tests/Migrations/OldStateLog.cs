using System.Globalization;
using System.Numerics;
using System.Text;
using System.Text.Json;

namespace Bft.Gateway.Tests;

/// <summary>Writes the state file of releases 0.3.0 and 0.4.0.</summary>
internal static class OldStateLog
{
    /// <summary>Appends one commit. A value is JSON, and null deletes its name.</summary>
    public static void Commit(string path, IEnumerable<(string Name, string? Json)> changes) => File.AppendAllLines(
        path,
        changes.Select(change => $"[\"{JsonEncodedText.Encode(change.Name)}\"{(change.Json is null ? "" : ",")}{change.Json}]").Append("[]")
            .Select(array => string.Create(CultureInfo.InvariantCulture, $"{ChecksumOf(array):x8} {array}")));

    /// <summary>Returns the state of a gateway for one topic, whose sessions each have a filter and a message that waits.</summary>
    public static IEnumerable<(string Name, string? Json)> Fleet(string topic, byte[] cursor, int retained, int sessions)
    {
        string publisher = new('1', 64);
        yield return ($"topic/{topic}", $"\"{Convert.ToBase64String(cursor)}\"");
        for (int i = 0; i < retained; i++)
        {
            yield return ($"retained/{topic}\n{topic}/meter/{i}", $$"""
                {"retained":[{"publisher":"{{publisher}}","subject":"meter/{{i}}","contentType":"",
                "headers":[{"name":"mqtt-retain","value":"MQ=="}],"payload":"{{Base64($"value {i}")}}",
                "sequence":0,"index":0,"timeMs":1800000000000,"isRepeat":false}],"others":[],"links":[]}
                """.ReplaceLineEndings(""));
        }

        for (int i = 0; i < sessions; i++)
        {
            yield return ($"session/device-{i}", $$"""
                {"user":"","read":["*"],"expirySeconds":4294967295,"offlineSince":null,"origin":"{{Base64($"{i:d16}")}}",
                "unreleased":[],"inJournal":[]}
                """.ReplaceLineEndings(""));
            yield return ($"filter/device-{i}\0{topic}/command/{i}", $$"""
                {"text":"{{topic}}/command/{{i}}","qos":1,"noLocal":false,"retainAsPublished":false,"id":0,"topics":[]}
                """);
            yield return ($"message/{(2 * i) + 1}", $$"""
                {"topic":"{{topic}}","publisher":"{{publisher}}","subject":"command/{{i}}","contentType":"","headers":[],
                "payload":"{{Base64($"command {i}")}}","counter":0}
                """.ReplaceLineEndings(""));
            yield return ($"delivery/{(2 * i) + 2}", $$"""
                {"queue":"session/device-{{i}}","message":{{(2 * i) + 1}},"qos":1,"isRetained":false,"isRepeat":false,
                "subscriptionIds":null,"packetId":0}
                """.ReplaceLineEndings(""));
        }
    }

    private static uint ChecksumOf(string text) =>
        ~Encoding.UTF8.GetBytes(text).Aggregate(uint.MaxValue, (sum, next) => BitOperations.Crc32C(sum, next));

    private static string Base64(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));
}
