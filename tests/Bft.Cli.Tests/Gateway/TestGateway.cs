using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;
using Bft.Cli.Tests.Support;
using Bft.Gateway.Tests;

namespace Bft.Cli.Tests.Gateway;

/// <summary>A `bft gateway` process on free ports of loopback.</summary>
public sealed partial class TestGateway(TestCluster cluster, params string[] options) : IMqttServer, IDisposable
{
    public BftProcess Process { get; private set; } = null!;

    public int MqttPort { get; private set; }

    public int HttpPort { get; private set; }

    /// <summary>Writes a certificate that lasts for some days, and returns the options that name it.</summary>
    public static string[] TlsFor(TestCluster cluster, int days)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = new CertificateRequest("CN=localhost", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(days));
        File.WriteAllText(cluster["tls.key"], key.ExportPkcs8PrivateKeyPem());
        File.WriteAllText(cluster["tls.pem"], certificate.ExportCertificatePem());
        return ["--tls-cert", cluster["tls.pem"], "--tls-key", cluster["tls.key"]];
    }

    public async Task<TestGateway> StartAsync()
    {
        // The tests of one cluster share a key, and so the sessions that they leave behind in their different topics.
        Process = BftProcess.Start(
        [
            "gateway", "--cluster", cluster.Yaml, "--mqtt", $"127.0.0.1:{MqttPort}", "--http", $"127.0.0.1:{HttpPort}", "--stop-with-input",
            "--discard-unserved", .. options,
        ]);
        await Process.SeenAsync("ready on");
        FindPorts();
        return this;
    }

    /// <summary>Takes the ports of the process's newest run.</summary>
    public void FindPorts()
    {
        Match ready = Ports().Matches(Process.Written())[^1];
        (HttpPort, MqttPort) = (int.Parse(ready.Groups["http"].Value, CultureInfo.InvariantCulture), int.Parse(ready.Groups["mqtt"].Value, CultureInfo.InvariantCulture));
    }

    public async Task KillAsync()
    {
        using System.Diagnostics.Process running = System.Diagnostics.Process.GetProcessById(Process.Id);
        running.Kill();
        await Process.EndAsync();
        Process.Dispose();
    }

    /// <summary>Runs a script that must succeed, with the ports in $MQTT and $HTTP.</summary>
    public async Task<string> ShellAsync(string script)
    {
        BftResult result = await BftProcess.ShellAsync(
            $"set -e -o pipefail; cd {cluster.Root}\n{script}",
            ("BFT_CLUSTER", cluster.Yaml), ("MQTT", $"{MqttPort}"), ("HTTP", $"{HttpPort}"), ("no_proxy", "*"));
        Assert.True(result.ExitCode == 0, $"{result}\n{Process.Written()}");
        return result.Output;
    }

    public void Dispose()
    {
        string log = Process.Written();
        BftProcess.StopWithInput(Process);
        Assert.DoesNotContain("Internal error", log, StringComparison.Ordinal);
    }

    [GeneratedRegex(@"https?://127.0.0.1:(?<http>\d+) and mqtts?://127.0.0.1:(?<mqtt>\d+)", RegexOptions.ExplicitCapture, 1000)]
    private static partial Regex Ports();
}
