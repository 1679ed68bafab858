using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Nodes;
using Bft.Packaging.Tests.Support;
using Bft.Style.Tests;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;
using YamlDotNet.Serialization;

namespace Bft.Packaging.Tests.Deployment;

/// <summary>Runs helm on the chart, and reads the manifests that it renders.</summary>
internal static class Chart
{
    public static string Folder { get; } = Path.Combine(Repository.Root, "deploy", "helm", "bft-witness");

    public static string Trial { get; } = $"--values={Path.Combine(Folder, "values-trial.yaml")}";

    /// <summary>Turns on every option that the defaults and the trial leave off.</summary>
    public static string Everything { get; } = $"--values={TestFile("values-everything.yaml")}";

    public static string TestFile(string name) =>
        Path.Combine(Repository.Root, "tests", "Bft.Packaging.Tests", "Deployment", name);

    /// <summary>A helm command that cannot find the developer's own Kubernetes cluster.</summary>
    public static ProcessStartInfo Helm(params IEnumerable<string> arguments) =>
        new("helm", arguments) { Environment = { ["KUBECONFIG"] = "/nonexistent" } };

    public static async Task<JsonNode[]> RenderAsync(params string[] options) =>
        Parse(await Child.ReadAsync(Helm(["template", "bft", Folder, .. options])));

    public static JsonNode[] Parse(string yaml)
    {
        IDeserializer reader = new DeserializerBuilder()
            .WithAttemptingUnquotedStringTypeDeserialization().WithDuplicateKeyChecking().Build();
        Parser parser = new(new StringReader(yaml));
        parser.Consume<StreamStart>();
        List<JsonNode?> documents = [];
        while (parser.Accept<DocumentStart>(out _))
        {
            documents.Add(JsonNode.Parse(JsonSerializer.Serialize(reader.Deserialize(parser))));
        }

        return [.. documents.OfType<JsonNode>()];
    }

    public static JsonNode Find(this IEnumerable<JsonNode> manifests, string kind, string name) =>
        Assert.Single(manifests, manifest => manifest.Text("kind") == kind && manifest.Text("metadata.name") == name);

    /// <summary>Follows a path such as "spec.ports.0.name". Returns null if nothing is there.</summary>
    public static JsonNode? At(this JsonNode node, string path) => path.Split('.').Aggregate(
        (JsonNode?)node,
        (parent, step) => parent is JsonArray list ? list[int.Parse(step, provider: null)] : parent?[step]);

    public static string Text(this JsonNode node, string path) => node.At(path)?.ToString() ?? "";

    public static JsonNode[] Items(this JsonNode node, string path) =>
        [.. node.At(path)?.AsArray().OfType<JsonNode>() ?? []];

    public static string[] Texts(this JsonNode node, string path) => [.. node.Items(path).Select(item => item.ToString())];

    public static Dictionary<string, string> Map(this JsonNode node, string path) =>
        node.At(path)?.AsObject().ToDictionary(entry => entry.Key, entry => entry.Value!.ToString()) ?? [];
}
