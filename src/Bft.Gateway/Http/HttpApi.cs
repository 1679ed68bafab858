using System.IO.Pipelines;
using System.Net.WebSockets;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.WebUtilities;

namespace Bft.Gateway;

/// <summary>Routes HTTP requests, and turns failures into problem details (RFC 9457). openapi.json describes the routes.</summary>
internal sealed class HttpApi(
    RequestGuard guard, RequestBodies bodies, TopicRights rights, EventStreams events, Mailboxes mailboxes, Queues queues, Proofs proofs,
    ReceiptCheck receipts, IWebSocketServer webSockets, TopicWriter writer, OwnPositions positions, DirectoryWatch directory,
    ClientRoutes clients, GatewayOptions options, RunLifetime lifetime, Monitoring monitoring, TimeProvider time)
{
    private const string RepeatAdvice = "It may still be delivered, so repeat it with the same Idempotency-Key.";

    private static readonly TimeSpan StopWait = TimeSpan.FromSeconds(2);

    public async Task ServeAsync(HttpContext http, bool hasRoom)
    {
        monitoring.OnUsed();
        (http.Response.Headers.CacheControl, http.Response.Headers.XContentTypeOptions) = ("no-store", "nosniff");
        try
        {
            if (!hasRoom)
            {
                throw new Problem(503, "The gateway has too many open requests. Try again, or raise --limit connections.");
            }

            string[] path = (http.Request.Path.Value ?? "").Split('/', 3);
            string route = path.ElementAtOrDefault(1) ?? "";
            string? name = path.ElementAtOrDefault(2)?.Replace("%2F", "/", StringComparison.OrdinalIgnoreCase);
            ProofRequest? proof = proofs.Match(http.Request.Method, route, name);
            if (proof is not null && options.PublicTopics.Contains(proof.Topic))
            {
                await proofs.ServePublicAsync(http, proof);
                return;
            }

            if (options.IsOnlyPublic)
            {
                // Without this header, a page could not tell a misspelt topic from a gateway that is down.
                http.Response.Headers.AccessControlAllowOrigin = "*";
                throw new Problem(404, "This gateway serves only /topics/T/proofs and /topics/T/receipts/POSITION of its public topics.");
            }

            guard.CheckLocalUser(http.Connection);
            guard.CheckSite(http);
            await (http.WebSockets.IsWebSocketRequest ? ServeWebSocketAsync(http) : RouteAsync(http, route, name, proof));
        }
        catch (Exception error) when (!http.RequestAborted.IsCancellationRequested && !http.Response.HasStarted)
        {
            (int status, string detail) = Explain(error);
            if (status == 500)
            {
                monitoring.Log.Defect(error);
            }

            writer.OnFailed(error);
            monitoring.OnRefused(http.ClientAddress(), detail);
            http.Response.StatusCode = status;
            ProblemAnswer answer = new("about:blank", ReasonPhrases.GetReasonPhrase(status), status, detail, (error as Problem)?.Certified);
            await http.AnswerAsync(answer, AnswerJson.Default.ProblemAnswer, "application/problem+json");
        }
    }

    private static async Task DescribeAsync(HttpContext http)
    {
        await using Stream document = typeof(HttpApi).Assembly.GetManifestResourceStream("openapi.json")!;
        http.Response.ContentType = "application/json";
        await document.CopyToAsync(http.Response.Body, http.RequestAborted);
    }

    private static (int Status, string Detail) Explain(Exception error) => error switch
    {
        Problem problem => (problem.Status, problem.Message),
        BadHttpRequestException bad => (bad.StatusCode, bad.Message),
        ArgumentException => (400, error.Message.Split(" (Parameter")[0]),
        PublishRefusedException => (403, $"{error.Message} It may still be delivered later, so repeat it with the same Idempotency-Key."),
        PolicyException or SubscriptionRefusedException => (403, error.Message),
        SharedChunkException => (409, "The receipt would also reveal other messages. Add the parameter neighbours to get it anyway."),
        CursorGapException => (410, error.Message),
        TooManyTopicsException => (429, error.Message),
        ReplyTimeoutException => (504, error.Message),
        OperationCanceledException => (504, $"The message was not certified in time. {RepeatAdvice}"),
        BftException or IOException or ObjectDisposedException => (503, error.Message),
        _ => (500, "Internal error. The gateway's log has the details."),
    };

    private async Task RouteAsync(HttpContext http, string route, string? name, ProofRequest? proof)
    {
        if (HttpMethods.IsOptions(http.Request.Method))
        {
            http.Response.StatusCode = StatusCodes.Status204NoContent;
            return;
        }

        User user = await guard.AuthenticateAsync(http);
        if (proof is not null)
        {
            await rights.LearnAsync(user, proof.Topic, isPublishing: false, http.RequestAborted);
            await proofs.ServeAsync(http, proof with { Topic = rights.WhollyReadable(proof.Topic.Name, user) }, user);
            return;
        }

        if (rights.CanChange && route is "topics" or "queues" && name is not null)
        {
            bool isPublishing = route is "topics" && HttpMethods.IsPost(http.Request.Method);
            await rights.LearnAsync(user, new Topic(name), isPublishing, http.RequestAborted);
        }

        await ((http.Request.Method, route, name) switch
        {
            ("GET", "openapi.json", null) => DescribeAsync(http),
            ("GET", "topics", { }) => events.ServeAsync(http, user, rights.Readable(name, user)),
            ("POST", "topics", { }) when rights.Writable(name, user) is var topic =>
                CallAsync(http, (body, token) => PublishAsync(http, user, topic, body, token)),
            ("POST", "cursors", { }) => CallAsync(http, (body, _) => events.CommitAsync(http, user, name, body)),
            ("DELETE", "cursors", { }) => events.DeleteAsync(http, user, name),
            ("POST", "queues", { }) => queues.FetchAsync(http, user, rights.WhollyReadable(name, user)),
            ("POST", "jobs", { }) => queues.EndAsync(http, user, name),
            ("POST", "mailboxes", { }) => CallAsync(http, (body, token) => mailboxes.SendAsync(http, user, name, body, token)),
            ("POST", "requests", { }) =>
                CallAsync(http, (body, token) => mailboxes.RequestAsync(http, user, name, body, token), slackMs: 1000),
            ("GET", "inbox", null) => CallAsync(http, (_, token) => mailboxes.ReadAsync(http, user, token)),
            ("POST", "inbox", "accept-gaps") => mailboxes.AcceptGapsAsync(http, user),
            ("POST", "inbox", { }) => CallAsync(http, (body, token) => mailboxes.AckAsync(http, user, name, body, token)),
            ("POST", "verify", null) => receipts.VerifyAsync(http),
            ("GET", "clients", null) => clients.ListAsync(http, user),
            ("DELETE", "clients", null) => clients.RemoveAsync(http, user),
            (_, "clients", null) => throw NotAllowed("GET, DELETE"),
            (_, "topics" or "proofs", { }) => throw NotAllowed("GET, POST"),
            (_, "cursors", { }) => throw NotAllowed("POST, DELETE"),
            (_, "mailboxes" or "requests" or "inbox" or "queues" or "jobs", { }) or (_, "verify", null) =>
                throw NotAllowed("POST"),
            (_, "inbox" or "openapi.json", null) => throw NotAllowed("GET"),
            _ => throw new Problem(404, "There is no such route. GET /openapi.json lists them."),
        });

        Problem NotAllowed(string methods) => new(405, $"This route takes {http.Response.Headers.Allow = methods}.");
    }

    /// <summary>Runs a call whose time begins when its body has arrived.</summary>
    private async Task CallAsync(HttpContext http, Func<byte[], CancellationToken, Task> call, int slackMs = 0)
    {
        TimeSpan timeout = http.Request.Timeout() + (http.Request.Time("wait") ?? default) + TimeSpan.FromMilliseconds(slackMs);
        byte[] body = await bodies.ReadAsync(http.Request);
        using CancellationTokenSource limit = time.StartTimeout(timeout, http.RequestAborted);

        // A message that is on its way at the stop is usually certified a moment later.
        await using (lifetime.Stopping.Register(() => limit.CancelAfter(HttpMethods.IsGet(http.Request.Method) ? TimeSpan.Zero : StopWait)))
        {
            await call(body, limit.Token);
        }
    }

    private async Task PublishAsync(HttpContext http, User user, Topic topic, byte[] body, CancellationToken cancellationToken)
    {
        http.Request.Allow("subject", "key", "receipt", "retain", "ordered", "timeout");
        (bool wantsReceipt, bool isRetained) = (http.Request.Flag("receipt"), http.Request.Flag("retain"));
        Message message = http.Request.Message(body);
        message = isRetained ? message with { Headers = [.. message.Headers!, new(Entry.RetainHeader, "1"u8.ToArray())] } : message;
        message = new Envelope { Id = http.Request.Id(user), Time = writer.TimeFor(topic, message.Subject, isRetained) }.Wrap(message);
        if (isRetained && !writer.MayRetain(new(topic, message)))
        {
            throw new Problem(429, RetainedStore.NoRoom);
        }

        bool wantsPosition = http.Request.Flag("ordered");
        if (wantsPosition && await WhyNoPositionAsync(topic, cancellationToken) is { } reason)
        {
            throw new Problem(409, reason);
        }

        PublishedMessage published = await CertifyAsync(new(topic, message), wantsReceipt, cancellationToken);
        MessagePosition at = published.MessagePosition;
        PublishedAnswer answer = new(topic.Name, at.Stream.ToString(), at.Sequence.Value, at.Index, OrderPosition: null, Receipt: null);
        OrderedBatch? placed = wantsPosition ? await WaitForPositionAsync(published.Batch, answer, cancellationToken) : null;
        byte[]? receipt = wantsReceipt ? (placed?.ToReceipt(at.Index) ?? published.ToReceipt()).Encode() : null;
        answer = answer with { OrderPosition = placed?.PositionOf(at.Index).ToString(), Receipt = receipt };
        await http.AnswerAsync(answer, AnswerJson.Default.PublishedAnswer);
    }

    private async Task<PublishedMessage> CertifyAsync(Publication publication, bool wantsReceipt, CancellationToken cancellationToken)
    {
        try
        {
            return await writer.PublishAsync(publication, wantsReceipt, cancellationToken);
        }
        catch (OperationCanceledException) when (writer.WhyWaiting(publication.Topic) is { } cause)
        {
            throw new Problem(504, $"The message was not certified in time, because {cause}. {RepeatAdvice}");
        }
    }

    /// <summary>The topic may have been ordered a moment ago.</summary>
    private async Task<string?> WhyNoPositionAsync(Topic topic, CancellationToken cancellationToken)
    {
        await directory.TryLearnAsync(() => positions.WhyNot(topic) is null, cancellationToken);
        return positions.WhyNot(topic);
    }

    private async Task<OrderedBatch> WaitForPositionAsync(CertifiedBatch batch, PublishedAnswer certified, CancellationToken cancellationToken)
    {
        try
        {
            return await positions.WaitAsync(batch, cancellationToken);
        }
        catch (OperationCanceledException)
        {
            throw new Problem(504, "The message is certified, but has no position yet. It gets one when the order goes on, so do not repeat it.")
            {
                Certified = certified,
            };
        }
    }

    private async Task ServeWebSocketAsync(HttpContext http)
    {
        if (!http.WebSockets.WebSocketRequestedProtocols.Contains(webSockets.Subprotocol, StringComparer.Ordinal))
        {
            throw new Problem(400, $"A WebSocket must ask for the subprotocol {webSockets.Subprotocol}.");
        }

        using WebSocket socket = await http.WebSockets.AcceptWebSocketAsync(webSockets.Subprotocol);
        await using Stream stream = WebSocketStream.Create(socket, WebSocketMessageType.Binary, closeTimeout: TimeSpan.FromSeconds(1));
        await webSockets.ServeAsync(new Transport(PipeReader.Create(stream), PipeWriter.Create(stream), http.ClientAddress()));
    }
}
