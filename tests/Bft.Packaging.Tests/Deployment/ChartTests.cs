using System.Text.Json.Nodes;
using Bft.Packaging.Tests.Support;
using Bft.Style.Tests;

namespace Bft.Packaging.Tests.Deployment;

/// <summary>What the chart renders, and which values it refuses.</summary>
public sealed class ChartTests
{
    private static readonly string ExampleCluster = Path.Combine(Repository.Root, "cluster.yaml");

    [ProgramFact("helm")]
    public async Task The_chart_passes_helm_lint()
    {
        foreach (string[] values in new string[][] { [], [Chart.Trial], [Chart.Everything] })
        {
            string output = await Child.RunAsync(Chart.Helm(["lint", "--strict", Chart.Folder, .. values]));

            Assert.Contains("1 chart(s) linted, 0 chart(s) failed", output, StringComparison.Ordinal);
        }
    }

    [ProgramTheory("helm")]
    [InlineData(1, "cluster.size=0", 1)]
    [InlineData(4, "cluster.size=0", 1)]
    [InlineData(6, "cluster.size=0", 1)]
    [InlineData(7, "cluster.size=0", 2)]
    [InlineData(3, "cluster.size=9", 2)]
    [InlineData(4, "cluster.size=10", 3)]
    [InlineData(2, "cluster.size=13", 2)]
    [InlineData(64, "cluster.size=64", 21)]
    [InlineData(7, "disruptionBudget.maxUnavailable=1", 1)]
    [InlineData(4, "disruptionBudget.maxUnavailable=0", 0)]
    public async Task The_disruption_budget_never_takes_more_than_f_witnesses(int own, string setting, int expected)
    {
        JsonNode[] manifests = await Chart.RenderAsync(Witnesses(own), $"--set={setting}");

        Assert.Equal(expected, (int)manifests.Find("PodDisruptionBudget", "bft").At("spec.maxUnavailable")!);
    }

    [ProgramFact("helm")]
    public async Task The_disruption_budget_counts_the_witnesses_in_a_given_cluster_file()
    {
        JsonNode[] manifests =
            await Chart.RenderAsync(Witnesses(3), "--set-literal=cluster.file=Witnesses: [a,b,c,d,e,f,g]");

        Assert.Equal(2, (int)manifests.Find("PodDisruptionBudget", "bft").At("spec.maxUnavailable")!);
    }

    [ProgramTheory("helm")]
    [InlineData("1.26.9", "")]
    [InlineData("1.27.0-eks-1", "AlwaysAllow")]
    public async Task The_disruption_budget_has_an_eviction_policy_where_Kubernetes_knows_it(string version, string policy)
    {
        JsonNode budget = (await Chart.RenderAsync($"--kube-version={version}")).Find("PodDisruptionBudget", "bft");

        Assert.Equal(policy, budget.Text("spec.unhealthyPodEvictionPolicy"));
    }

    [ProgramTheory("helm")]
    [InlineData("1.33.4-gke.1", "minReadySeconds=30", "30")]
    [InlineData("1.33.4", "probes.readiness.initialDelaySeconds=45", "45")]
    [InlineData("1.34.0", "minReadySeconds=30", "")]
    public async Task The_readiness_probe_makes_the_pause_between_restarts_before_Kubernetes_1_34(
        string version, string setting, string delay)
    {
        const string Delay = "spec.template.spec.containers.0.readinessProbe.initialDelaySeconds";

        JsonNode[] manifests = await Chart.RenderAsync(Chart.Trial, $"--kube-version={version}", $"--set={setting}");

        Assert.Equal(delay, manifests.Find("StatefulSet", "bft").Text(Delay));
        Assert.NotEqual("30", manifests.Find("StatefulSet", "bft-gateway").Text(Delay));
    }

