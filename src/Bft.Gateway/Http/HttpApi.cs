using System.IO.Pipelines;
using System.Net.WebSockets;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.WebUtilities;

namespace Bft.Gateway;

/// <summary>Routes HTTP requests, and turns failures into problem details (RFC 9457). openapi.json describes the routes.</summary>
internal sealed class HttpApi(Hub hub, Func<PipeReader, PipeWriter, string, Task> serveMqtt)
{
    private static readonly TimeSpan StopWait = TimeSpan.FromSeconds(2);

    private readonly RequestGuard _guard = new(hub);
    private readonly Mailboxes _mailboxes = new(hub);
    private readonly EventStreams _events = new(hub);

    public Queues Queues { get; } = new(hub);

    public Proofs Proofs { get; } = new(hub);

    public async Task ServeAsync(HttpContext http)
    {
        hub.Monitoring.OnUsed();
        (http.Response.Headers.CacheControl, http.Response.Headers.XContentTypeOptions) = ("no-store", "nosniff");
        try
        {
            string[] path = (http.Request.Path.Value ?? "").Split('/', 3);
            string route = path.ElementAtOrDefault(1) ?? "";
            string? name = path.ElementAtOrDefault(2)?.Replace("%2F", "/", StringComparison.OrdinalIgnoreCase);
            ProofRequest? proof = Proofs.Match(http.Request.Method, route, name);
            if (proof is not null && hub.Options.PublicTopics.Contains(proof.Topic))
            {
                await Proofs.ServePublicAsync(http, proof);
                return;
            }

            if (hub.Options.IsOnlyPublic)
            {
                throw new Problem(404, "This gateway serves only /topics/T/proofs and /topics/T/receipts/POSITION of its public topics.");
            }

            _guard.CheckLocalUser(http.Connection);
            _guard.CheckSite(http);
            await (http.WebSockets.IsWebSocketRequest ? ServeMqttAsync(http) : RouteAsync(http, route, name, proof));
        }
        catch (Exception error) when (!http.RequestAborted.IsCancellationRequested && !http.Response.HasStarted)
        {
            (int status, string detail) = Explain(error);
            if (status == 500)
            {
                hub.Monitoring.Log.Defect(error);
            }

            hub.Writer.OnFailed(error);
            hub.Monitoring.OnRefused(AddressOf(http), detail);
            http.Response.StatusCode = status;
            await http.AnswerAsync(
                fields =>
                {
                    fields.WriteString("type", "about:blank");
                    fields.WriteString("title", ReasonPhrases.GetReasonPhrase(status));
                    fields.WriteNumber("status", status);
                    fields.WriteString("detail", detail);
                },
                "application/problem+json");
        }
    }

    private static string AddressOf(HttpContext http) => $"{http.Connection.RemoteIpAddress}:{http.Connection.RemotePort}";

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
        TooManyTopicsException => (429, error.Message),
        ReplyTimeoutException => (504, error.Message),
        OperationCanceledException => (504, "No quorum certified the message in time. It may still be delivered, so repeat it with the same Idempotency-Key."),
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

        User user = await _guard.AuthenticateAsync(http);
        if (proof is not null)
        {
            await LearnRightAsync(http, user, proof.Topic, isPublishing: false);
            await Proofs.ServeAsync(http, proof with { Topic = WhollyReadable(proof.Topic.Name, user) }, user);
            return;
        }

        if (hub.Directory.IsUsed && route is "topics" or "queues" && name is not null)
        {
            await LearnRightAsync(http, user, new Topic(name), isPublishing: route is "topics"
                && HttpMethods.IsPost(http.Request.Method));
        }

