using System.Diagnostics.Metrics;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Metrics;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace Bft.ServiceDefaults;

/// <summary>Collects a process's metrics and spans with OpenTelemetry, for Prometheus and for an OTLP collector.</summary>
internal sealed class TelemetryExport : IDisposable
{
    public const string EndpointVariable = "OTEL_EXPORTER_OTLP_ENDPOINT";

    private const string ClientSource = "Bft.Client";
    private const string WitnessSource = "Bft.Node";

    /// <summary>A collector that does not answer delays the end of the process by at most this long for each signal.</summary>
    private const int ShutdownMs = 1000;

    private readonly TracerProvider? _traces;

    private TelemetryExport(string service, string? instance, Meter? own, bool isScraped, Uri? collector)
    {
        ResourceBuilder resource = ResourceBuilder.CreateEmpty()
            .AddService(service, serviceVersion: ProcessMetrics.Version, serviceInstanceId: instance)
            .AddEnvironmentVariableDetector();

        // One process can hold several witnesses, each with a meter of the same name.
        MeterProviderBuilder metrics = Sdk.CreateMeterProviderBuilder().SetResourceBuilder(resource)
            .AddMeter(own?.Name ?? ClientSource)
            .AddView(instrument => own is null || instrument.Meter == own ? null : MetricStreamConfiguration.Drop);
        if (isScraped)
        {
            metrics.AddPrometheusExporter(prometheus =>
                (prometheus.ScopeInfoEnabled, prometheus.TargetInfoEnabled, prometheus.ScrapeResponseCacheDurationMilliseconds) = (false, false, 0));
        }

        if (collector is not null)
        {
            metrics.AddOtlpExporter(otlp => Aim(otlp, collector, "v1/metrics"));
            _traces = Sdk.CreateTracerProviderBuilder().SetResourceBuilder(resource)
                .AddSource(WitnessSource, ClientSource)
                .AddOtlpExporter(otlp => Aim(otlp, collector, "v1/traces"))
                .Build();
        }

        Metrics = metrics.Build();
    }

    public MeterProvider Metrics { get; }

    /// <summary>Starts collecting. It returns null, and loads nothing, if nobody wants the result.</summary>
    /// <param name="service">The service's name in OTLP.</param>
    /// <param name="instance">The instance's name in OTLP, or null for a random one.</param>
    /// <param name="own">The meter to export, or null for that of the client library.</param>
    /// <param name="isScraped">Whether a <see cref="MetricsServer"/> serves the metrics.</param>
    /// <param name="collector">The OTLP endpoint, if any.</param>
    public static TelemetryExport? Start(string service, string? instance, Meter? own, bool isScraped, Uri? collector) =>
        isScraped || collector is not null ? new TelemetryExport(service, instance, own, isScraped, collector) : null;

    public void Dispose()
    {
        _traces?.Shutdown(ShutdownMs);
        Metrics.Shutdown(ShutdownMs);
        _traces?.Dispose();
        Metrics.Dispose();
    }

    private static void Aim(OtlpExporterOptions otlp, Uri collector, string path)
    {
        // Port 4318 is the standard one for OTLP over HTTP.
        if (Environment.GetEnvironmentVariable("OTEL_EXPORTER_OTLP_PROTOCOL") is null && collector.Port == 4318)
        {
            otlp.Protocol = OtlpExportProtocol.HttpProtobuf;
        }

        otlp.Endpoint = otlp.Protocol == OtlpExportProtocol.HttpProtobuf ? new Uri($"{collector.AbsoluteUri.TrimEnd('/')}/{path}") : collector;
    }
}
