using System.Buffers.Binary;
using System.Buffers.Text;
using System.Text;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Receiving;
using Microsoft.AspNetCore.Http;

namespace Bft.Gateway;

/// <summary>A request for a topic's feed, or with a position for one receipt.</summary>
internal sealed record ProofRequest(Topic Topic, string? Position);

/// <summary>The routes whose answers a reader verifies itself. Thread-safe.</summary>
internal sealed class Proofs(
    BftClient client, NameMap names, Access access, RequestBodies bodies, GatewayOptions options, RunLifetime lifetime,
    Monitoring monitoring, TimeProvider time) : IDisposable
{
    private const string ContentType = "application/octet-stream";
    private const int PositionBytes = Digest.Length + sizeof(ulong);
    private static readonly TimeSpan ReceiptTimeout = TimeSpan.FromSeconds(30);

    private readonly ProofRelay _relay = new(client) { Memory = new(options.Limits.Scaled(ProofRelay.UsualMemoryBytes)) };
    private readonly Lazy<PublicReaders> _public = new(() => new(options.Limits)); // Its limiters wake ten times a second.

    /// <summary>Returns null for any other route. A served topic whose own name ends in /proofs keeps its event stream.</summary>
    public ProofRequest? Match(string method, string route, string? name) => (method, route, name?.Split('/')) switch
    {
        ("GET" or "POST" or "OPTIONS", "proofs", { }) => new(new Topic(name), null),
        (_, "topics", { }) when Topic.WhyIllegal(name) is null && names.Serves(new Topic(name)) => null,
        ("GET" or "OPTIONS", "topics", [.. [_, ..] topic, "proofs"]) => new(new Topic(string.Join('/', topic)), null),
        ("GET" or "OPTIONS", "topics", [.. [_, ..] topic, "receipts", var position]) => new(new Topic(string.Join('/', topic)), position),
        _ => null,
    };

    /// <summary>Any page may read a public topic, because the request has no credentials and changes nothing.</summary>
    public Task ServePublicAsync(HttpContext http, ProofRequest request)
    {
        http.Response.Headers.AccessControlAllowOrigin = "*";
        if (HttpMethods.IsOptions(http.Request.Method))
        {
            http.Response.Headers.AccessControlAllowHeaders = http.Request.Headers.AccessControlRequestHeaders;
            http.Response.StatusCode = StatusCodes.Status204NoContent;
            return Task.CompletedTask;
        }

        return _public.Value.RunAsync(http.Connection.RemoteIpAddress!, () => ServeAsync(http, request, user: null));
    }

    public Task ServeAsync(HttpContext http, ProofRequest request, User? user) =>
        request.Position is null ? SendFeedAsync(http, request.Topic, user) : SendReceiptAsync(http, request.Topic, request.Position);

    public void Dispose()
    {
        _relay.Dispose();
        if (_public.IsValueCreated)
        {
            _public.Value.Dispose();
        }
    }

    private static Cursor CursorOf(Topic topic, string text)
    {
        const string Advice = "A cursor is each stream's id and next sequence (u64), together in base64url.";
        if (!Base64Url.IsValid(text, out int length) || length % PositionBytes != 0)
        {
            throw new Problem(400, Advice);
        }

        Cursor cursor = new(topic);
        foreach (byte[] position in Base64Url.DecodeFromChars(text).Chunk(PositionBytes))
        {
            ulong number = BinaryPrimitives.ReadUInt64LittleEndian(position.AsSpan(Digest.Length));
            Sequence next = number <= Sequence.MaxValue / 2 ? new Sequence(number) : throw new Problem(400, Advice);
            cursor.Set(new StreamId(new Digest(position.AsSpan(0, Digest.Length))), new CursorPosition(next));
        }

        return cursor;
    }

    private async Task SendFeedAsync(HttpContext http, Topic topic, User? user)
    {
        http.Request.Allow("cursor", "no-order");
        Cursor from = CursorOf(topic, http.Request.Text("cursor") ?? Encoding.UTF8.GetString(await bodies.ReadBrieflyAsync(http.Request)));
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, lifetime.Stopping);
        http.Response.ContentType = ContentType;
        http.Response.Headers["X-Accel-Buffering"] = "no";
        monitoring.CountConnection(1);
        try
        {
            Task feed = http.Request.Flag("no-order")
                ? _relay.WriteFeedWithoutOrderAsync(from, http.Response.Body, over.Token)
                : _relay.WriteFeedAsync(from, http.Response.Body, over.Token);
            while (!feed.IsCompleted && (user is null || access.Renew(user)?.MayReadWhole(topic.Name) == true))
            {
                await feed.WaitAsync(TimeSpan.FromSeconds(1), time, CancellationToken.None)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            await over.CancelAsync();
            await feed;
        }
        catch (OperationCanceledException) when (!http.Response.HasStarted)
        {
            throw new Problem(503, "The gateway is stopping, or the user has lost the right to read.");
        }
        catch (Exception error) when (http.Response.HasStarted && error is BftException or TimeoutException or OperationCanceledException)
        {
            // The reader connects again with its cursor, and is then told any reason that lasts.
            if (error is not OperationCanceledException)
            {
                monitoring.OnRefused($"{http.Connection.RemoteIpAddress}", error.Message);
            }
        }
        finally
        {
            monitoring.CountConnection(-1);
        }
    }

    private async Task SendReceiptAsync(HttpContext http, Topic topic, string text)
    {
        http.Request.Allow("timestamp", "neighbours");
        MessagePosition position = MessagePosition.TryParse(text, out MessagePosition parsed)
            ? parsed
            : throw new Problem(400, "A position is STREAM:SEQUENCE:INDEX, with all 64 digits of the stream's id.");
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, lifetime.Stopping);
        using CancellationTokenSource limit = time.StartTimeout(ReceiptTimeout, over.Token);
        try
        {
            // A public topic has nothing to hide.
            bool hasTimestamp = http.Request.Flag("timestamp");
            Task<Receipt?> making = http.Request.Flag("neighbours") || options.PublicTopics.Contains(topic)
                ? _relay.GetReceiptWithNeighboursAsync(topic, position, hasTimestamp, limit.Token)
                : _relay.GetReceiptAsync(topic, position, hasTimestamp, limit.Token);
            Receipt receipt = await making
                ?? throw new Problem(404, "The topic has no message at this position, or it was deleted.");
            http.Response.ContentType = ContentType;
            await http.Response.Body.WriteAsync(receipt.Encode(), limit.Token);
        }
        catch (OperationCanceledException)
        {
            throw new Problem(504, "The witnesses did not supply the message in time.");
        }
    }
}