    [ProgramTheory("helm")]
    [InlineData("disruptionBudget.maxUnavailable=2", "at most 1 in a cluster of 4")]
    [InlineData("disruptionBudget.maxUnavailable=50%", "maxUnavailable")]
    [InlineData("witnesses[0].keySecret=a,witnesses[1].keySecret=a", "Two witnesses use the Secret a")]
    [InlineData("witnesses[0].keySecret=a,witnesses[0].nodePort=30400", "service.type must be NodePort")]
    [InlineData("cluster.size=3", "at least 4")]
    [InlineData("cluster.configMap=", "Set cluster.configMap")]
    [InlineData("cluster.file=cluster.yaml", "Pass it with --set-file")]
    [InlineData("cluster.size=7,cluster.file=witnesses: [a\\,b\\,c\\,d]", "cluster.file lists 4 witnesses")]
    [InlineData("persistence.size=10GB", "size")]
    [InlineData("replicas=4", "replicas")]
    [InlineData("tiering.enabled=true,tiering.bucket=b", "Tiering needs tiering.localBytes")]
    [InlineData("tiering.enabled=true,tiering.bucket=b,tiering.localBytes=1GiB,tiering.endpoint=http://s", "With an endpoint")]
    [InlineData("tiering.enabled=true,tiering.bucket=b,tiering.localBytes=1GiB,tiering.roleArn=r,tiering.credentialsSecret=s", "not both")]
    [InlineData("gateway.enabled=true", "The gateway needs a topic")]
    [InlineData("gateway.enabled=true,gateway.root=a,gateway.tlsSecret=tls", "Set both")]
    [InlineData("gateway.enabled=true,gateway.root=a,gateway.service.type=NodePort", "gets a Service only with")]
    [InlineData("gateway.vhosts[0].name=/", "topic")]
    [InlineData("gateway.vhosts[0].name=/,gateway.vhosts[0].topic=a,gateway.vhosts[1].name=/,gateway.vhosts[1].topic=b", "twice")]
    [InlineData("orderer.enabled=true,orderer.replicas=2", "replicas")]
    [InlineData("orderer.enabled=true,orderer.persistence.accessMode=ReadWriteMany", "accessMode")]
    [InlineData("orderer.enabled=true,orderer.keySecret=bft-gateway,gateway.enabled=true,gateway.root=a", "the same Secret")]
    public async Task Bad_values_are_refused_with_the_reason(string settings, string reason)
    {
        string output = await Child.RunAsync(Chart.Helm("template", "bft", Chart.Folder, $"--set={settings}"), exitCode: 1);

        Assert.Contains(reason, output, StringComparison.Ordinal);
    }

    [ProgramFact("helm")]
    public async Task Virtual_hosts_open_the_AMQP_port_of_a_single_gateway()
    {
        JsonNode[] manifests = await Chart.RenderAsync(Chart.Everything);

        JsonNode gateway = manifests.Find("StatefulSet", "bft-gateway"), service = manifests.Find("Service", "bft-gateway");
        string arguments = gateway.Text("spec.template.spec.containers.0.args");
        Assert.Contains("--vhost=/=jobs", arguments, StringComparison.Ordinal);
        Assert.Contains("--vhost=trade=orders,shared", arguments, StringComparison.Ordinal);
        Assert.Equal("1", gateway.Text("spec.replicas"));
        Assert.Equal(("5671", "amqp"), (service.Text("spec.ports.2.port"), service.Text("spec.ports.2.targetPort")));
    }

    [ProgramFact("helm")]
    public async Task With_a_standby_the_service_leads_only_to_the_ready_one_of_two_gateways()
    {
        JsonNode[] manifests = await Chart.RenderAsync(Chart.Everything, "--set=gateway.standby=true");

        JsonNode gateway = manifests.Find("StatefulSet", "bft-gateway");
        Assert.Contains("--standby", gateway.Text("spec.template.spec.containers.0.args"), StringComparison.Ordinal);
        Assert.Equal(("2", "OnDelete"), (gateway.Text("spec.replicas"), gateway.Text("spec.updateStrategy.type")));
        Assert.Null(manifests.Find("Service", "bft-gateway").At("spec.publishNotReadyAddresses"));
    }

    [ProgramFact("helm")]
    public async Task A_new_cluster_file_restarts_the_gateway_and_no_witness()
    {
        JsonNode[] before = await Chart.RenderAsync(Chart.Trial, $"--set-file=cluster.file={ExampleCluster}");
        JsonNode[] after = await Chart.RenderAsync(Chart.Trial, "--set-literal=cluster.file=witnesses: [a,b,c,d]");

        Assert.Equal(Repository.Text("cluster.yaml"),
            before.Find("ConfigMap", "bft-cluster-file").Map("data")["cluster.yaml"]);
        Assert.Equal(before.Find("StatefulSet", "bft").Text("spec"), after.Find("StatefulSet", "bft").Text("spec"));
        Assert.NotEqual(
            before.Find("StatefulSet", "bft-gateway").Text("spec"), after.Find("StatefulSet", "bft-gateway").Text("spec"));
    }

    [ProgramFact("helm")]
    public async Task The_alert_rules_are_those_of_the_repository_and_see_only_witnesses()
    {
        JsonNode[] manifests = await Chart.RenderAsync(Chart.Everything);
        string JobOf(string monitor) =>
            manifests.Find("ServiceMonitor", monitor).Text("spec.endpoints.0.relabelings.0.replacement");

        JsonNode rules = Assert.Single(Chart.Parse(Repository.Text("deploy/alerts.yml")));
        Assert.True(JsonNode.DeepEquals(rules, manifests.Find("PrometheusRule", "bft").At("spec")));
        Assert.Matches("^bft", JobOf("bft-witness"));
        Assert.DoesNotMatch("^bft", JobOf("bft-gateway"));
        Assert.DoesNotMatch("^bft", JobOf("bft-orderer"));
    }

