using System.Diagnostics;
using System.Text.Json.Nodes;
using Bft.Packaging.Tests.Support;
using Bft.Style.Tests;

namespace Bft.Packaging.Tests.Deployment;

/// <summary>Installs the chart in a real Kubernetes control plane.</summary>
public sealed class ApiServerTests : IDisposable
{
    private readonly ControlPlane _kubernetes = new();

    public void Dispose() => _kubernetes.Dispose();

    // The steps share one test, because the control plane takes long to start.
    [ProgramFact("helm", "kubectl", "etcd", "kube-apiserver", "kube-controller-manager")]
    public async Task Kubernetes_creates_the_restricted_pods_and_evicts_only_one_witness_of_four()
    {
        await _kubernetes.StartAsync();
        string definitions = Chart.TestFile("monitoring-crds.yaml");
        await Child.RunAsync(_kubernetes.Kubectl("create", "-f", definitions));
        await _kubernetes.WaitForAsync("default", "customresourcedefinitions", all => all.All(definition =>
            definition.Items("status.conditions")
                .Any(it => it.Text("type") == "Established" && it.Text("status") == "True")));

        string clusterFile = $"--set-file=cluster.file={Path.Combine(Repository.Root, "cluster.yaml")}";
        await Task.WhenAll(
            InstallAsync("defaults", ["bft-0"]),
            InstallAsync("everything", ["bft-0", "bft-1", "bft-gateway-0", "bft-orderer-0"], Chart.Everything),
            InstallAsync("role", ["bft-0"], "--set=tiering.enabled=true,tiering.bucket=b,tiering.localBytes=1GiB,tiering.roleArn=r"),
            InstallAsync("trial", ["bft-0", "bft-1", "bft-2", "bft-3", "bft-gateway-0"], Chart.Trial, clusterFile));

        await ReportReadyAsync();
        await Child.RunAsync(await EvictionAsync("bft-2"));
        string refusal = await Child.RunAsync(await EvictionAsync("bft-0"), exitCode: 1);
        Assert.Contains("would violate the pod's disruption budget", refusal, StringComparison.Ordinal);
        await Child.RunAsync(await EvictionAsync("bft-gateway-0"));

        // A lone witness that is not ready must not block the drain of its node.
        const string NotReady = """{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "False"}]}}""";
        await Child.RunAsync(_kubernetes.Kubectl("patch", "-n", "defaults", "pod", "bft-0", "--subresource=status", "-p", NotReady));
        await Child.RunAsync(await EvictionAsync("bft-0", "defaults"));
    }

    private async Task InstallAsync(string space, string[] expectedPods, params string[] values)
    {
        await _kubernetes.CreateNamespaceAsync(space);
        // Unlike helm, kubectl can fail on unknown fields and on warnings.
        string manifests = await Child.ReadAsync(Chart.Helm(["template", "bft", Chart.Folder, "-n", space, .. values]));
        await Child.RunAsync(_kubernetes.Kubectl(
            "create", "-n", space, "--dry-run=server", "--validate=strict", "--warnings-as-errors",
            "-f", await _kubernetes.WriteAsync($"{space}.yaml", manifests)));

        await Child.RunAsync(_kubernetes.Command("helm", ["install", "bft", Chart.Folder, "-n", space, .. values]));

        // The API server checks a pod template fully only when the controller makes a pod from it.
        JsonNode[] pods = await _kubernetes.WaitForAsync(space, "pods", pods => pods.Length == expectedPods.Length);
        Assert.Equal(expectedPods, pods.Select(pod => pod.Text("metadata.name")));
    }

    /// <summary>Reports the trial's pods as ready, which a kubelet would do.</summary>
    private async Task ReportReadyAsync()
    {
        const string Ready = """{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}""";
        await Child.RunAsync(_kubernetes.Kubectl(
            "patch", "-n", "trial", "pod", "bft-0", "bft-1", "bft-2", "bft-3", "bft-gateway-0",
            "--subresource=status", "-p", Ready));
        await _kubernetes.WaitForAsync(
            "trial", "poddisruptionbudgets", budgets => budgets[0].Text("status.currentHealthy") == "4");
    }

    private async Task<ProcessStartInfo> EvictionAsync(string pod, string space = "trial")
    {
        string request = $$"""{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "{{pod}}"} }""";
        string file = await _kubernetes.WriteAsync("eviction.json", request);
        return _kubernetes.Kubectl("create", $"--raw=/api/v1/namespaces/{space}/pods/{pod}/eviction", "-f", file);
    }
}
