using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>
/// Words the errors that say which commands, or without a directory which lines of cluster.yaml, a pattern needs.
/// </summary>
internal static class PolicyLines
{
    private const string Put = "Put these lines under 'topics' in every copy of cluster.yaml, and reload the witnesses:";

    private static readonly JsonSerializerOptions YamlString = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public static string Quoted(string text) => PlainText.Escape(JsonValue.Create(text).ToJsonString(YamlString));

    public static PolicyException ForMailbox(string problem, string owner) => new(
        $"{problem} {Put}\n"
        + $"  {Quoted($"inbox/{owner}")}: {{publish: [\"*\"], read: [{Quoted(owner)}]}}\n"
        + $"  {Quoted($"reply/{owner}")}: {{publish: [\"*\"], read: [{Quoted(owner)}], retainAge: 1h}}");

    public static PolicyException ForGroup(BftClient client, string group) =>
        new(client.HasDirectory() ? GroupCommand(client, group) :
        $"The group {Quoted(group)} needs a topic policy of its own that admits {NameOf(client)}. List its members under 'publish', "
        + "and its members and the writers of bounded channels under 'read'. If it has a policy already, keep the names in it. "
        + $"{Put}\n"
        + $"  {Quoted($"group/{group}")}: {{publish: [{NameOf(client)}], read: [\"*\"], retainBytes: 4000000}}\n"
        + $"  {Quoted($"dead/{group}")}: {{publish: [{NameOf(client)}], read: [{NameOf(client)}]}}");

    public static PolicyException ForDeadLetters(BftClient client, Topic topic) => new(
        client.HasDirectory() ? TopicCommand(client, topic, "publish dead letters to") :
        $"{NameOf(client)} may not publish dead letters to {Quoted(topic.Name)}. {Put}\n"
        + $"  {Quoted(topic.Name)}: {{publish: [{NameOf(client)}], read: [{NameOf(client)}]}}");

    public static PolicyException ForKeys(BftClient client, Topic topic) => new(
        client.HasDirectory() ? TopicCommand(client, topic, "use the encryption keys in") :
        $"Encryption needs the topic {Quoted(topic.Name)}, which {NameOf(client)} may not use. {Put}\n"
        + $"  {Quoted(topic.Name)}: {{publish: [\"*\"], read: [\"*\"]}}");

    public static string NoClient(PublicKey key) =>
        $"The key {key} belongs to no client, or was retired. An admin adds a client with `bft client add NAME`.";

    private static string GroupCommand(BftClient client, string group) => PlainText.Escape(
        client.Cluster.ClientOf(client.Identity)?.Name is not { } name ? NoClient(client.Identity)
        : client.Cluster.Directory.Groups.Any(known => known.Name == group)
            ? $"'{name}' is no member of the group '{group}'. An admin adds it with `bft group edit {group} --add-members {name}`."
            : $"There is no group '{group}' that admits '{name}'. An admin adds it with `bft group add {group} --add-members {name}`.");

    private static string TopicCommand(BftClient client, Topic topic, string action) => PlainText.Escape(
        client.Cluster.ClientOf(client.Identity)?.Name is not { } name ? NoClient(client.Identity)
        : $"'{name}' may not {action} '{topic}'. An admin allows that with "
            + (client.Cluster.Directory.Topics.Any(known => known.Name == topic.Name)
                ? $"`bft topic edit {topic} --add-publish {name} --add-read {name}`."
                : $"`bft topic add {topic} --add-publish {name} --add-read {name}`."));

    private static string NameOf(BftClient client) => Quoted(client.Cluster.ClientOf(client.Identity)?.Name ?? "NAME");
}
