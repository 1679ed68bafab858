using System.Net;
using System.Runtime.Versioning;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Bft.Cli.Processes;
using Bft.Packaging.Tests.Support;

namespace Bft.Packaging.Tests.Deployment;

/// <summary>Runs one pod of a rendered StatefulSet as a plain process, with the kubelet's layout of volumes.</summary>
/// <remarks>Mount paths move below a folder of the pod, and container ports move to free ports of 127.0.0.1.</remarks>
[SupportedOSPlatform("linux")]
internal sealed class Pod
{
    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });

    private readonly Image _image;
    private readonly Dictionary<string, int> _ports;
    private JsonNode _set;
    private int _version;

    public Pod(Image image, JsonNode set, int ordinal)
    {
        (_image, _set, Name) = (image, set, $"{set.Text("metadata.name")}-{ordinal}");
        _ports = Container.Items("ports").ToDictionary(port => port.Text("containerPort"), _ => FreePorts.Take(1)[0]);
    }

    public string Name { get; }

    public Child Process { get; private set; } = null!;

    /// <summary>The folder of the pod's volume claim.</summary>
    public string Claim => Root + MountOf(_set.Text("spec.volumeClaimTemplates.0.metadata.name")).Text("mountPath");

    private string Root => Path.Combine(_image.Folder, Name);

    private JsonNode Spec => _set.At("spec.template.spec")!;

    private JsonNode Container => Assert.Single(Spec.Items("containers"));

    private string Group => Spec.Text("securityContext.fsGroup");

    public bool IsSelectedBy(JsonNode service)
    {
        Dictionary<string, string> labels = _set.Map("spec.template.metadata.labels");
        labels["statefulset.kubernetes.io/pod-name"] = Name;
        return service.Map("spec.selector").All(labels.Contains);
    }

    /// <summary>The address on loopback of a named container port.</summary>
    public string AddressOf(string port) =>
        $"127.0.0.1:{_ports[Assert.Single(Container.Items("ports"), it => it.Text("name") == port).Text("containerPort")]}";

    /// <summary>Writes the ConfigMap and Secret volumes, or replaces their content in one step.</summary>
    /// <param name="objects">The files of each ConfigMap and Secret, by its name.</param>
    public void Project(Dictionary<string, Dictionary<string, string>> objects)
    {
        string version = $"..{++_version}";
        foreach (JsonNode volume in Spec.Items("volumes"))
        {
            JsonNode mount = MountOf(volume.Text("name"));
            Assert.Equal(("true", ""), (mount.Text("readOnly"), mount.Text("subPath") + mount.Text("subPathExpr")));
            string folder = Root + mount.Text("mountPath");
            IEnumerable<KeyValuePair<string, string>> files = volume["configMap"] is { } map
                ? objects[map.Text("name")]
                : volume.Items("projected.sources").SelectMany(source => source.Items("secret.items")
                    .Where(item => source.At("secret.optional") is null || objects[source.Text("secret.name")].ContainsKey(item.Text("key"))).Select(item =>
                    KeyValuePair.Create(item.Text("path"), objects[source.Text("secret.name")][item.Text("key")])));
            foreach ((string name, string content) in files)
            {
                string path = Path.Combine(folder, version, name), top = name.Split('/')[0];
                Directory.CreateDirectory(Path.GetDirectoryName(path)!);
                File.WriteAllText(path, content);
                File.SetUnixFileMode(path, (UnixFileMode)((int?)volume.At("projected.defaultMode") ?? 0b100_100_100));
                if (new FileInfo(Path.Combine(folder, top)).LinkTarget is null)
                {
                    File.CreateSymbolicLink(Path.Combine(folder, top), $"..data/{top}");
                }
            }

            Image.Chown($"0:{Group}", folder);
            Assert.Null(OutsideProgram.ErrorOf("sh", "-ec", """
                cd "$0"; find "$1" -type d -exec chmod 755 {} +
                old=$(readlink ..data || true); ln -s "$1" ..data_tmp; mv -T ..data_tmp ..data; rm -rf "$old"
                """, folder, version));
        }
    }

    /// <param name="set">A new revision of the StatefulSet, or null for the present one.</param>
    public void Start(JsonNode? set = null)
    {
        _set = set ?? _set;
        Directory.CreateDirectory(Path.Combine(Claim, "lost+found"));
        // The kubelet gives the whole volume to the fsGroup.
        Image.Chown($":{Group}", Claim);
        Assert.Null(OutsideProgram.ErrorOf("sh", "-ec", """
            chmod -R g+rwX "$0"; find "$0" -type d -exec chmod g+s {} +
            """, Claim));

        Dictionary<string, string> environment = Container.Items("env").ToDictionary(
            variable => variable.Text("name"),
            variable => variable.Text("valueFrom.fieldRef.fieldPath") == "metadata.name" ? Name : variable.Text("value"));
        string[] command = [.. Container.Texts("command").Concat(Container.Texts("args")).Select(argument =>
            Relocate(Regex.Replace(argument, @"\$\((?<name>\w+)\)", match => environment[match.Groups["name"].Value])))];
        string user = $"{Spec.Text("securityContext.runAsUser")}:{Spec.Text("securityContext.runAsGroup")}";
        Process = _image.Start(_image.Command(command, user, environment, Group));
    }

    /// <summary>Returns the status that a probe such as "readinessProbe" gets, or null if nothing listens.</summary>
    public async Task<HttpStatusCode?> ProbeAsync(string probe)
    {
        JsonNode request = Container.At($"{probe}.httpGet")!;
        Uri uri = new($"http://{AddressOf(request.Text("port"))}{request.Text("path")}");
        try
        {
            using HttpResponseMessage response = await Http.GetAsync(uri);
            return response.StatusCode;
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    public Task WaitForAsync(string probe) =>
        Process.WaitUntilAsync($"the {probe} of {Name} passes", async () => await ProbeAsync(probe) == HttpStatusCode.OK);

    private JsonNode MountOf(string volume) =>
        Assert.Single(Container.Items("volumeMounts"), mount => mount.Text("name") == volume);

    private string Relocate(string argument) => Regex.Replace(
        argument.Replace("=/", $"={Root}/", StringComparison.Ordinal),
        @"(?<=^--(?:listen|metrics|mqtt|http|amqp)=).*:(?<port>\d+)$",
        match => $"127.0.0.1:{_ports[match.Groups["port"].Value]}");
}
