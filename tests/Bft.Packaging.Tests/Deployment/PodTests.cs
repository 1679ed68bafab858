using System.Net;
using System.Net.Http.Headers;
using System.Runtime.Versioning;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Bft.Packaging.Tests.Support;

namespace Bft.Packaging.Tests.Deployment;

/// <summary>Runs the commands, mounts and probes that the chart renders for the trial, as real processes.</summary>
[SupportedOSPlatform("linux")]
public sealed class PodTests : IDisposable
{
    private readonly Image _image = new();
    private readonly Dictionary<string, Dictionary<string, string>> _objects = [];
    private readonly string _home;
    private Pod[] _witnesses = [];

    public PodTests() => _home = _image.CreateVolume("operator");

    private string ClusterFile => Path.Combine(_home, "trial", "cluster.yaml");

    public void Dispose() => _image.Dispose();

    [ProgramFact("helm", "setpriv")]
    [Trait("Category", "Long")]
    public async Task Four_pods_certify_a_message_reload_the_ConfigMap_and_survive_a_lost_volume()
    {
        JsonNode[] manifests = await Chart.RenderAsync(Chart.Trial);
        await CreateClusterAsync(manifests);

        // A witness without peers must stay alive and reachable, or no cluster could ever start.
        _witnesses[0].Start();
        await _witnesses[0].WaitForAsync("startupProbe");
        Assert.Equal(HttpStatusCode.OK, await _witnesses[0].ProbeAsync("livenessProbe"));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await _witnesses[0].ProbeAsync("readinessProbe"));

        Array.ForEach(_witnesses[1..], pod => pod.Start());
        Pod gateway = StartGateway(manifests);
        await Task.WhenAll(_witnesses.Append(gateway).Select(pod => pod.WaitForAsync("readinessProbe")));
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        Assert.Equal(HttpStatusCode.OK, await PostAsync(http, $"http://{gateway.AddressOf("http")}"));

        await AdmitClientAsync("late");
        await Child.RunAsync(_image.Bft("publish", "-c", ClusterFile, "-i", "late", "news", "after the reload"));

