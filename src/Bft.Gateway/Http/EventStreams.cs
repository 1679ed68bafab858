using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Receiving;
using Microsoft.AspNetCore.Http;

namespace Bft.Gateway;

/// <summary>Serves topics as Server-Sent Events, and commits their cursors.</summary>
internal sealed class EventStreams(Hub hub)
{
    private const int BytesPerFlush = 64 * 1024;
    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(15);

    private readonly EventIds _ids = new();
    private readonly NamedCursors _cursors = new(hub.State);

    public async Task ServeAsync(HttpContext http, User user, TopicFeed feed)
    {
        HttpRequest request = http.Request;
        request.Allow("subject", "cursor", "from", "lastEventId");
        string[] subjects = [.. request.Query["subject"].OfType<string>()];
        SubjectFilter? filter = subjects.Length == 0 ? null : SubjectFilter.WhyIllegal(subjects) is { } why ? throw new Problem(400, why) : new SubjectFilter(subjects);
        Cursor? start = null;
        await (request.Text("cursor") is { } name
            ? _cursors.CommitAsync(user, name, named => start = StartOf(request, feed, named))
            : Task.CompletedTask);
        start ??= StartOf(request, feed, named: null);
        http.Response.ContentType = "text/event-stream";
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, hub.Stopping);
        hub.Monitoring.CountConnection(1);
        try
        {
            await StreamAsync(http.Response.BodyWriter, feed, start, filter, over.Token);
        }
        catch (OperationCanceledException)
        {
            // The client has gone, or the gateway is stopping.
        }
        finally
        {
            hub.Monitoring.CountConnection(-1);
        }
    }

    public async Task CommitAsync(HttpContext http, User user, string name)
    {
        http.Request.Allow("id");
        string id = http.Request.Text("id") ?? (string?)http.Request.Headers["Last-Event-ID"] ?? Encoding.UTF8.GetString(await http.Request.BodyAsync()).Trim();
        await _cursors.CommitAsync(user, name, cursor => cursor is not null && hub.FeedOf(cursor.Topic) is { } feed
            ? _ids.Resolve(id, feed.Now()) ?? throw new Problem(400, "The event id is unknown, so the cursor has not moved.")
            : throw new Problem(404, $"There is no cursor '{name}'. GET /topics/TOPIC?cursor=NAME creates one."));
        http.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    public async Task DeleteAsync(HttpContext http, User user, string name)
    {
        await _cursors.DeleteAsync(user, name);
        http.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    private static void WriteEvent(PipeWriter output, string head, Action<Utf8JsonWriter> fields)
    {
        // JSON has no raw line ends, so a payload cannot end its event or begin another.
        Encoding.UTF8.GetBytes($"{head}data: ", output);
        output.WriteObject(fields);
        output.Write("\n\n"u8);
    }

    private static void WriteGap(PipeWriter output, SlotsSkipped gap) => WriteEvent(output, "event: skipped\n", fields =>
    {
        fields.WriteString("event", "skipped");
        fields.WriteString("stream", gap.Stream.ToString());
        fields.WriteNumber("first", gap.First.Value);
        fields.WriteNumber("floor", gap.Floor.Value);
    });

    private Cursor StartOf(HttpRequest request, TopicFeed feed, Cursor? named)
    {
        bool isLatest = request.Text("from") switch
        {
            null or "earliest" => false,
            "latest" => true,
            _ => throw new Problem(400, "The parameter 'from' must be earliest or latest."),
        };
        Cursor now = feed.Ready.IsCompleted ? feed.Now() : throw new Problem(503, "The topic cannot be read yet, because too few witnesses answer.");
        if (named is not null && named.Topic != feed.Topic)
        {
            throw new Problem(409, $"The cursor belongs to the topic '{named.Topic}'. Choose another name.");
        }

        return ((string?)request.Headers["Last-Event-ID"] ?? request.Text("lastEventId")) is { Length: > 0 } id
            ? _ids.Resolve(id, now) ?? named ?? throw new Problem(410, "The event id is unknown. Start again without it, or use a cursor.")
            : named ?? (isLatest ? now : new Cursor(feed.Topic));
    }

    private async Task StreamAsync(PipeWriter output, TopicFeed feed, Cursor start, SubjectFilter? filter, CancellationToken cancellationToken)
    {
        Signal signal = new();
        EventIds.Source ids = new(_ids, start);
        await using Timer heartbeat = new(_ => signal.Set(), null, HeartbeatInterval, HeartbeatInterval);
        using FeedReader reader = new(feed, start, signal.Set, gap =>
        {
            ids.OnMoved(gap.Stream);
            WriteGap(output, gap);
            signal.Set(); // The loop must flush the event, even if no message follows.
        });
        reader.Start();
        Encoding.UTF8.GetBytes($"retry: 1000\nid: {ids.Current()}\n\n", output);
        for (long beatAt = 0; !(await output.FlushAsync(cancellationToken)).IsCompleted;)
        {
            int bytes = 0;
            while (bytes < BytesPerFlush && reader.TryRead() is { } entry)
            {
                reader.Pass(entry);
                ids.OnMoved(entry.Position.Stream);
                if (!entry.IsHidden && filter?.Matches(entry.Message.Subject) != false)
                {
                    Write(output, entry, ids.Current());
                    bytes += entry.Bytes;
                }
            }

            if (bytes == 0)
            {
                await signal.WaitAsync(cancellationToken);
            }

            if (Environment.TickCount64 >= beatAt)
            {
                beatAt = Environment.TickCount64 + ((long)HeartbeatInterval.TotalMilliseconds / 2);
                output.Write(":\n\n"u8);
            }
        }
    }

    private void Write(PipeWriter output, Entry entry, string? id)
    {
        hub.Monitoring.OnDelivered();
        WriteEvent(output, id is null ? "" : $"id: {id}\n", fields =>
        {
            fields.WriteString("event", "message");
            MessageJson.WritePublisher(fields, entry.Publisher, hub.Client.Cluster.ClientOf(entry.Publisher)?.Name);
            MessageJson.WritePosition(fields, entry.Position);
            fields.WriteBoolean("redelivery", false);
            fields.WriteBoolean("possibleRepeat", entry.IsPossibleRepeat);
            if (entry.Error is null)
            {
                MessageJson.Write(fields, entry.Message);
            }
            else
            {
                fields.WriteString("error", entry.Error);
            }
        });
    }
}
