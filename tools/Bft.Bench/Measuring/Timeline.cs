using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Globalization;
using Bft.Bench.Results;
using Bft.Client;

namespace Bft.Bench.Measuring;

/// <summary>Says where a single message spends its time, from the metrics of the publisher and the witnesses.</summary>
internal sealed class Timeline : IDisposable
{
    private readonly ConcurrentDictionary<string, Histogram> _publisher = new(StringComparer.Ordinal);
    private readonly MeterListener _listener = new();
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly IReadOnlyList<Uri> _witnesses;
    private Dictionary<string, double> _before = [];

    public Timeline(IReadOnlyList<Uri> witnesses)
    {
        _witnesses = witnesses;
        _listener.InstrumentPublished = static (instrument, listener) =>
        {
            if (instrument is { Meter.Name: Telemetry.SourceName, Name: "bft.client.stage.duration" })
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        _listener.SetMeasurementEventCallback<double>(
            (_, seconds, tags, _) => _publisher.GetOrAdd((string)tags[0].Value!, _ => new Histogram()).Record((long)(seconds * 1e9)));
    }

    public async Task BeginAsync(CancellationToken cancellationToken)
    {
        _before = await ScrapeAsync(cancellationToken);
        _listener.Start();
    }

    /// <summary>The publisher's stages are medians. The witnesses' are means, and lie within the wait for the quorum.</summary>
    public async Task<IReadOnlyList<Figure>> EndAsync(Histogram certified, Histogram delivered, CancellationToken cancellationToken)
    {
        _listener.Dispose();
        Dictionary<string, double> after = await ScrapeAsync(cancellationToken);
        (string Name, string Label, double Milliseconds)[] stages =
        [
            ("Sign", "1. the publisher builds and signs", Publisher("sign")),
            ("Journal", "2. the publisher flushes", Publisher("journal")),
            ("Quorum", "3. a quorum answers", Publisher("quorum")),
            ("Admission", "3a. at a witness: admission", Witness("admission")),
            ("Core", "3b. at a witness: the core's queue", Witness("core")),
            ("WitnessJournal", "3c. at a witness: the flush", Witness("journal")),
            ("Delivery", "4. from the certificate to the delivery", (delivered.Quantile(0.5) - certified.Quantile(0.5)) / 1e6),
        ];
        return [.. stages.Select(stage => new Figure($"stage{stage.Name}Milliseconds", $"{stage.Label} (ms)", stage.Milliseconds, "N2"))];

        double Publisher(string stage) => _publisher.TryGetValue(stage, out Histogram? times) ? times.Quantile(0.5) / 1e6 : double.NaN;

        double Witness(string stage) => 1e3 * Rise("sum", stage) / Rise("count", stage);

        double Rise(string part, string stage)
        {
            string series = $"bft_queue_wait_seconds_{part}{{stage=\"{stage}\"}}";
            return after.GetValueOrDefault(series) - _before.GetValueOrDefault(series);
        }
    }

    public void Dispose()
    {
        _listener.Dispose();
        _http.Dispose();
    }

    /// <summary>Sums each series over the witnesses.</summary>
    private async Task<Dictionary<string, double>> ScrapeAsync(CancellationToken cancellationToken) =>
        (await Task.WhenAll(_witnesses.Select(witness => _http.GetStringAsync(witness, cancellationToken))))
            .SelectMany(page => page.Split('\n'))
            .Where(line => line.StartsWith("bft_queue_wait_seconds_", StringComparison.Ordinal))
            .Select(line => line.Split(' '))
            .AggregateBy(words => words[0], 0.0, (sum, words) => sum + double.Parse(words[1], CultureInfo.InvariantCulture), StringComparer.Ordinal)
            .ToDictionary(StringComparer.Ordinal);
}
