using System.Collections.Concurrent;
using System.Text;
using System.Threading.RateLimiting;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Microsoft.AspNetCore.Http;

namespace Bft.Gateway;

/// <summary>The routes of Server-Sent Events: where a stream begins, and the commits of its cursor. Thread-safe.</summary>
internal sealed class EventStreams(
    EventIds ids, NamedCursors cursors, TopicSet feeds, TopicSource source, Access access, BftClient client, StateLock stateLock,
    OpenStreams streams, RunLifetime lifetime, Monitoring monitoring, TimeProvider time)
{
    private const string BeyondEnd = "The event id is beyond the end of the topic.";

    private static readonly TimeSpan EndTimeout = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<string, SemaphoreSlim> _checks = new(StringComparer.Ordinal); // bound: the users

    public async Task ServeAsync(HttpContext http, User user, Topic topic)
    {
        HttpRequest request = http.Request;
        request.Allow("subject", "cursor", "from", "lastEventId", "allowGaps");
        string[] subjects = request.Filters();
        SubjectFilter? filter = subjects.Length == 0 ? null
            : SubjectFilter.WhyIllegal(subjects) is { } why ? throw new Problem(400, why)
            : new SubjectFilter(subjects);
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, lifetime.Stopping);
        try
        {
            EventSender.Start start = await BeginAsync(request, user, topic);
            Open(http.Response);
            EventSender sender = new(ids, access, client, stateLock, lifetime, monitoring, time, http.Response.BodyWriter, user, filter);
            await streams.ServeAsync(http, user, token => sender.RunAsync(start, token), over);
        }
        catch (Exception error) when (IsEventSource(request) && !http.Response.HasStarted
            && error is Problem { Status: 503 or 429 } or IOException or TooManyTopicsException)
        {
            monitoring.OnRefused($"{http.Connection.RemoteIpAddress}", error.Message);

            // An EventSource tries again after a stream that ends, but never after another status than 200.
            Open(http.Response);
            await http.Response.WriteAsync($"retry: 1000\n: {error.Message}\n\n", http.RequestAborted);
        }
    }

    public async Task CommitAsync(HttpContext http, User user, string name, byte[] body)
    {
        if (http.Request.Flag("acceptGaps"))
        {
            await AcceptGapsAsync(http, user, name);
            return;
        }

        http.Request.Allow("id", "acceptGaps");
        string id = http.Request.Text("id") ?? (string?)http.Request.Headers["Last-Event-ID"]
            ?? Encoding.UTF8.GetString(body).Trim();
        bool isBeyondEnd = stateLock.Locked(() => cursors.Find(user, name)) is { } saved
            && await IsBeyondEndAsync(user, saved.Topic, id, http.RequestAborted);
        if (isBeyondEnd)
        {
            throw new Problem(400, $"{BeyondEnd} The cursor has not moved.");
        }

        http.Response.StatusCode = StatusCodes.Status204NoContent;
        await stateLock.Locked(() => cursors.CommitAsync(user, name,
            cursor => cursor is not null && feeds.Open(cursor.Topic) is { } feed
            ? Resolve(id, feed) ?? throw new Problem(400, "The event id is unknown, so the cursor has not moved.")
            : throw NoCursor(name)));
    }

    public Task DeleteAsync(HttpContext http, User user, string name)
    {
        http.Response.StatusCode = StatusCodes.Status204NoContent;
        return stateLock.Locked(() => cursors.DeleteAsync(user, name));
    }

    private static Problem NoCursor(string name) =>
        new(404, $"There is no cursor '{name}'. GET /topics/TOPIC?cursor=NAME creates one.");

    private static bool IsEventSource(HttpRequest request) =>
        request.Headers.Accept.ToString().Contains("text/event-stream", StringComparison.OrdinalIgnoreCase);

    /// <summary>Without the second header, nginx holds events back until its buffer is full.</summary>
    private static void Open(HttpResponse response) =>
        (response.ContentType, response.Headers["X-Accel-Buffering"]) = ("text/event-stream", "no");

    private static string? IdIn(HttpRequest request) => (string?)request.Headers["Last-Event-ID"] ?? request.Text("lastEventId");

    private Cursor? Resolve(string? id, TopicFeed feed) => string.IsNullOrEmpty(id) ? null : ids.Resolve(id, feed.Now(), feed.PurgedUpTo > 0);

    /// <summary>R10: an id that is ahead of the feed may be another gateway's, so the witnesses decide.</summary>
    private async Task<bool> IsBeyondEndAsync(User user, Topic topic, string? id, CancellationToken cancellationToken)
    {
        Cursor? position, known;
        using (stateLock.Enter())
        {
            if (feeds.Find(topic) is not { IsBarred: false } feed || (position = Resolve(id, feed)) is null)
            {
                return false;
            }

            known = feed.Now();
        }

        if (known.Covers(position))
        {
            return false;
        }

        const string Failure = "The event id is ahead of this gateway, and the witnesses have not confirmed it in time.";
        Cursor end = await AskAsync(user, token => client.GetHeadAsync(topic, token), Failure, cancellationToken);
        return !known.Raise(end).Covers(position);
    }

    /// <summary>Each user has one question at a time, so that it delays neither other users nor the feeds for long.</summary>
    private async Task<T> AskAsync<T>(
        User user, Func<CancellationToken, Task<T>> ask, string failure, CancellationToken cancellationToken)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, lifetime.Stopping);
        using CancellationTokenSource limit = time.StartTimeout(EndTimeout, over.Token);
        SemaphoreSlim own = _checks.GetOrAdd(user.Name, _ => new SemaphoreSlim(1));
        try
        {
            await own.WaitAsync(limit.Token);
            try
            {
                using RateLimitLease permit = await source.PermitSearchAsync(limit.Token);
                return await ask(limit.Token);
            }
            finally
            {
                own.Release();
            }
        }
        catch (Exception error) when (error is BftException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            throw new Problem(503, failure);
        }
    }

    /// <summary>Returns the position before the oldest messages that the witnesses keep.</summary>
    private async Task<Cursor> FindOldestAsync(User user, TopicFeed feed, CancellationToken cancellationToken)
    {
        // A stream that the gateway has read and that is not listed is gone altogether.
        Cursor oldest = stateLock.Locked(feed.Head.Copy);
        const string Failure = "The witnesses have not said in time where the topic begins.";
        foreach (StreamInfo stream in await AskAsync(
            user, token => client.GetStreamsAsync(feed.Topic, null, token), Failure, cancellationToken))
        {
            oldest.Forget(stream.Stream);
            if (!stream.Start.IsFirst)
            {
                oldest.Set(stream.Stream, new CursorPosition(stream.Start));
            }
        }

        return oldest;
    }

    private async Task AcceptGapsAsync(HttpContext http, User user, string name)
    {
        http.Request.Allow("acceptGaps");
        TopicFeed feed = stateLock.Locked(() => OpenFeed(cursors.Find(user, name)?.Topic ?? throw NoCursor(name)));
        Cursor oldest = await FindOldestAsync(user, feed, http.RequestAborted);
        http.Response.StatusCode = StatusCodes.Status204NoContent;
        await stateLock.Locked(
            () => cursors.CommitAsync(user, name, cursor => cursor?.Topic == feed.Topic ? oldest : throw NoCursor(name)));
    }

    private TopicFeed OpenFeed(Topic topic) => feeds.Open(topic) is { IsReady: true } feed ? feed
        : throw new Problem(503, "The topic cannot be read yet, because too few witnesses answer or the gateway is catching up.");

    private async Task<EventSender.Start> BeginAsync(HttpRequest request, User user, Topic topic)
    {
        CancellationToken aborted = request.HttpContext.RequestAborted;
        bool isBeyondEnd = await IsBeyondEndAsync(user, topic, IdIn(request), aborted);
        if (isBeyondEnd && !IsEventSource(request))
        {
            throw new Problem(410, $"{BeyondEnd} Start again without it.");
        }

        // What was deleted before a reader began must not look like a gap when it resumes.
        Cursor oldest = new(topic);
        if (stateLock.Locked(() => FindFeedToList(request, user, topic, isBeyondEnd)) is { } listed)
        {
            oldest = await FindOldestAsync(user, listed, aborted);
        }

        EventSender.Start? start = null;
        Task saved = Task.CompletedTask;
        using (stateLock.Enter())
        {
            TopicFeed feed = OpenFeed(topic);
            if (request.Text("cursor") is { } name)
            {
                saved = cursors.CommitAsync(
                    user, name, named => (start = StartOf(request, feed, named, oldest, isBeyondEnd)).Position);
            }

            start ??= StartOf(request, feed, named: null, oldest, isBeyondEnd);
        }

        await saved;
        return start;
    }

    /// <summary>Returns the feed if a new reader begins with its oldest message, and the memory does not reach so far.</summary>
    private TopicFeed? FindFeedToList(HttpRequest request, User user, Topic topic, bool isBeyondEnd)
    {
        TopicFeed feed = OpenFeed(topic);
        bool resumes = (!isBeyondEnd && Resolve(IdIn(request), feed) is not null)
            || (request.Text("cursor") is { } name && cursors.Find(user, name) is not null);
        bool isInMemory = feed.Recent.Before(new Cursor(topic), feed.Head) is not null;
        return resumes || isInMemory || request.Text("from") is not (null or "earliest") ? null : feed;
    }

    private EventSender.Start StartOf(HttpRequest request, TopicFeed feed, Cursor? named, Cursor oldest, bool isBeyondEnd)
    {
        Cursor fresh = request.Text("from") switch
        {
            null or "earliest" => oldest,
            "latest" => feed.Now(),
            _ => throw new Problem(400, "The parameter 'from' must be earliest or latest."),
        };
        if (named is not null && named.Topic != feed.Topic)
        {
            throw new Problem(409, $"The cursor belongs to the topic '{named.Topic}'. Choose another name.");
        }

        string? id = IdIn(request);
        Cursor? known = (isBeyondEnd ? null : Resolve(id, feed)) ?? named;
        bool isReset = isBeyondEnd || (known is null && !string.IsNullOrEmpty(id));
        bool stopsAtGap = !request.Flag("allowGaps") && (known is not null || request.Text("cursor") is not null);
        return isReset && !IsEventSource(request)
            ? throw new Problem(410, "The event id is unknown. Start again without it, or use a cursor.")
            : new(feed, known ?? fresh, isReset) { StopsAtGap = stopsAtGap, StopsAtLarge = stopsAtGap && request.Text("cursor") is not null };
    }
}
