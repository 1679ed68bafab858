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

    public static PolicyException ForGroup(BftClient client, string group, bool isMember) =>
        new(client.HasDirectory() ? GroupCommand(client, group, isMember) :
        $"The group {Quoted(group)} needs a topic policy of its own that admits {NameOf(client)}. List its members under 'publish', "
        + "and its members and the writers of bounded channels under 'read'. If it has a policy already, keep the names in it. "
        + $"{Put}\n"
        + $"  {Quoted($"group/{group}")}: {{publish: [{NameOf(client)}], read: [\"*\"], retainBytes: 4000000}}\n"
        + $"  {Quoted($"dead/{group}")}: {{publish: [{NameOf(client)}], read: [{NameOf(client)}]}}");

    public static PolicyException ForDeadLetters(BftClient client, Topic topic) => new(
        client.HasDirectory() ? TopicCommand(client, topic, "publish dead letters to", toRead: false) :
        $"{NameOf(client)} may not publish dead letters to {Quoted(topic.Name)}. {Put}\n"
        + $"  {Quoted(topic.Name)}: {{publish: [{NameOf(client)}], read: [{NameOf(client)}]}}");

    public static PolicyException ForKeys(BftClient client, Topic topic, bool toRead) => new(
        client.HasDirectory() ? TopicCommand(client, topic, "use the encryption keys in", toRead) :
        $"Encryption needs the topic {Quoted(topic.Name)}, which {NameOf(client)} may not use. {Put}\n"
        + $"  {Quoted(topic.Name)}: {{publish: [\"*\"], read: [\"*\"]}}");

    public static PolicyException ForTable(BftClient client, Topic topic) => new(
        $"The table {Quoted(topic.Name)} has an age limit, so its writer publishes its values again. One that may not read it "
        + "can thereby bring back a value that another process with its key has replaced. "
        + $"{client.Cluster.HowToAllow(topic, client.Identity, toRead: true)} "
        + "If no other process writes with this key, set BusOptions.AllowStaleTableValues instead.");

    public static string NoClient(PublicKey key) =>
        $"The key {key} belongs to no client, or was retired. An admin adds a client with `bft client add NAME`.";

    /// <summary>A member can acknowledge jobs, so a client that only reads the progress is not advised to become one.</summary>
    private static string GroupCommand(BftClient client, string group, bool isMember)
    {
        Topic progress = new($"group/{group}");
        if (client.Cluster.ClientOf(client.Identity)?.Name is not { } name)
        {
            return NoClient(client.Identity);
        }

        bool isAdded = client.Cluster.Directory.Groups.Any(known => known.Name == group);
        return PlainText.Escape((isAdded, isMember) switch
        {
            (true, true) => $"'{name}' is no member of the group '{group}'. An admin adds it with `bft group edit {group} --add-members {name}`.",
            (false, true) => $"There is no group '{group}' that admits '{name}'. An admin adds it with `bft group add {group} --add-members {name}`.",
            (true, false) => $"'{name}' may not read the progress of the group '{group}'. An admin allows that with `bft group edit {group} --add-read {name}`.",
            (false, false) when client.Cluster.HasPolicyFor(progress) => TopicCommand(client, progress, "read the group's progress in", toRead: true),
            _ => $"There is no group '{group}'. `bft group list` shows the names.",
        });
    }

    private static string TopicCommand(BftClient client, Topic topic, string action, bool toRead) => PlainText.Escape(
        client.Cluster.ClientOf(client.Identity)?.Name is not { } name ? NoClient(client.Identity)
        : $"'{name}' may not {action} '{topic}'. {client.Cluster.HowToAllow(topic, client.Identity, toRead)}");

    private static string NameOf(BftClient client) => Quoted(client.Cluster.ClientOf(client.Identity)?.Name ?? "NAME");
}