        await LoseVolumeAsync();
        await Image.StopAsync(gateway.Process);
        gateway.Start();
        await gateway.WaitForAsync("readinessProbe");
        Assert.Equal(HttpStatusCode.OK, await PostAsync(http, $"http://{gateway.AddressOf("http")}"));
        string read = await Child.ReadAsync(
            _image.Bft("subscribe", "-c", ClusterFile, "-i", "client", "rates", "--count=2", "--raw"));
        Assert.Equal("1.081.08", read.Trim());
    }

    [ProgramFact("helm", "setpriv")]
    [Trait("Category", "Long")]
    public async Task A_gateway_with_a_Service_uses_the_mounted_certificate_and_passwords()
    {
        JsonNode[] manifests = await Chart.RenderAsync(Chart.Trial, "--set=gateway.tlsSecret=tls,gateway.usersSecret=users");
        await CreateClusterAsync(manifests);
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = new CertificateRequest("CN=gateway", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        string hash = await Child.ReadAsync(
            _image.Command(["sh", "-c", "echo secret | bft gateway password"], Image.User, []));
        _objects["tls"] =
            new() { ["tls.crt"] = certificate.ExportCertificatePem(), ["tls.key"] = key.ExportPkcs8PrivateKeyPem() };
        _objects["users"] =
            new() { ["users.yaml"] = $"users: [{{name: ann, password: \"{hash.Trim()}\", publish: [rates]}}]" };

        Array.ForEach(_witnesses, pod => pod.Start());
        Pod gateway = StartGateway(manifests);
        await gateway.WaitForAsync("readinessProbe");

        JsonNode service = manifests.Find("Service", "bft-gateway");
        Assert.True(gateway.IsSelectedBy(service));
        string address = $"https://{gateway.AddressOf(service.Text("spec.ports.1.targetPort"))}";
        using HttpClient http = new(new SocketsHttpHandler
        {
            UseProxy = false,
            SslOptions = { RemoteCertificateValidationCallback = (_, shown, _, _) => certificate.Equals(shown) },
        });
        Assert.Equal(HttpStatusCode.Unauthorized, await PostAsync(http, address));
        http.DefaultRequestHeaders.Authorization =
            new AuthenticationHeaderValue("Basic", Convert.ToBase64String("ann:secret"u8));
        Assert.Equal(HttpStatusCode.OK, await PostAsync(http, address));
    }

    [ProgramFact("helm", "setpriv")]
    [Trait("Category", "Long")]
    public async Task An_orderer_gives_positions_and_continues_from_its_volume()
    {
        JsonNode[] manifests = await Chart.RenderAsync(Chart.Trial, "--set=orderer.enabled=true");
        await CreateClusterAsync(manifests);
        foreach (Pod witness in _witnesses)
        {
            witness.Start();
        }

        await Task.WhenAll(_witnesses.Select(pod => pod.WaitForAsync("readinessProbe")));
        await Child.RunAsync(_image.Bft("client", "add", "orderer", "-c", ClusterFile));
        await Child.RunAsync(_image.Bft("topic", "add", "bids", "--orderers=orderer", "-c", ClusterFile));
        _objects["bft-orderer"] = FilesIn(Path.Combine(_home, "trial", "clients", "orderer"));
        Pod orderer = new(_image, manifests.Find("StatefulSet", "bft-orderer"), 0);
        Assert.True(orderer.IsSelectedBy(manifests.Find("Service", "bft-orderer-pods")));
        orderer.Project(_objects);

        foreach (string message in new[] { "before the restart", "after the restart" })
        {
            orderer.Start();
            await orderer.WaitForAsync("readinessProbe");
            await Child.RunAsync(_image.Bft("publish", "-c", ClusterFile, "-i", "client", "bids", message, "--ordered"));
            await Image.StopAsync(orderer.Process);
        }

        Assert.True(Directory.Exists(Path.Combine(orderer.Claim, "data", "orders")));
    }

    [ProgramFact("helm", "setpriv", "minio")]
    [Trait("Category", "Long")]
    public async Task A_witness_follows_the_Secret_of_its_object_store()
    {
        await using ObjectStoreServer store = await ObjectStoreServer.StartedAsync();
        JsonNode[] manifests = await Chart.RenderAsync(
            Chart.Trial,
            $"--set=tiering.enabled=true,tiering.endpoint={store.Endpoint},tiering.bucket={ObjectStoreServer.Bucket}",
            "--set=tiering.localBytes=64MiB,tiering.credentialsSecret=store",
            "--set-string=extraEnv[0].name=AWS_EC2_METADATA_DISABLED,extraEnv[0].value=true");
        _objects["bft-tiering"] = manifests.Find("ConfigMap", "bft-tiering").Map("data");
        _objects["store"] = new() { ["AWS_ACCESS_KEY_ID"] = ObjectStoreServer.AccessKey, ["AWS_SECRET_ACCESS_KEY"] = "revoked" };
        await CreateClusterAsync(manifests);
        _witnesses[0].Start();
        await _witnesses[0].Process.WaitForAsync("SignatureDoesNotMatch");

        _objects["store"]["AWS_SECRET_ACCESS_KEY"] = $"{ObjectStoreServer.SecretKey}\n";
        _witnesses[0].Project(_objects);

        await _witnesses[0].Process.WaitForAsync($"{store.Endpoint.Port} works again");
    }

    private static async Task<HttpStatusCode> PostAsync(HttpClient http, string gateway)
    {
        using StringContent body = new("1.08");
        using HttpResponseMessage response = await http.PostAsync(new Uri($"{gateway}/topics/rates"), body);
        return response.StatusCode;
    }

    /// <summary>Creates the keys, Secrets and ConfigMap as docs/kubernetes.md says. It starts no pod.</summary>
    private async Task CreateClusterAsync(JsonNode[] manifests)
    {
        JsonNode set = manifests.Find("StatefulSet", "bft");
        _witnesses =
            [.. Enumerable.Range(0, (int)set.At("spec.replicas")!).Select(ordinal => new Pod(_image, set, ordinal))];
        string trial = Path.Combine(_home, "trial");
        await Child.RunAsync(_image.Bft(
            ["init", "--out", trial, "--client=client", "--client=gateway",
                .. _witnesses.Select(pod => $"--host={pod.Name}")]));

        // Each address is resolved through the rendered Service of that name, as DNS and kube-proxy would do.
        string cluster = await File.ReadAllTextAsync(ClusterFile);
        for (int index = 0; index < _witnesses.Length; index++)
        {
            JsonNode service = manifests.Find("Service", $"bft-{index}");
            Assert.Equal("true", service.Text("spec.publishNotReadyAddresses"));
            string target = Assert.Single(_witnesses, pod => pod.IsSelectedBy(service))
                .AddressOf(service.Text("spec.ports.0.targetPort"));
            string address = $"bft-{index}:{service.Text("spec.ports.0.port")}";
            Assert.Contains(address, cluster, StringComparison.Ordinal);
            cluster = cluster.Replace(address, target, StringComparison.Ordinal);
            _objects[$"bft-witness-{index}"] = FilesIn(Path.Combine(trial, $"witness-{index}"));
        }

        _objects["bft-gateway"] = FilesIn(Path.Combine(trial, "clients", "gateway"));
        await ApplyAsync(cluster);
    }

    private static Dictionary<string, string> FilesIn(string folder) =>
        new DirectoryInfo(folder).GetFiles().ToDictionary(file => file.Name, file => File.ReadAllText(file.FullName));

    private async Task ApplyAsync(string cluster)
    {
        await File.WriteAllTextAsync(ClusterFile, cluster);
        _objects["bft-cluster"] = new() { ["cluster.yaml"] = cluster };
        Array.ForEach(_witnesses, pod => pod.Project(_objects));
    }

    private Pod StartGateway(JsonNode[] manifests)
    {
        Pod gateway = new(_image, manifests.Find("StatefulSet", "bft-gateway"), 0);
        gateway.Project(_objects);
        gateway.Start();
        return gateway;
    }

    private async Task AdmitClientAsync(string name)
    {
        JsonNode identity =
            JsonNode.Parse(await Child.ReadAsync(_image.Bft("identity", name, "-c", ClusterFile, "--json")))!;
        JsonNode cluster = Chart.Parse(await File.ReadAllTextAsync(ClusterFile))[0];
        cluster["clients"]!.AsArray().Add(new JsonObject { ["name"] = name, ["key"] = identity.Text("key") });
        cluster["topics"]!["news"] = new JsonObject { ["publish"] = new JsonArray(name) };

        await ApplyAsync(cluster.ToString());

        await Task.WhenAll(_witnesses.Select(pod => pod.Process.WaitForAsync("Reloaded")));
    }

    /// <summary>Restarts two witnesses with dataLost. Only the one whose volume is empty may be affected.</summary>
    private async Task LoseVolumeAsync()
    {
        JsonNode set = (await Chart.RenderAsync(Chart.Trial, "--set=dataLost=true")).Find("StatefulSet", "bft");
        Assert.Equal("OnDelete", set.Text("spec.updateStrategy.type"));
        Assert.Contains("--data-lost", set.Texts("spec.template.spec.containers.0.args"));
        (Pod lost, Pod intact) = (_witnesses[1], _witnesses[2]);
        await Task.WhenAll(Image.StopAsync(lost.Process), Image.StopAsync(intact.Process));
        Directory.Delete(lost.Claim, recursive: true);

        lost.Start(set);
        intact.Start(set);

        await Task.WhenAll(intact.WaitForAsync("readinessProbe"), lost.Process.WaitForAsync("error[105]"));
        await lost.WaitForAsync("livenessProbe");
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await lost.ProbeAsync("readinessProbe"));
    }
}
