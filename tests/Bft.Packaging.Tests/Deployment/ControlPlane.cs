using System.Diagnostics;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Bft.Cli.Processes;
using Bft.Packaging.Tests.Support;

namespace Bft.Packaging.Tests.Deployment;

/// <summary>A real etcd, kube-apiserver and kube-controller-manager on loopback. There is no node, so no pod runs.</summary>
internal sealed class ControlPlane : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("bft-kube-").FullName;
    private readonly Stack<Child> _servers = [];

    private string Config => Path.Combine(_folder, "kubeconfig");

    public async Task StartAsync()
    {
        int[] ports = FreePorts.Take(3);
        string etcd = $"http://127.0.0.1:{ports[0]}", peer = $"http://127.0.0.1:{ports[1]}";
        string token = RandomNumberGenerator.GetHexString(32);
        using RSA accounts = RSA.Create(2048);
        await File.WriteAllTextAsync(Path.Combine(_folder, "accounts.key"), accounts.ExportRSAPrivateKeyPem());
        await File.WriteAllTextAsync(Path.Combine(_folder, "tokens.csv"), $"{token},admin,admin,system:masters\n");
        await File.WriteAllTextAsync(Config, $$"""
            apiVersion: v1
            kind: Config
            current-context: test
            contexts: [{name: test, context: {cluster: test, user: admin} }]
            users: [{name: admin, user: {token: "{{token}}"} }]
            clusters:
              - name: test
                cluster: {server: "https://127.0.0.1:{{ports[2]}}", certificate-authority: certificates/apiserver.crt}
            """);

        _servers.Push(new Child(Command(
            "etcd", "--data-dir=etcd", $"--listen-client-urls={etcd}", $"--advertise-client-urls={etcd}",
            $"--listen-peer-urls={peer}", $"--initial-advertise-peer-urls={peer}", $"--initial-cluster=default={peer}")));
        _servers.Push(new Child(Command(
            "kube-apiserver", $"--etcd-servers={etcd}", "--bind-address=127.0.0.1", $"--secure-port={ports[2]}",
            "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--cert-dir=certificates",
            "--token-auth-file=tokens.csv", "--authorization-mode=RBAC", "--service-cluster-ip-range=10.96.0.0/24",
            "--service-account-issuer=https://127.0.0.1", "--service-account-key-file=accounts.key",
            "--service-account-signing-key-file=accounts.key")));
        await _servers.Peek().WaitForAsync("Serving securely");
        await _servers.Peek().WaitUntilAsync("the API server is ready", async () =>
        {
            using Child probe = new(Kubectl("get", "--raw=/readyz"));
            return await probe.SucceedsAsync();
        });
        _servers.Push(new Child(Command(
            "kube-controller-manager", $"--kubeconfig={Config}", "--secure-port=0", "--leader-elect=false",
            "--controllers=statefulset,disruption,serviceaccount")));
    }

    /// <summary>Creates a namespace that refuses every pod outside the Pod Security level "restricted".</summary>
    public async Task CreateNamespaceAsync(string name)
    {
        await Child.RunAsync(Kubectl("create", "namespace", name));
        await Child.RunAsync(Kubectl("label", "namespace", name, "pod-security.kubernetes.io/enforce=restricted"));
        await WaitForAsync(name, "serviceaccounts", accounts => accounts.Length > 0);
    }

    /// <summary>Waits until the controllers have brought the objects of one kind into a state, and returns them.</summary>
    public async Task<JsonNode[]> WaitForAsync(string space, string kind, Func<JsonNode[], bool> condition)
    {
        JsonNode[] items = [];
        await _servers.Peek().WaitUntilAsync($"the {kind} in {space} are as expected", async () =>
        {
            items = JsonNode.Parse(await Child.ReadAsync(Kubectl("get", kind, "-n", space, "-o", "json")))!.Items("items");
            return condition(items);
        });
        return items;
    }

    public async Task<string> WriteAsync(string name, string content)
    {
        string path = Path.Combine(_folder, name);
        await File.WriteAllTextAsync(path, content);
        return path;
    }

    public ProcessStartInfo Kubectl(params string[] arguments) => Command("kubectl", arguments);

    /// <summary>A command that knows only this control plane, whatever the developer's environment says.</summary>
    public ProcessStartInfo Command(string program, params string[] arguments)
    {
        ProcessStartInfo start = new(OutsideProgram.PathOf(program) ?? program, arguments) { WorkingDirectory = _folder };
        start.Environment.Clear();
        (start.Environment["HOME"], start.Environment["KUBECONFIG"]) = (_folder, Config);
        return start;
    }

    public void Dispose()
    {
        while (_servers.TryPop(out Child? server))
        {
            server.Dispose();
        }

        Directory.Delete(_folder, recursive: true);
    }
}
