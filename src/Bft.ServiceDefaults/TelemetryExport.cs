using System.Diagnostics.CodeAnalysis;
using System.Diagnostics.Metrics;
using System.Globalization;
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

    private const string MetricsSignal = "METRICS";
    private const string TracesSignal = "TRACES";
    private const string ClientSource = "Bft.Client";
    private const string WitnessSource = "Bft.Node";

    /// <summary>A collector that does not answer delays the end of the process by at most this long for each signal.</summary>
    private const int ShutdownMs = 1000;
    private const int TimeoutMsDefault = 10_000;

    private readonly TracerProvider? _traces;

    private TelemetryExport(string service, string? instance, Meter? own, bool isScraped, Uri? collector, Action<string>? onFailed, int? seriesMax)
    {
        ResourceBuilder resource = ResourceBuilder.CreateEmpty()
            .AddService(service, serviceVersion: ProcessMetrics.Version, serviceInstanceId: instance)
            .AddEnvironmentVariableDetector();

        // One process can hold several witnesses, each with a meter of the same name.
        MeterProviderBuilder metrics = Sdk.CreateMeterProviderBuilder().SetResourceBuilder(resource)
            .AddMeter(own?.Name ?? ClientSource)
            .AddView(instrument => ViewOf(instrument, own, seriesMax));
        if (isScraped)
        {
            metrics.AddPrometheusExporter(prometheus =>
                (prometheus.ScopeInfoEnabled, prometheus.TargetInfoEnabled, prometheus.ScrapeResponseCacheDurationMilliseconds) = (false, false, 0));
        }

        if (IsSent(collector, MetricsSignal))
        {
            metrics.AddOtlpExporter((otlp, reader) =>
            {
                Aim(otlp, collector, MetricsSignal, "v1/metrics", onFailed);
                PeriodicExportingMetricReaderOptions times = reader.PeriodicExportingMetricReaderOptions;
                times.ExportIntervalMilliseconds = Milliseconds("OTEL_METRIC_EXPORT_INTERVAL", onFailed);
                times.ExportTimeoutMilliseconds = Milliseconds("OTEL_METRIC_EXPORT_TIMEOUT", onFailed);
            });
        }

        if (IsSent(collector, TracesSignal))
        {
            _traces = Sdk.CreateTracerProviderBuilder().SetResourceBuilder(resource)
                .AddSource(WitnessSource, ClientSource)
                .AddOtlpExporter(otlp => Aim(otlp, collector, TracesSignal, "v1/traces", onFailed))
                .Build();
        }

        Metrics = metrics.Build();
    }

    /// <summary>The standard variables that name the endpoint of one signal. They win over the collector.</summary>
    public static IReadOnlyList<string> SignalVariables { get; } = [NameOf(MetricsSignal, "ENDPOINT"), NameOf(TracesSignal, "ENDPOINT")];

    /// <summary>Stands for the collector if there is no general one. Only signals with an endpoint of their own are then sent.</summary>
    public static Uri OwnEndpointsOnly { get; } = new("otlp:own-endpoints");

    public MeterProvider Metrics { get; }

    /// <summary>Returns null unless the text is an HTTP or HTTPS address.</summary>
    public static Uri? ParseEndpoint(string? text) =>
        Uri.TryCreate(text, UriKind.Absolute, out Uri? endpoint) && endpoint.Scheme is "http" or "https" ? endpoint : null;

    /// <summary>Starts collecting. It returns null, and loads nothing, if nobody wants the result.</summary>
    /// <param name="service">The service's name in OTLP.</param>
    /// <param name="instance">The instance's name in OTLP, or null for a random one.</param>
    /// <param name="own">The meter to export, or null for that of the client library.</param>
    /// <param name="isScraped">Whether a <see cref="MetricsServer"/> serves the metrics.</param>
    /// <param name="collector">The OTLP endpoint, if any.</param>
    /// <param name="onFailed">Is told why exports fail, whenever the cause changes.</param>
    /// <param name="seriesMax">The most series of one metric, if the library's 2,000 are too few.</param>
    public static TelemetryExport? Start(
        string service, string? instance, Meter? own, bool isScraped, Uri? collector, Action<string>? onFailed = null, int? seriesMax = null) =>
        isScraped || collector is not null ? new TelemetryExport(service, instance, own, isScraped, collector, onFailed, seriesMax) : null;

    public void Dispose()
    {
        _traces?.Shutdown(ShutdownMs);
        Metrics.Shutdown(ShutdownMs);
        _traces?.Dispose();
        Metrics.Dispose();
    }

    private static string NameOf(string signal, string setting) => $"OTEL_EXPORTER_OTLP_{signal}_{setting}";

    private static string? Variable(string name) => Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;

    private static Uri? OwnEndpointOf(string signal) => ParseEndpoint(Variable(NameOf(signal, "ENDPOINT")));

    private static bool IsSent([NotNullWhen(true)] Uri? collector, string signal) =>
        collector is not null && (collector != OwnEndpointsOnly || OwnEndpointOf(signal) is not null)
        && Variable($"OTEL_{signal}_EXPORTER")?.Trim() != "none";

    /// <summary>The exporter itself reads only the general variables, and not those of one signal.</summary>
    private static void Aim(OtlpExporterOptions otlp, Uri collector, string signal, string path, Action<string>? onFailed)
    {
        Uri? own = OwnEndpointOf(signal);
        string? protocol = Variable(NameOf(signal, "PROTOCOL")) ?? Variable("OTEL_EXPORTER_OTLP_PROTOCOL");

        // Port 4318 is the standard one for OTLP over HTTP.
        bool isHttp = protocol is null ? (own ?? collector).Port == 4318 : protocol.Trim() is "http/protobuf" or "http/json";
        otlp.Protocol = isHttp ? OtlpExportProtocol.HttpProtobuf : OtlpExportProtocol.Grpc;
        otlp.Endpoint = own ?? (isHttp ? new Uri($"{collector.AbsoluteUri.TrimEnd('/')}/{path}") : collector);
        if (protocol?.Trim() is not (null or "grpc" or "http/protobuf"))
        {
            onFailed?.Invoke($"The protocol '{protocol}' is not supported, so {(isHttp ? "http/protobuf" : "grpc")} is used.");
        }

        // The exporter decodes the list before it splits it, and throws on a name that is repeated.
        Dictionary<string, string>? headers = ParseHeaders(Variable(NameOf(signal, "HEADERS")) ?? otlp.Headers ?? "");
        otlp.Headers = null;
        if (headers is null)
        {
            onFailed?.Invoke($"{NameOf(signal, "HEADERS")} and OTEL_EXPORTER_OTLP_HEADERS must have the form NAME=VALUE,NAME=VALUE.");
        }

        otlp.TimeoutMilliseconds = Milliseconds(NameOf(signal, "TIMEOUT"), onFailed)
            ?? Milliseconds("OTEL_EXPORTER_OTLP_TIMEOUT", onFailed) ?? TimeoutMsDefault;
        Func<HttpClient> connect = otlp.HttpClientFactory;
        otlp.HttpClientFactory = () =>
        {
            HttpClient client = new(new CollectorHandler(connect, onFailed)) { Timeout = TimeSpan.FromMilliseconds(otlp.TimeoutMilliseconds) };
            foreach ((string name, string value) in headers ?? [])
            {
                client.DefaultRequestHeaders.TryAddWithoutValidation(name, value);
            }

            return client;
        };
    }

    /// <summary>Returns null if the list is malformed. Of a repeated name, the last value counts.</summary>
    private static Dictionary<string, string>? ParseHeaders(string list)
    {
        using HttpRequestMessage trial = new();
        Dictionary<string, string> headers = new(StringComparer.OrdinalIgnoreCase);
        foreach (string pair in list.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            string[] parts = [.. pair.Split('=', 2, StringSplitOptions.TrimEntries).Select(Uri.UnescapeDataString)];
            if (parts is not [var name, var value] || value.Any(char.IsControl) || !trial.Headers.TryAddWithoutValidation(name, value))
            {
                return null;
            }

            headers[name] = value;
        }

        return headers;
    }

    /// <summary>Returns a variable's value if it is above 0. The exporter would throw on any other.</summary>
    private static int? Milliseconds(string name, Action<string>? onFailed)
    {
        if (int.TryParse(Variable(name), CultureInfo.InvariantCulture, out int value) && value > 0)
        {
            return value;
        }

        if (Variable(name) is not null)
        {
            onFailed?.Invoke($"{name} is ignored, because it must be a number of milliseconds above 0.");
        }

        return null;
    }

    /// <summary>A process may have several meters with one name, and each export shows only its own.</summary>
    private static MetricStreamConfiguration? ViewOf(Instrument instrument, Meter? own, int? seriesMax)
    {
        if (own is not null && instrument.Meter != own)
        {
            return MetricStreamConfiguration.Drop;
        }

        return seriesMax is null ? null : new MetricStreamConfiguration { CardinalityLimit = seriesMax };
    }
}
