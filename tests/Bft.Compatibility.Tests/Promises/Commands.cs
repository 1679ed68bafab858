using System.Text.Json;

namespace Bft.Compatibility.Tests;

/// <summary>Runs today's commands in a cluster. The arguments in a line are separated by spaces.</summary>
internal static class Commands
{
    public static Task<string[]> RunAsAsync(this ProcessCluster cluster, string key, string line, int exitCode = 0) =>
        cluster.RunAsync(Programs.Bft, [.. line.Split(' '), "--identity", key, "--json"], exitCode);

    /// <summary>Returns the payloads that a reading command prints.</summary>
    public static async Task<string[]> ReadAsAsync(this ProcessCluster cluster, string key, string line) =>
        [.. (await cluster.RunAsAsync(key, line)).Events("message").Select(message => message.Text("payload")!)];

    /// <summary>Returns the report of <c>bft verify</c> and the messages that it shows.</summary>
    public static async Task<(JsonElement Report, JsonElement[] Messages)> VerifyAsync(this ProcessCluster cluster, string line)
    {
        string[] output = await cluster.RunAsync(Programs.Bft, ["verify", .. line.Split(' '), "--show", "--json"]);
        return (output.Events("verified").Single(), [.. output.Events("message")]);
    }
}
