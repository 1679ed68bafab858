using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Bft.Cli.Processes;
using Bft.Packaging.Tests.Support;
using Bft.Style.Tests;

namespace Bft.Packaging.Tests.Deployment;

/// <summary>Runs the commands of the Compose file as real processes.</summary>
public sealed class ComposeTests : IDisposable
{
    private readonly Image _image = new();

    public void Dispose() => _image.Dispose();

    [ProgramFact("docker-compose", "setpriv")]
    [Trait("Category", "Long")]
    public async Task The_trial_makes_its_keys_once_and_serves_an_order_the_gateway_and_the_dashboard_on_loopback()
    {
        int[] ports = FreePorts.Take(4);
        string file = Path.Combine(Repository.Root, "deploy", "container", "compose.yaml");
        ProcessStartInfo config = new("docker-compose", ["-f", file, "config", "--format=json"])
        {
            Environment =
            {
                ["BFT_MQTT_PORT"] = $"{ports[0]}",
                ["BFT_HTTP_PORT"] = $"{ports[1]}",
                ["BFT_DASHBOARD_PORT"] = $"{ports[2]}",
                ["BFT_AMQP_PORT"] = $"{ports[3]}",
            },
        };
        JsonNode services = JsonNode.Parse(await Child.ReadAsync(config))!["services"]!;
        string volume = _image.CreateVolume("state"), clusterFile = Path.Combine(volume, "cluster", "cluster.yaml");

        await Child.RunAsync(CommandOf(services["init"]!, volume));
        string cluster = await File.ReadAllTextAsync(clusterFile);
        await Child.RunAsync(CommandOf(services["init"]!, volume));
        Assert.Equal(cluster, await File.ReadAllTextAsync(clusterFile));

        // A witness listens on its address in cluster.yaml. The usual ports may be in use on this machine.
        Regex loopback = new(@"https://127\.0\.0\.1:\d+");
        Assert.Equal(4, loopback.Count(cluster));
        await File.WriteAllTextAsync(
            clusterFile, loopback.Replace(cluster, _ => $"https://127.0.0.1:{FreePorts.Take(1)[0]}"));
        Dictionary<string, Child> servers = services.AsObject().Where(service => service.Key != "init")
            .ToDictionary(service => service.Key, service => _image.Start(CommandOf(service.Value!, volume)));
        await servers["gateway"].WaitForAsync($"127.0.0.1:{ports[1]}");
        await servers["dashboard"].WaitForAsync($"http://127.0.0.1:{ports[2]}/");

        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        using StringContent body = new("1.08");
        using HttpResponseMessage certified =
            await http.PostAsync(new Uri($"http://127.0.0.1:{ports[1]}/topics/rates"), body);
        certified.EnsureSuccessStatusCode();
        string read = await Child.ReadAsync(
            _image.Bft("subscribe", "-c", clusterFile, "-i", "client", "rates", "--count=1", "--raw"));
        Assert.Equal("1.08", read.Trim());
        await Child.RunAsync(_image.Bft("topic", "add", "-c", clusterFile, "bids", "--ordered"));
        await Child.RunAsync(_image.Bft("publish", "-c", clusterFile, "-i", "client", "bids", "--ordered", "the first bid"));
        string page = await http.GetStringAsync(new Uri($"http://127.0.0.1:{ports[2]}/"));
        Assert.Contains("<html", page, StringComparison.Ordinal);
        await Task.WhenAll(servers.Values.Select(Image.StopAsync));
    }

    private ProcessStartInfo CommandOf(JsonNode service, string volume)
    {
        Assert.Equal(("host", "true"), (service.Text("network_mode"), service.Text("read_only")));
        string target = Assert.Single(service.Items("volumes")).Text("target");
        string Relocate(string text) =>
            text.Replace(target, volume, StringComparison.Ordinal).Replace("$$", "$", StringComparison.Ordinal);

        string[] entrypoint = service["entrypoint"] is null ? Image.Entrypoint : service.Texts("entrypoint");
        return _image.Command(
            [.. entrypoint, .. service.Texts("command").Select(Relocate)],
            Image.User,
            service.Map("environment").ToDictionary(variable => variable.Key, variable => Relocate(variable.Value)));
    }
}
