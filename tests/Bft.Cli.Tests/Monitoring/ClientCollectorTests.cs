using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Bft.Cli.Tests.Support;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;

namespace Bft.Cli.Tests.Monitoring;

/// <summary>The collector answers 401, so a report of that status also shows that the handshake has worked.</summary>
[Collection(RunningClusterCollection.Name)]
public sealed class ClientCollectorTests(RunningCluster running)
{
    private const string Publish = "publish collected --lines -";

    [Theory]
    [InlineData(Publish, "OTEL_EXPORTER_OTLP_ENDPOINT", false)]
    [InlineData(Publish, "OTEL_EXPORTER_OTLP_METRICS_ENDPOINT", false)]
    [InlineData(Publish, "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", true)]
    [InlineData("gateway --topic collected --mqtt 127.0.0.1:0", "OTEL_EXPORTER_OTLP_ENDPOINT", false)]
    [Trait("Category", "CI")]
    public async Task A_command_trusts_SSL_CERT_FILE_and_reports_a_failed_export(string command, string variable, bool isProxy)
    {
        using TemporaryDirectory directory = new();
        using X509Certificate2 certificate = NewCertificate();
        await File.WriteAllTextAsync(directory["ca.pem"], certificate.ExportCertificatePem());
        await using WebApplication server = await ListenAsync(certificate);
        string address = server.Urls.Single();

        using BftProcess program = BftProcess.Start(BftProcess.StartInfo(
            [.. command.Split(' '), "--cluster", running.Cluster.Yaml, "--data", directory["data"]],
            (variable, isProxy ? $"http://{new Uri(address).Authority}" : address),
            ("http_proxy", address),
            ("no_proxy", isProxy ? "nothing.invalid" : "127.0.0.1"),
            ("SSL_CERT_FILE", directory["ca.pem"]),
            ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf"),
            ("OTEL_METRIC_EXPORT_INTERVAL", "100"),
            ("OTEL_BSP_SCHEDULE_DELAY", "100")));
        await program.Input.WriteLineAsync("one message");

        await program.SeenAsync("The collector answered with the HTTP status 401.");
        program.Terminate();
        await program.EndAsync();
    }

    private static X509Certificate2 NewCertificate()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"CN={Guid.NewGuid():n}", key, HashAlgorithmName.SHA256);
        SubjectAlternativeNameBuilder names = new();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        return request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
    }

    private static async Task<WebApplication> ListenAsync(X509Certificate2 certificate)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().UseKestrelHttpsConfiguration()
            .ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, listen => listen.UseHttps(certificate)));
        WebApplication server = builder.Build();
        server.Run(http =>
        {
            http.Response.StatusCode = 401;
            return http.Request.Body.CopyToAsync(Stream.Null, http.RequestAborted);
        });
        await server.StartAsync();
        return server;
    }
}
