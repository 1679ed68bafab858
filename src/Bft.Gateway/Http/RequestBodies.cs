using Microsoft.AspNetCore.Http;

namespace Bft.Gateway;

/// <summary>Receives a body for as long as it makes progress. A large one waits for memory. Thread-safe.</summary>
/// <remarks>The server refuses a body above its limit, by the declared length if there is one.</remarks>
internal sealed class RequestBodies(UploadBudget uploads, RunLifetime lifetime, TimeProvider time)
{
    /// <summary>The body keeps its memory until the answer.</summary>
    public Task<byte[]> ReadAsync(HttpRequest request)
    {
        UploadBudget.Upload upload = new(uploads);
        request.HttpContext.Response.RegisterForDispose(upload);
        return ReadAsync(request, upload);
    }

    /// <summary>The body gives its memory back at once, which suits a request whose answer lasts long.</summary>
    public async Task<byte[]> ReadBrieflyAsync(HttpRequest request)
    {
        using UploadBudget.Upload upload = new(uploads);
        return await ReadAsync(request, upload);
    }

    private async Task<byte[]> ReadAsync(HttpRequest request, UploadBudget.Upload upload)
    {
        HttpContext http = request.HttpContext;
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, lifetime.Stopping);
        using CancellationTokenSource stall = time.StartTimeout(Transport.StallTimeout, over.Token);
        using MemoryStream body = new();
        byte[] part = new byte[Math.Clamp(request.ContentLength ?? int.MaxValue, 1, Limits.GuaranteedBytes)];
        try
        {
            for (int read; (read = await request.Body.ReadAsync(part, stall.Token)) > 0; stall.CancelAfter(Transport.StallTimeout))
            {
                await body.WriteAsync(part.AsMemory(0, read), CancellationToken.None);
                stall.CancelAfter(Timeout.InfiniteTimeSpan);
                await upload.OnReceivedAsync(body.Length, stall.Token);
            }
        }
        catch (OperationCanceledException) when (!http.RequestAborted.IsCancellationRequested)
        {
            throw new Problem(503, "The body made no progress for 30 s, or the gateway is stopping. Nothing was done, so try again.");
        }

        return body.ToArray();
    }
}
