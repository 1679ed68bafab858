using Bft.Storage;

namespace Bft.ServiceDefaults;

/// <summary>Sends one exporter's requests with the TLS files as they are now, and reports why the requests fail.</summary>
/// <remarks>The exporter alone reads those files once, and tells only an event source of its failures.</remarks>
/// <param name="connect">The exporter's own factory, which reads the files.</param>
/// <param name="onFailed">Is told each new cause.</param>
internal sealed class CollectorHandler(Func<HttpClient> connect, Action<string>? onFailed) : HttpMessageHandler
{
    private static readonly string[] FileVariables =
        ["OTEL_EXPORTER_OTLP_CERTIFICATE", "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE", "OTEL_EXPORTER_OTLP_CLIENT_KEY"];

    private readonly Lock _lock = new();
    private readonly FailureCauses _causes = new();
    private FileWatch? _files;
    private HttpClient? _client;

    protected override HttpResponseMessage Send(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        try
        {
            using HttpRequestMessage copy = CopyOf(request);
            return Check(request, PresentClient().Send(copy, cancellationToken));
        }
        catch (Exception error)
        {
            Report(request, Describe(error));
            throw;
        }
    }

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        try
        {
            using HttpRequestMessage copy = CopyOf(request);
            return Check(request, await PresentClient().SendAsync(copy, cancellationToken));
        }
        catch (Exception error)
        {
            Report(request, Describe(error));
            throw;
        }
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            _client?.Dispose();
        }

        base.Dispose(disposing);
    }

    /// <summary>A client refuses a request that has passed through another client.</summary>
    private static HttpRequestMessage CopyOf(HttpRequestMessage request)
    {
        HttpRequestMessage copy = new(request.Method, request.RequestUri)
        {
            Content = request.Content,
            Version = request.Version,
            VersionPolicy = request.VersionPolicy,
        };
        foreach ((string name, IEnumerable<string> values) in request.Headers)
        {
            copy.Headers.TryAddWithoutValidation(name, values);
        }

        return copy;
    }

    private static string Describe(Exception error) =>
        error is OperationCanceledException ? "The collector did not answer in time." : error.GetBaseException().Message;

    private HttpClient PresentClient()
    {
        lock (_lock)
        {
            if (_client is null || _files!.Differs)
            {
                FileWatch files = new([.. FileVariables.Select(Environment.GetEnvironmentVariable).Where(path => path is not "")]);
                HttpClient client = connect();
                _client?.Dispose();
                (_files, _client) = (files, client);
            }

            return _client;
        }
    }

    private HttpResponseMessage Check(HttpRequestMessage request, HttpResponseMessage response)
    {
        string? status = response.Headers.Concat(response.TrailingHeaders)
            .Where(header => header.Key == "grpc-status").SelectMany(header => header.Value).FirstOrDefault();
        if (!response.IsSuccessStatusCode)
        {
            Report(request, $"The collector answered with the HTTP status {(int)response.StatusCode}.");
        }
        else if (int.TryParse(status, out int code) && code != 0)
        {
            Report(request, $"The collector answered with the gRPC status {code}.");
        }
        else
        {
            _causes.Clear();
        }

        return response;
    }

    private void Report(HttpRequestMessage request, string reason)
    {
        if (_causes.IsNews(reason, TimeProvider.System.MonotonicMs))
        {
            // The rest of the address may hold a secret.
            onFailed?.Invoke($"{request.RequestUri!.Authority}: {reason}");
        }
    }
}
