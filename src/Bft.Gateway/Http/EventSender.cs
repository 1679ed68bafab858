using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>Writes one stream of Server-Sent Events. It takes messages only as fast as the client reads them.</summary>
internal sealed class EventSender(
    EventIds ids, Access access, BftClient client, StateLock stateLock, RunLifetime lifetime, Monitoring monitoring, TimeProvider time,
    PipeWriter output, User user, SubjectFilter? filter)
{
    private const int BytesPerFlush = 64 * 1024;

    /// <summary>One pass looks at this many messages at most, because it holds the lock.</summary>
    private const int StepsPerPass = 1000;
    private const int HeartbeatMs = 15_000;
    private static readonly TimeSpan Tick = TimeSpan.FromSeconds(1);

    private readonly Signal _signal = new();
    private readonly List<(Entry? Entry, string? Id, SlotsSkipped? Gap)> _events = []; // bound: StepsPerPass, and the topic's streams
    private bool _hasMovedSinceId;
    private bool _isAtGap; // The reader has passed the gap, so the client must get no further id.
    private Entry? _large; // The reader has passed this too.
    private ulong _purgedUpTo;
    private bool _hasReportedStall;

    /// <summary>Runs until the client leaves or loses its right, the gateway stops, or a gap ends the stream.</summary>
    public async Task RunAsync(Start start, CancellationToken cancellationToken)
    {
        EventIds.Source source = new(ids, start.Position);
        _purgedUpTo = start.PurgedUpTo;
        FeedReader reader = new(start.Feed, start.Position, _signal.Set, gap =>
        {
            source.OnMoved(gap.Stream);
            _events.Add((null, null, gap));
            _isAtGap = start.StopsAtGap;
        });
        using EventWriter events = new(output);
        await using ITimer timer = time.SetEvery(Tick, _signal);
        monitoring.CountConnection(1);
        try
        {
            output.Write("retry: 1000\n"u8);
            WriteId(source, isLast: true);
            if (start.IsReset)
            {
                events.WritePlain("reset");
            }

            long flushedAt = 0, idAt = 0;
            while (!start.Feed.IsBarred && access.Renew(user) is { } present && present.MayRead(start.Feed.Topic))
            {
                Take(start, reader, source, events, present);
                WriteEvents(events);
                if (_large is not null)
                {
                    events.WriteLarge(_large, client.Cluster.NameOf(_large.Publisher));
                }

                if (_isAtGap || _large is not null)
                {
                    await source.FirstSaved.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                    return;
                }

                // A reader whose filter hides all messages must move on too, or it would miss a deleted part of them.
                long now = time.MonotonicMs;
                if (_hasMovedSinceId && now - idAt >= Tick.TotalMilliseconds / 2)
                {
                    WriteId(source, isLast: false);
                    idAt = now;
                }

                if (output.UnflushedBytes > 0 || now - flushedAt >= HeartbeatMs)
                {
                    await source.FirstSaved.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                    output.Write(output.UnflushedBytes > 0 ? [] : ":\n\n"u8);
                    flushedAt = (await output.FlushAsync(cancellationToken)).IsCompleted ? throw new OperationCanceledException() : now;
                }

                await _signal.WaitAsync(cancellationToken);
            }
        }
        catch (OperationCanceledException)
        {
            // After the gateway's restart, the client goes on exactly here.
            if (_hasMovedSinceId && lifetime.Stopping.IsCancellationRequested)
            {
                WriteId(source, isLast: true);
            }
        }
        finally
        {
            monitoring.CountConnection(-1);
            using (stateLock.Enter())
            {
                reader.Stop();
            }
        }
    }

    private void Take(Start start, FeedReader reader, EventIds.Source source, EventWriter events, User present)
    {
        TopicFeed feed = start.Feed;
        using (stateLock.Enter())
        {
            if (_purgedUpTo != feed.PurgedUpTo)
            {
                (_purgedUpTo, _hasMovedSinceId) = (feed.PurgedUpTo, true);
                reader.OnPurged(feed.Now());
                source.OnPurged();
                events.WritePlain("purged");
            }

            for (int steps = 0, bytes = 0; steps < StepsPerPass && bytes < BytesPerFlush; steps++)
            {
                if (reader.TryRead() is not { } entry || _isAtGap)
                {
                    ReportStall(feed, reader, events);
                    return;
                }

                // An id beyond the first part would let the witnesses delete that part.
                bool isWanted = filter?.Matches(entry.Message.Subject) != false && !entry.IsWithheldFrom(present.Read);
                if (isWanted && start.StopsAtLarge && (entry.IsPart || (entry.Error == Entry.TooLarge && !entry.IsHidden(time))))
                {
                    _large = entry;
                    return;
                }

                source.OnMoved(entry.Position.Stream);
                _hasMovedSinceId = true;

                // All readers of an order get the same list, whatever the clocks of their gateways say.
                if (isWanted && (entry.Place is null ? !entry.IsHidden(time) : !entry.IsInternal))
                {
                    _events.Add((entry, source.Current(), null));
                    (bytes, _hasMovedSinceId) = (bytes + entry.Bytes, _events[^1].Id is null);
                }
            }

            _signal.Set();
        }
    }

    /// <summary>Says once why nothing comes, after the client has got all that is ordered.</summary>
    private void ReportStall(TopicFeed feed, FeedReader reader, EventWriter events)
    {
        bool isWaiting = feed.IsStalled && _events.Count == 0 && reader.Position.Covers(feed.Head);
        if (isWaiting && !_hasReportedStall)
        {
            events.WritePlain("stalled");
        }

        _hasReportedStall = isWaiting;
    }

    private void WriteId(EventIds.Source source, bool isLast)
    {
        using (stateLock.Enter())
        {
            if (source.Current(isLast) is { } id)
            {
                Encoding.UTF8.GetBytes($"id: {id}\n\n", output);
                _hasMovedSinceId = false;
            }
        }
    }

    private void WriteEvents(EventWriter events)
    {
        foreach ((Entry? entry, string? id, SlotsSkipped? gap) in _events)
        {
            if (gap is not null)
            {
                events.WriteGap(gap, isEnd: _isAtGap);
            }
            else
            {
                monitoring.OnDelivered();
                events.WriteMessage(entry!, client.Cluster.NameOf(entry!.Publisher), id, hasExpired: entry.Place is not null && entry.IsHidden(time));
            }
        }

        _hasMovedSinceId |= _events is [.., { Gap: not null }];
        _events.Clear();
    }

    /// <param name="Feed">The topic.</param>
    /// <param name="Position">Where the stream begins.</param>
    /// <param name="IsReset">Whether the client's last id is unknown, so that messages may be missed or repeated.</param>
    internal sealed record Start(TopicFeed Feed, Cursor Position, bool IsReset)
    {
        /// <summary>Whether the stream ends where unread messages are gone.</summary>
        public bool StopsAtGap { get; init; }

        /// <summary>Whether it ends before a large message, which its cursor would otherwise mark as read.</summary>
        public bool StopsAtLarge { get; init; }

        public ulong PurgedUpTo { get; } = Feed.PurgedUpTo;
    }
}
