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

    public NamedCursors Cursors { get; } = new(hub);

    public async Task ServeAsync(HttpContext http, User user, TopicFeed feed)
    {
        HttpRequest request = http.Request;
        request.Allow("subject", "cursor", "from", "lastEventId");
        string[] subjects = [.. request.Query["subject"].OfType<string>()];
        SubjectFilter? filter = subjects.Length == 0 ? null : SubjectFilter.WhyIllegal(subjects) is { } why ? throw new Problem(400, why) : new SubjectFilter(subjects);
        FeedReader reader;
        Task saved;
        lock (hub.Gate)
        {
            reader = new FeedReader(hub, feed, StartOf(request, user, feed));
            saved = request.Text("cursor") is { } name ? Cursors.CommitAsync(user, name, reader.Done) : Task.CompletedTask;
        }

        await saved;
        http.Response.ContentType = "text/event-stream";
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, hub.Stopping);
        hub.Monitoring.CountConnection(1);
        try
        {
            await StreamAsync(http.Response.BodyWriter, reader, filter, over.Token);
        }
        catch (OperationCanceledException)
        {
            // The client has gone, or the gateway is stopping.
        }
        finally
        {
            hub.Monitoring.CountConnection(-1);
            lock (hub.Gate)
            {
                reader.Stop();
            }
        }
    }

    public async Task CommitAsync(HttpContext http, User user, string name)
    {
        http.Request.Allow("id");
        string id = http.Request.Text("id") ?? (string?)http.Request.Headers["Last-Event-ID"] ?? Encoding.UTF8.GetString(await http.Request.BodyAsync()).Trim();
        Task saved;
        lock (hub.Gate)
        {
            TopicFeed feed = Cursors.Find(user, name) is { } cursor && hub.Feeds.TryGetValue(cursor.Topic, out TopicFeed? found) ? found
                : throw new Problem(404, $"There is no cursor '{name}'. GET /topics/TOPIC?cursor=NAME creates one.");
            saved = Cursors.CommitAsync(user, name, _ids.Resolve(id, feed.Now()) ?? throw new Problem(400, "The event id is unknown, so the cursor has not moved."));
        }

        await saved;
        http.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    public async Task DeleteAsync(HttpContext http, User user, string name)
    {
        Task saved;
        lock (hub.Gate)
        {
            saved = Cursors.DeleteAsync(user, name);
        }

        await saved;
        http.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    private static void WriteEvent(PipeWriter output, string head, Action<Utf8JsonWriter> fields)
    {
        // JSON has no raw line ends, so a payload cannot end its event or begin another.
        Encoding.UTF8.GetBytes($"{head}data: ", output);
        output.WriteObject(fields);
        output.Write("\n\n"u8);
    }

    private Cursor StartOf(HttpRequest request, User user, TopicFeed feed)
    {
        bool isLatest = request.Text("from") switch
        {
            null or "earliest" => false,
            "latest" => true,
            _ => throw new Problem(400, "The parameter 'from' must be earliest or latest."),
        };
        Cursor now = feed.Ready.IsCompleted ? feed.Now() : throw new Problem(503, "The topic cannot be read yet, because too few witnesses answer.");
        Cursor? named = request.Text("cursor") is { } name ? Cursors.Find(user, name) : null;
        if (named is not null && named.Topic != feed.Topic)
        {
            throw new Problem(409, $"The cursor belongs to the topic '{named.Topic}'. Choose another name.");
        }

        return ((string?)request.Headers["Last-Event-ID"] ?? request.Text("lastEventId")) is { Length: > 0 } id
            ? _ids.Resolve(id, now) ?? named ?? throw new Problem(410, "The event id is unknown. Start again without it, or use a cursor.")
            : named ?? (isLatest ? now : new Cursor(feed.Topic));
    }

    private async Task StreamAsync(PipeWriter output, FeedReader reader, SubjectFilter? filter, CancellationToken cancellationToken)
    {
        Signal signal = new();
        List<(Entry? Entry, SlotsSkipped? Gap, string? Id)> events = []; // bound: BytesPerFlush, and a gap for each stream
        EventIds.Source ids = new(_ids, reader.Done);
        await using Timer heartbeat = new(_ => signal.Set(), null, HeartbeatInterval, HeartbeatInterval);
        lock (hub.Gate)
        {
            reader.Start(signal.Set, gap =>
            {
                events.Add((null, gap, null));
                ids.OnMoved(gap.Stream);
            });
            Encoding.UTF8.GetBytes($"retry: 1000\nid: {ids.Current()}\n\n", output);
        }

        for (long beatAt = 0; !(await output.FlushAsync(cancellationToken)).IsCompleted; events.Clear())
        {
            int bytes = 0;
            lock (hub.Gate)
            {
                while (bytes < BytesPerFlush && reader.TryRead() is { } entry)
                {
                    reader.Pass(entry);
                    ids.OnMoved(entry.Position.Stream);
                    if (!entry.IsHidden && filter?.Matches(entry.Message.Subject) != false)
                    {
                        events.Add((entry, null, ids.Current()));
                        bytes += entry.Bytes;
                    }
                }
            }

            events.ForEach(one => Write(output, one.Entry, one.Gap, one.Id));
            if (events.Count == 0)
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

    private void Write(PipeWriter output, Entry? entry, SlotsSkipped? gap, string? id)
    {
        if (entry is null)
        {
            WriteEvent(output, "event: skipped\n", fields =>
            {
                fields.WriteString("event", "skipped");
                fields.WriteString("stream", gap!.Stream.ToString());
                fields.WriteNumber("first", gap.First.Value);
                fields.WriteNumber("floor", gap.Floor.Value);
            });
            return;
        }

        hub.Monitoring.OnDelivered();
        WriteEvent(output, id is null ? "" : $"id: {id}\n", fields =>
        {
            fields.WriteString("event", "message");
            fields.WritePublisher(entry.Publisher, hub.Client.Cluster);
            fields.WritePosition(entry.Position);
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
