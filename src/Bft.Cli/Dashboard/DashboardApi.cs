using System.Globalization;
using Bft.Cli.Clusters;
using Bft.Cli.Dashboard.Answers;
using Bft.Client;
using Bft.Protocol.Model;
using Microsoft.AspNetCore.Http;

namespace Bft.Cli.Dashboard;

/// <summary>The routes that the dashboard's page calls. They are not a stable interface.</summary>
internal sealed class DashboardApi(BftClient client, TimeProvider time) : IAsyncDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    private readonly StatusHistory _status = new(client, time);
    private readonly FindingViews _findings = new(client);
    private readonly TopicViews _topics = new(client, time);
    private readonly GroupViews _groups = new(client, time);
    private readonly ProofViews _proofs = new(client);
    private readonly DirectoryViews _directory = new(client);
    private readonly MessageSearch _search = new(client, time);

    public async Task AnswerAsync(HttpContext http)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        Download answer;
        try
        {
            Task<Answer> answering = RouteAsync(http.Request, limit.Token);
            if (!await new BusyLine(Limit, client.Cluster.Committee).WaitAsync(answering, () => Moved.By(client), time))
            {
                await limit.CancelAsync();
            }

            // An answer's lists are computed while it is written, so that can fail too.
            Answer found = await answering;
            answer = found as Download ?? new Download(Name: null, AnswerJson.Serialize(found));
        }
        catch (Exception error) when (!http.RequestAborted.IsCancellationRequested)
        {
            (http.Response.StatusCode, string message) = error switch
            {
                BadHttpRequestException { StatusCode: StatusCodes.Status413PayloadTooLarge } bad =>
                    (bad.StatusCode, "The file is larger than 32 MiB. Check it with bft verify."),
                BadHttpRequestException bad => (bad.StatusCode, bad.Message),
                SharedChunkException => (StatusCodes.Status409Conflict, "The receipt would reveal other messages too."),
                ArgumentException => (StatusCodes.Status400BadRequest, error.Message),
                OperationCanceledException => (StatusCodes.Status504GatewayTimeout, "The witnesses did not answer in time."),
                ObjectDisposedException => (StatusCodes.Status503ServiceUnavailable, "The dashboard has just reloaded its settings. Try again."),
                _ => (StatusCodes.Status502BadGateway, Failures.Of(error).Message),
            };
            answer = new Download(Name: null, AnswerJson.Serialize(new ErrorAnswer(message)));
        }

        if (answer.Name is null)
        {
            http.Response.ContentType = "application/json; charset=utf-8";
        }
        else
        {
            http.Response.ContentType = "application/octet-stream";
            http.Response.Headers.ContentDisposition = $"attachment; filename={answer.Name}";
        }

        await http.Response.Body.WriteAsync(answer.Bytes, http.RequestAborted);
    }

    public async ValueTask DisposeAsync()
    {
        await _status.DisposeAsync();
        await _findings.DisposeAsync();
    }

    private static string TextIn(HttpRequest request, string name) => request.Query[name].ToString();

    private static Topic TopicIn(HttpRequest request)
    {
        string name = TextIn(request, "topic");
        return Topic.WhyIllegal(name) is { } reason ? throw new BadHttpRequestException(reason) : new Topic(name);
    }

    private static MessagePosition PositionIn(HttpRequest request) => MessagePosition.TryParse(request.Query["position"], out MessagePosition position)
        ? position
        : throw new BadHttpRequestException("The position must have the form STREAM:BATCH:MESSAGE.");

    private static int PageIn(HttpRequest request) => int.TryParse(request.Query["page"], CultureInfo.InvariantCulture, out int page) ? page : 1;

    private static int CountIn(HttpRequest request) =>
        int.TryParse(request.Query["count"], CultureInfo.InvariantCulture, out int count) && count is > 0 and <= TopicViews.MessagesMax
            ? count
            : throw new BadHttpRequestException($"The count must be from 1 to {TopicViews.MessagesMax}.");

    private async Task<Answer> RouteAsync(HttpRequest request, CancellationToken cancellationToken) => (request.Method, request.Path.Value) switch
    {
        ("GET", "/api/status") => await _status.NowAsync(cancellationToken),
        ("GET", "/api/findings") => await _findings.NowAsync(cancellationToken),
        ("GET", "/api/topics") => await _topics.PageAsync(
            TextIn(request, "prefix"), request.Query["after"], TextIn(request, "own") == "hide", _groups, cancellationToken),
        ("GET", "/api/topic") => await _topics.OneAsync(TextIn(request, "topic"), _groups, _status, cancellationToken),
        ("GET", "/api/search") => await _search.StepAsync(
            TopicIn(request), TextIn(request, "text"), TextIn(request, "next"), cancellationToken),
        ("GET", "/api/client") => await ClientViews.OneAsync(client, time, TextIn(request, "client"), cancellationToken),
        ("GET", "/api/group") => await _groups.OneAsync(TextIn(request, "group"), cancellationToken),
        ("GET", "/api/queue") => await QueueViews.OneAsync(
            client, time, TextIn(request, "gateway"), TextIn(request, "vhost"), TextIn(request, "queue"), cancellationToken),
        ("GET", "/api/directory") => await _directory.PageAsync(request.Query["filter"].ToString(), cancellationToken),
        ("GET", "/api/groups") => await _groups.PageAsync(cancellationToken),
        ("GET", "/api/dead") => await _groups.DeadLettersAsync(TextIn(request, "group"), PageIn(request), cancellationToken),
        ("GET", "/api/letter") => await _groups.DeadLetterAsync(TextIn(request, "group"), TextIn(request, "letter"), cancellationToken),
        ("GET", "/api/message") => await _topics.MessageAsync(TopicIn(request), PositionIn(request), cancellationToken),
        ("GET", "/api/queues") => await QueueViews.PageAsync(client, time, cancellationToken),
        ("GET", "/api/messages") => await _topics.MessagesAsync(TopicIn(request), CountIn(request), cancellationToken),
        ("GET", "/api/receipt") => await _topics.ReceiptAsync(
            TopicIn(request), PositionIn(request), request.Query.ContainsKey("neighbours"), cancellationToken),
        ("GET", "/api/evidence") => await _proofs.EvidenceAsync(cancellationToken),
        ("POST", "/api/verify") => await _proofs.VerifyAsync(request.Body, cancellationToken),
        _ => throw new BadHttpRequestException("There is no such route.", StatusCodes.Status404NotFound),
    };
}

/// <summary>An answer as bytes. With a name, which has no text from users, the browser saves it as a file.</summary>
internal sealed record Download(string? Name, byte[] Bytes) : Answer;