    [ProgramFact("helm")]
    public async Task One_orderer_runs_with_its_own_key_and_volume_and_is_scraped()
    {
        JsonNode[] manifests = await Chart.RenderAsync(Chart.Everything);

        JsonNode orderer = manifests.Find("StatefulSet", "bft-orderer");
        Assert.Equal("1", orderer.Text("spec.replicas"));
        Assert.Equal("orderer-key", orderer.Text("spec.template.spec.volumes.1.projected.sources.0.secret.name"));
        Assert.Equal(["ReadWriteOncePod"], orderer.Texts("spec.volumeClaimTemplates.0.spec.accessModes"));
        Assert.Contains("--pause=200ms", orderer.Texts("spec.template.spec.containers.0.args"));
        Assert.Subset(
            manifests.Find("Service", "bft-orderer-pods").Map("metadata.labels").ToHashSet(),
            manifests.Find("ServiceMonitor", "bft-orderer").Map("spec.selector.matchLabels").ToHashSet());
    }

    /// <summary>An upgrade with --reuse-values has no section for the orderer if the installed chart had none.</summary>
    [ProgramTheory("helm")]
    [InlineData("serviceMonitor.enabled=true")]
    [InlineData("serviceMonitor.enabled=true,orderer=null")]
    public async Task There_is_no_orderer_unless_it_is_enabled(string settings)
    {
        JsonNode[] manifests = await Chart.RenderAsync(Chart.Trial, $"--set={settings}");

        Assert.DoesNotContain(manifests, manifest => manifest.Text("metadata.labels").Contains("orderer", StringComparison.Ordinal));
    }

    [ProgramFact("helm")]
    public async Task Each_witness_tiers_to_a_prefix_of_its_own()
    {
        Dictionary<string, string> files =
            (await Chart.RenderAsync(Chart.Everything)).Find("ConfigMap", "bft-tiering").Map("data");

        Assert.Equal(["bft-0.yaml", "bft-1.yaml"], files.Keys);
        Assert.Equal(["audit/bft-0", "audit/bft-1"], files.Values.Select(file => Chart.Parse(file)[0].Text("prefix")));
        Assert.Equal("false", Chart.Parse(files["bft-0.yaml"])[0].Text("pathStyle"));
    }

    [ProgramFact("helm")]
    public async Task A_service_account_replaces_the_keys_and_only_witnesses_get_it()
    {
        JsonNode[] manifests = await Chart.RenderAsync(
            Chart.Trial, "--set=serviceAccountName=history,tiering.enabled=true,tiering.bucket=b,tiering.localBytes=1GiB");

        Assert.Equal("history", manifests.Find("StatefulSet", "bft").Text("spec.template.spec.serviceAccountName"));
        Assert.Null(manifests.Find("StatefulSet", "bft-gateway").At("spec.template.spec.serviceAccountName"));
        Assert.DoesNotContain("credentials", manifests.Find("ConfigMap", "bft-tiering").Text("data"), StringComparison.Ordinal);
    }

    [ProgramFact("helm")]
    public async Task A_role_gets_the_token_that_the_chart_mounts()
    {
        JsonNode pod = (await Chart.RenderAsync("--set=tiering.enabled=true,tiering.bucket=b,tiering.localBytes=1GiB,tiering.roleArn=r"))
            .Find("StatefulSet", "bft").At("spec.template.spec")!;
        JsonNode Named(string list, string name) => Assert.Single(pod.Items(list), item => item.Text("name") == name);

        string folder = Named("containers.0.volumeMounts", "store-token").Text("mountPath");
        string file = Named("volumes", "store-token").Text("projected.sources.0.serviceAccountToken.path");
        Assert.Equal($"{folder}/{file}", Named("containers.0.env", "AWS_WEB_IDENTITY_TOKEN_FILE").Text("value"));
        Assert.Equal("r", Named("containers.0.env", "AWS_ROLE_ARN").Text("value"));
    }

    [ProgramFact("helm")]
    public async Task The_default_image_has_the_version_of_the_program()
    {
        JsonNode witnesses = (await Chart.RenderAsync()).Find("StatefulSet", "bft");

        string version = typeof(ChartTests).Assembly.GetName().Version!.ToString(3);
        Assert.Equal($"bft:{version}", witnesses.Text("spec.template.spec.containers.0.image").Split('-')[0]);
    }

    private static string Witnesses(int count) =>
        "--set=" + string.Join(',', Enumerable.Range(0, count).Select(index => $"witnesses[{index}].keySecret=key-{index}"));
}
