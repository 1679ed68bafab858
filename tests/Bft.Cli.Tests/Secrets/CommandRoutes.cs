using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Bft.Cli.Tests.Support;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Tests.Secrets;

/// <summary>Asks for a topic's messages in each way that the library and the commands offer.</summary>
internal sealed class CommandRoutes(TestCluster cluster, SecretBook book)
{
    /// <summary>Reads with a copy of cluster.yaml that allows everything, so that only the witnesses can refuse.</summary>
    public async Task ReadAsync(string client, string keyFile, string[] topics)
    {
        string witnesses = Regex.Match(await File.ReadAllTextAsync(cluster.Yaml), "(?s)^.*?(?=\norganisations:)").Value;
        await using BftClient named = BftClient.Connect(cluster.Yaml, keyFile);

        // Only an entry with the topic's own name wins over the directory, by which the client would refuse itself.
        string entries = string.Join(", ", topics.Select(topic => $"'{topic}': {{read: [me]}}"));
        string open = $"{witnesses}\nclients: [{{name: me, key: '{named.Identity}'}}]\ntopics: {{{entries}}}\n";
        await using BftClient reader = BftClient.Connect(new BftClientOptions { Cluster = ClusterFile.Parse(open, "open"), KeyFile = keyFile });
        await Task.WhenAll(topics.Select(async topic =>
        {
            using CancellationTokenSource stop = new(TimeSpan.FromSeconds(10));
            try
            {
                await using Subscription all = await reader.SubscribeAsync(new Topic(topic), new() { UntilEnd = true }, stop.Token);
                await foreach (Delivery delivery in all.WithCancellation(stop.Token))
                {
                    byte[] headers = [.. (delivery.Message.Headers ?? []).SelectMany(header => header.Value.ToArray())];
                    byte[] subject = Encoding.UTF8.GetBytes(delivery.Message.Subject ?? "");
                    book.Check(client, $"library {topic.Split('/')[0]}", topic, [.. subject, .. headers, .. delivery.Message.Payload.Span]);
                }
            }
            catch (Exception refusal) when (refusal is BftException or OperationCanceledException)
            {
                // Most of these reads are not allowed.
            }
        }));
    }

    public async Task RunAsync(string client, string keyFile, string topic, string group)
    {
        string file = cluster[$"{client}.out"];
        foreach (string name in (string[])[topic, $"dead/{group}", $"group/{group}"])
        {
            await AskAsync("subscribe", name, "--until-end", "--json", "--receipt", file);
            await AskAsync("export", name, "--out", file);
        }

        await AskAsync("lag", topic, "--group", group, "--json");
        await AskAsync("group", "show", group, "--json");
        foreach (JsonElement letter in (await AskAsync("dead", "list", group, "--json")).Events.Take(2))
        {
            if (letter.TryGetProperty("id", out JsonElement id))
            {
                await AskAsync("dead", "show", group, id.GetString()!);
            }
        }

        async Task<BftResult> AskAsync(params string[] arguments)
        {
            File.Delete(file);
            BftResult result = await cluster.RunAsync([.. arguments, "--identity", keyFile, "--timeout", "10s"]);
            byte[] saved = File.Exists(file) ? await File.ReadAllBytesAsync(file) : [];
            book.Check(client, arguments[0], string.Join(' ', arguments), [.. result.OutputBytes, .. Encoding.UTF8.GetBytes(result.Error), .. saved]);
            return result;
        }
    }
}