        await ((http.Request.Method, route, name) switch
        {
            ("GET", "openapi.json", null) => DescribeAsync(http),
            ("GET", "topics", { }) => _events.ServeAsync(http, user, Readable(name, user)),
            ("POST", "topics", { }) when Find(name, user.MayPublish, hub.Writer.MayPublish, "publish in") is var topic =>
                CallAsync(http, (body, token) => PublishAsync(http, user, topic, body, token)),
            ("POST", "cursors", { }) => CallAsync(http, (body, _) => _events.CommitAsync(http, user, name, body)),
            ("DELETE", "cursors", { }) => _events.DeleteAsync(http, user, name),
            ("POST", "queues", { }) => Queues.FetchAsync(http, user, WhollyReadable(name, user)),
            ("POST", "jobs", { }) => Queues.EndAsync(http, user, name),
            ("POST", "mailboxes", { }) => CallAsync(http, (body, token) => _mailboxes.SendAsync(http, user, name, body, token)),
            ("POST", "requests", { }) =>
                CallAsync(http, (body, token) => _mailboxes.RequestAsync(http, user, name, body, token), slackMs: 1000),
            ("GET", "inbox", null) => CallAsync(http, (_, token) => _mailboxes.ReadAsync(http, user, token)),
            ("POST", "inbox", "accept-gaps") => _mailboxes.AcceptGapsAsync(http, user),
            ("POST", "inbox", { }) => CallAsync(http, (body, token) => _mailboxes.AckAsync(http, user, name, body, token)),
            ("POST", "verify", null) => VerifyAsync(http),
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
        byte[] body = await http.Request.BodyAsync(hub);
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        limit.CancelAfter(timeout);

        // A message that is on its way at the stop is usually certified a moment later.
        await using (hub.Stopping.Register(() => limit.CancelAfter(HttpMethods.IsGet(http.Request.Method) ? TimeSpan.Zero : StopWait)))
        {
            await call(body, limit.Token);
        }
    }

    /// <summary>The key may have got its right a moment ago. Without an answer, the known rights decide.</summary>
    private async Task LearnRightAsync(HttpContext http, User user, Topic topic, bool isPublishing)
    {
        if (hub.Names.Serves(topic) && (isPublishing ? user.MayPublish(topic) : user.MayRead(topic)))
        {
            await hub.Directory.TryLearnAsync(
                () => isPublishing ? hub.Writer.MayPublish(topic) : hub.Topics.MayRead(topic), http.RequestAborted);
        }
    }

    private Topic Readable(string name, User user) => Find(name, user.MayRead, hub.Topics.MayRead, "read");

    private Topic WhollyReadable(string name, User user) => Readable(name, user) is var topic && user.MayReadWhole(name)
        ? topic
        : throw new Problem(403, "Dead letters may copy the jobs of any topic, so this route needs \"*\" in the user's list 'read'.");

    private Topic Find(string name, Func<Topic, bool> userMay, Func<Topic, bool> keyMay, string what) =>
        new Topic(name) is var topic && userMay(topic) && keyMay(topic) ? topic
        : userMay(topic) && !hub.Names.Serves(topic)
            ? throw new Problem(404, $"The gateway does not serve the topic '{topic}'. Start it with --topic for that.")
        : throw new Problem(403, $"The user or the gateway's key may not {what} the topic '{topic}'.");

    private async Task PublishAsync(HttpContext http, User user, Topic topic, byte[] body, CancellationToken cancellationToken)
    {
        http.Request.Allow("subject", "key", "receipt", "retain", "timeout");
        (bool wantsReceipt, bool isRetained) = (http.Request.Flag("receipt"), http.Request.Flag("retain"));
        Message message = http.Request.Message(body);
        message = isRetained ? message with { Headers = [.. message.Headers!, new(Entry.RetainHeader, "1"u8.ToArray())] } : message;
        message = new Envelope { Id = http.Request.Id(user), Time = hub.Writer.TimeFor(topic, message.Subject, isRetained) }.Wrap(message);
        if (isRetained && !hub.Writer.MayRetain(new(topic, message)))
        {
            throw new Problem(429, RetainedStore.NoRoom);
        }

        PublishedMessage published = await hub.Writer.PublishAsync(new(topic, message), wantsReceipt, cancellationToken);
        await http.AnswerAsync(fields =>
        {
            fields.WriteString("topic", topic.Name);
            MessageJson.WritePosition(fields, published.MessagePosition);
            if (wantsReceipt)
            {
                fields.WriteBase64String("receipt", published.ToReceipt().Encode());
            }
        });
    }

    private async Task VerifyAsync(HttpContext http)
    {
        http.Features.Get<Microsoft.AspNetCore.Http.Features.IHttpMaxRequestBodySizeFeature>()?.MaxRequestBodySize =
            2 * hub.Limits.PacketBytes;
        byte[] body = await http.Request.BodyAsync(hub);
        body = System.Buffers.Text.Base64.IsValid(body) ? Convert.FromBase64String(System.Text.Encoding.ASCII.GetString(body)) : body;
        if (ExportReader.IsExport(body))
        {
            throw new Problem(422, "The file is an export, and this route takes one receipt. Check it with bft verify.");
        }

        VerifiedReceipt receipt = null!;
        ProofVerifier verifier = new(hub.Client.Cluster)
        {
            Topic = http.Request.Query["topic"],
            OnReceipt = one => receipt = receipt is null ? one : throw new Problem(422, "The file has several receipts. Send one."),
        };
        using MemoryStream file = new(body);
        ProofVerdict verdict = verifier.Verify(file);
        if (verdict.Kind != VerdictKind.Valid)
        {
            throw new Problem(422, verdict.Summary);
        }

        await http.AnswerAsync(fields =>
        {
            fields.WriteString("summary", verdict.Summary);
            fields.WriteString("topic", receipt.Header.Topic.Name);
            MessageJson.WritePublisher(fields, receipt.Header.Publisher, hub.Client.Cluster.NameOf(receipt.Header.Publisher));
            fields.WriteNumber("witnesses", receipt.Certificate.WitnessCount);
            fields.WriteStartArray("messages");
            foreach (ProvenMessage proven in receipt.Messages)
            {
                fields.WriteStartObject();
                MessageJson.WritePosition(fields, new MessagePosition(receipt.Header.Id, receipt.Sequence, proven.Position));
                MessageJson.Write(fields, proven.Content.Message);
                fields.WriteEndObject();
            }

            fields.WriteEndArray();
        });
    }

    private async Task ServeMqttAsync(HttpContext http)
    {
        if (!http.WebSockets.WebSocketRequestedProtocols.Contains("mqtt", StringComparer.Ordinal))
        {
            throw new Problem(400, "A WebSocket must ask for the subprotocol mqtt.");
        }

        using WebSocket socket = await http.WebSockets.AcceptWebSocketAsync("mqtt");
        await using Stream stream = WebSocketStream.Create(socket, WebSocketMessageType.Binary, closeTimeout: TimeSpan.FromSeconds(1));
        await serveMqtt(PipeReader.Create(stream), PipeWriter.Create(stream), AddressOf(http));
    }
}
