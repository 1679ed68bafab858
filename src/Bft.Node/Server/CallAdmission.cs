using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Bft.Node;

/// <summary>
/// Middleware that checks each call against the connection limiter before its request is read. When the call ends, it
/// counts any offence and releases what the call held.
/// </summary>
/// <param name="limiter">Counts calls and offences.</param>
/// <param name="lastReadingTime">How long a caller may take to read the rest of a response. Default 10 s.</param>
internal sealed class CallAdmission(ConnectionLimiter limiter, TimeSpan? lastReadingTime = null)
{
    private const string StatusHeader = "grpc-status";
    private const string MessageHeader = "grpc-message";
    private readonly TimeSpan _lastReadingTime = lastReadingTime ?? TimeSpan.FromSeconds(10);

    public async Task ServeAsync(HttpContext http, RequestDelegate next)
    {
        ConnectionState state = http.Features.GetRequiredFeature<ConnectionState>();
        int stream = http.Features.GetRequiredFeature<IHttp2StreamIdFeature>().StreamId;
        BodyReader body = new(http.Request.BodyReader, state, stream);
        state.Begin(stream);
        if (!limiter.TryBegin(state, body, out string? refusal))
        {
            state.End(stream);
            http.Response.ContentType = "application/grpc";
            http.Response.Headers[StatusHeader] = "8"; // RESOURCE_EXHAUSTED
            http.Response.Headers[MessageHeader] = refusal;
            Tell(body, refusal);
            return;
        }

        http.Features.Set<IRequestBodyPipeFeature>(body);
        http.Features.Set(body);
        try
        {
            await next(http);
        }
        finally
        {
            Judge(body, http);
            await FinishAsync(http);
            body.OnOver?.Invoke();
            limiter.End(state, body);
            state.End(stream);
        }
    }

    /// <summary>What a response still holds is memory of its call: who ends calls without reading them would get one after the other.</summary>
    private async Task FinishAsync(HttpContext http)
    {
        Task finished = http.Response.CompleteAsync();
        await finished.WaitAsync(_lastReadingTime).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!finished.IsCompleted)
        {
            http.Abort();
        }
    }

    /// <summary>How a call ended says whether its caller keeps to the protocol.</summary>
    private void Judge(BodyReader call, HttpContext http)
    {
        string? status = Ending(http, StatusHeader);
        switch (status)
        {
            case "3": // INVALID_ARGUMENT
                limiter.Offend(call, Offence.Hostile, "sent invalid messages");
                break;
            case "8" or "13" when !call.IsAskingForPlace: // RESOURCE_EXHAUSTED, INTERNAL: too large, too many, cut off, compressed
                limiter.Offend(call, Offence.Unfinished, "made calls that exceed a limit");
                break;
            default:
                break;
        }

        // Also UNIMPLEMENTED, PERMISSION_DENIED and UNAUTHENTICATED: no offence by themselves, but nothing that a caller can want.
        if (status is "3" or "7" or "8" or "12" or "13" or "16")
        {
            Tell(call, Ending(http, MessageHeader) ?? $"{StatusHeader} {status}");
        }
    }

    private void Tell(BodyReader call, string why) => limiter.FailedCalls.Tell(call.Caller, call.ConnectionState.Address, why, limiter.Time.MonotonicMs);

    /// <summary>Of a response without a message the trailers are headers.</summary>
    private static string? Ending(HttpContext http, string name) =>
        (string?)http.Response.Headers[name] ?? http.Features.Get<IHttpResponseTrailersFeature>()?.Trailers[name];
}
