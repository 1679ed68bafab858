using System.IO.Pipelines;
using System.Net.WebSockets;
using Bft.Protocol.Model;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.WebUtilities;

namespace Bft.Gateway;

/// <summary>Routes HTTP requests, and turns failures into problem details (RFC 9457). openapi.json describes the routes.</summary>
internal sealed class HttpApi(
    RequestGuard guard, RequestBodies bodies, TopicRights rights, EventStreams events, Mailboxes mailboxes, Queues queues, Proofs proofs,
    ReceiptCheck receipts, IWebSocketServer webSockets, TopicWriter writer, PublishRoutes publishing, ClientRoutes clients,
    GatewayOptions options, RunLifetime lifetime, Monitoring monitoring, TimeProvider time)
{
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
            Problem problem = Problem.Of(error);
            if (problem.Status == 500)
            {
                monitoring.Log.Defect(error);
            }

            writer.OnFailed(error);
            monitoring.OnRefused(http.ClientAddress(), problem.Message);
            http.Response.StatusCode = problem.Status;
            ProblemAnswer answer = new(
                "about:blank", ReasonPhrases.GetReasonPhrase(problem.Status), problem.Status, problem.Message, problem.Certified,
                problem.Accepted, problem.Entry);
            await http.AnswerAsync(answer, AnswerJson.Default.ProblemAnswer, "application/problem+json");
        }
    }

    private static async Task DescribeAsync(HttpContext http)
    {
        await using Stream document = typeof(HttpApi).Assembly.GetManifestResourceStream("openapi.json")!;
        http.Response.ContentType = "application/json";
        await document.CopyToAsync(http.Response.Body, http.RequestAborted);
    }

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

        if (rights.CanChange && route is "topics" or "messages" or "queues" && name is not null)
        {
            bool isPublishing = route is "topics" or "messages" && HttpMethods.IsPost(http.Request.Method);
            await rights.LearnAsync(user, new Topic(name), isPublishing, http.RequestAborted);
        }

        await ((http.Request.Method, route, name) switch
        {
            ("GET", "openapi.json", null) => DescribeAsync(http),
            ("GET", "topics", { }) => events.ServeAsync(http, user, rights.Readable(name, user)),
            ("POST", "topics", { }) when rights.Writable(name, user) is var topic =>
                CallAsync(http, (body, token) => publishing.PublishAsync(http, user, topic, body, token)),
            ("POST", "messages", { }) when rights.Writable(name, user) is var topic =>
                CallAsync(http, (body, token) => publishing.PublishManyAsync(http, user, topic, body, token)),
            ("POST", "cursors", { }) => CallAsync(http, (body, _) => events.CommitAsync(http, user, name, body)),
            ("DELETE", "cursors", { }) => events.DeleteAsync(http, user, name),
            ("POST", "queues", { }) => queues.FetchAsync(http, user, rights.WhollyReadable(name, user)),
            ("POST", "jobs", { }) => queues.EndAsync(http, user, name),
            ("POST", "jobs", null) => CallAsync(http, (body, _) => queues.EndManyAsync(http, user, body)),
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
            (_, "mailboxes" or "requests" or "inbox" or "queues" or "jobs" or "messages", { }) or (_, "verify" or "jobs", null) =>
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
