using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Bft.Cli.Tests.Support;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Bft.Cli.Tests.Monitoring;

/// <summary>A witness's OTLP exporter and the standard variables.</summary>
[Trait("Category", "CI")]
public sealed class CollectorTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly ConcurrentQueue<string> _requests = new();
    private volatile int _status = 200;

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_variables_of_one_signal_win_over_the_general_ones(bool hasGeneral)
    {
        await using WebApplication collector = await ListenAsync(_ => { });
        string address = collector.Urls.Single();

        using BftProcess witness = StartWitness(
            ("OTEL_EXPORTER_OTLP_ENDPOINT", hasGeneral ? $"{address}/general" : ""),
            ("OTEL_EXPORTER_OTLP_HEADERS", "token=general"),
            ("OTEL_EXPORTER_OTLP_METRICS_ENDPOINT", $"{address}/own"),
            ("OTEL_EXPORTER_OTLP_METRICS_PROTOCOL", "http/protobuf"),
            ("OTEL_EXPORTER_OTLP_METRICS_HEADERS", "token=mine"));

        await Deadline.UntilAsync(() => !_requests.IsEmpty, witness.Written);
        Assert.Equal("/own mine", _requests.First());
    }

    [Fact]
    public async Task Malformed_general_settings_are_reported_and_leave_a_signal_with_its_own_endpoint_working()
    {
        await using WebApplication collector = await ListenAsync(_ => { });

        using BftProcess witness = StartWitness(
            ("OTEL_EXPORTER_OTLP_ENDPOINT", "no-scheme"),
            ("OTEL_EXPORTER_OTLP_HEADERS", "token"),
            ("OTEL_EXPORTER_OTLP_METRICS_ENDPOINT", $"{collector.Urls.Single()}/own"),
            ("OTEL_EXPORTER_OTLP_METRICS_PROTOCOL", "http/protobuf"));

        await witness.SeenAsync("must have the form NAME=VALUE");
        await Deadline.UntilAsync(() => _requests.Contains("/own "), witness.Written);
    }

    [Fact]
    public async Task Metrics_go_by_gRPC_unless_the_protocol_is_set()
    {
        await using WebApplication collector = await ListenAsync(listen => listen.Protocols = HttpProtocols.Http2);

        using BftProcess witness = StartWitness(("OTEL_EXPORTER_OTLP_ENDPOINT", collector.Urls.Single()));

        await witness.SeenAsync("The collector answered with the gRPC status 16.");
        Assert.Contains("MetricsService/Export", _requests.First(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_replaced_certificate_is_used_and_the_log_names_each_new_cause()
    {
        using X509Certificate2 stale = NewCertificate();
        using X509Certificate2 present = NewCertificate();
        await using WebApplication collector = await ListenAsync(listen => listen.UseHttps(present));
        string trusted = _cluster["ca.pem"];
        await File.WriteAllTextAsync(trusted, stale.ExportCertificatePem());
        _status = 401;

        using BftProcess witness = StartWitness(
            ("OTEL_EXPORTER_OTLP_ENDPOINT", collector.Urls.Single()),
            ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf"),
            ("OTEL_EXPORTER_OTLP_CERTIFICATE", trusted));
        await witness.SeenAsync("Cannot send telemetry");
        Assert.Empty(_requests);
        await File.WriteAllTextAsync(trusted, present.ExportCertificatePem());

        await witness.SeenAsync("The collector answered with the HTTP status 401.");
    }

    [Fact]
    public async Task A_header_may_be_repeated_or_hold_a_comma_and_a_timeout_of_zero_is_reported()
    {
        await using WebApplication collector = await ListenAsync(listen => listen.Protocols = HttpProtocols.Http2);

        using BftProcess witness = StartWitness(
            ("OTEL_EXPORTER_OTLP_ENDPOINT", collector.Urls.Single()),
            ("OTEL_EXPORTER_OTLP_HEADERS", "token=first, token=a%2Cb=="),
            ("OTEL_EXPORTER_OTLP_TIMEOUT", "0"));

        await witness.SeenAsync("OTEL_EXPORTER_OTLP_TIMEOUT is ignored");
        await Deadline.UntilAsync(() => !_requests.IsEmpty, witness.Written);
        Assert.EndsWith("/Export a,b==", _requests.First(), StringComparison.Ordinal);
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

    private BftProcess StartWitness(params (string, string)[] variables) => BftProcess.Start(
        BftProcess.StartInfo(["node", "--cluster", _cluster.Yaml, "--index", "0"], [("OTEL_METRIC_EXPORT_INTERVAL", "200"), .. variables]));

    private async Task<WebApplication> ListenAsync(Action<ListenOptions> configure)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().UseKestrelHttpsConfiguration()
            .ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, configure));
        WebApplication collector = builder.Build();
        collector.Run(async http =>
        {
            await http.Request.Body.CopyToAsync(Stream.Null);
            _requests.Enqueue($"{http.Request.Path} {http.Request.Headers["token"]}");
            http.Response.StatusCode = _status;
            if (http.Request.ContentType == "application/grpc")
            {
                http.Response.Headers.GrpcStatus = "16";
            }
        });
        await collector.StartAsync();
        return collector;
    }
}
