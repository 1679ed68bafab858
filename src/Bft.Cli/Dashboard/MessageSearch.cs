using Bft.Cli.Dashboard.Answers;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Microsoft.AspNetCore.Http;

namespace Bft.Cli.Dashboard;

/// <summary>Searches a topic's messages backwards, with one bounded step for each request.</summary>
/// <remarks>
/// A stream can only be read forwards, so a step that reaches a limit leaves a hole behind what it has read. A search
/// therefore keeps the ranges that it has not read, and takes from them only the batches that were delivered. A topic
/// can have too many streams for an address, so those ranges stay here, and the page gets a token for them.
/// </remarks>
internal sealed class MessageSearch(BftClient client, TimeProvider time)
{
    public const int TextLengthMax = 255;

    private const int PausedMax = 16;

    private static readonly TimeSpan ReadingTimeMax = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly Queue<Paused> _paused = new(); // bound: PausedMax

    /// <param name="topic">The topic.</param>
    /// <param name="text">What to find. Case is ignored.</param>
    /// <param name="token">The <c>next</c> of the step before, or nothing to begin at the topic's end.</param>
    /// <param name="cancellationToken">Ends the work.</param>
    public async Task<SearchAnswer> StepAsync(Topic topic, string text, string token, CancellationToken cancellationToken)
    {
        if (text.Length is 0 or > TextLengthMax)
        {
            throw new BadHttpRequestException($"The text to find must have 1 to {TextLengthMax} characters.");
        }

        Paused? before = token.Length == 0 ? null : Resume(topic, text, token);
        Cursor head = await client.GetHeadAsync(topic, cancellationToken);
        UnreadRange[] unread = await KeptAsync(head, before?.Unread, cancellationToken);
        TopicInfo? figures = await TopicListing.FindAsync(client, topic, cancellationToken);
        double fitting = figures is { Bytes: > 0, Messages: > 0 }
            ? (double)SearchStep.BytesMax * figures.Messages / figures.Bytes
            : SearchStep.MessagesMax;
        List<UnreadRange> parts = UnreadRange.NewestOf(unread, Math.Min(SearchStep.MessagesMax, fitting));

        SearchStep step = new(text, client.Cluster);
        Dictionary<StreamId, (ulong From, ulong To)> read = await ReadAsync(head, parts, step, cancellationToken);
        unread = [.. unread.SelectMany(range => read.TryGetValue(range.Stream, out (ulong From, ulong To) done)
            ? range.Without(done.From, done.To)
            : [range])];

        MessagesAnswer found = await MessageView.ListAsync(client, topic, [.. step.Shown], cancellationToken);

        // Batches differ too much in size for an estimate from the ranges, but each of them has a message.
        long messagesLeft = Math.Max(unread.Length, (before?.Messages ?? figures?.Messages ?? 0) - step.Messages);
        return new SearchAnswer(
            Messages: found.Messages,
            Stored: found.Stored,
            IsOrdered: found.IsOrdered,
            Searched: step.Messages,
            Matches: step.Matches,
            Opaque: step.Opaque,
            Unread: unread.Length == 0 ? 0 : messagesLeft,
            Next: unread.Length == 0 ? null : Pause(topic, text, unread, messagesLeft));
    }

    /// <summary>Returns the unread ranges without what retention or a purge has deleted, which would never be delivered.</summary>
    private async Task<UnreadRange[]> KeptAsync(Cursor head, UnreadRange[]? left, CancellationToken cancellationToken)
    {
        Dictionary<StreamId, StreamInfo> listed = (await client.GetStreamsAsync(head.Topic, null, cancellationToken))
            .DistinctBy(stream => stream.Stream).ToDictionary(stream => stream.Stream);
        IEnumerable<UnreadRange> ranges = left?.Where(range => head.Positions.ContainsKey(range.Stream))
            ?? head.Positions.Select(stream => new UnreadRange(stream.Key, 0, stream.Value.Next.Value, MessagesPerBatch: 1));
        return [.. ranges.Select(Kept).Where(range => !range.IsEmpty)];

        UnreadRange Kept(UnreadRange range) => !listed.TryGetValue(range.Stream, out StreamInfo? stream) ? range : range with
        {
            From = Math.Max(range.From, stream.Start.Value),
            MessagesPerBatch = Math.Max(1, stream.Messages / Math.Max(1, (double)stream.End.Value - stream.Start.Value)),
        };
    }

    /// <summary>Reads the parts until a limit is reached, and returns the batches of each stream that it has read.</summary>
    private async Task<Dictionary<StreamId, (ulong From, ulong To)>> ReadAsync(
        Cursor head, List<UnreadRange> parts, SearchStep step, CancellationToken cancellationToken)
    {
        Dictionary<StreamId, (ulong From, ulong To)> read = []; // bound: the parts
        if (parts.Count == 0)
        {
            return read;
        }

        Cursor start = head.Copy();
        Cursor end = new(head.Topic);
        foreach (UnreadRange part in parts)
        {
            start.Set(part.Stream, new CursorPosition(new Sequence(part.From)));
            end.Set(part.Stream, new CursorPosition(new Sequence(part.To)));
        }

        using CancellationTokenSource limit = time.StartTimeout(Timeout.InfiniteTimeSpan, cancellationToken);
        await using Subscription subscription = await client.SubscribeAsync(
            head.Topic, new() { StartAt = start, Until = end, KnownEnd = head, AllowGaps = true, IgnoreOrder = true }, cancellationToken);
        try
        {
            await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(limit.Token))
            {
                // The time counts from the first batch, so that every step advances on a slow line too. Until then, the
                // timeout of the request applies.
                if (read.Count == 0)
                {
                    limit.CancelAfter(ReadingTimeMax);
                }

                StreamId stream = batch.Header.Id;
                step.Read(batch, end.PositionOf(stream).Next);
                ulong from = read.TryGetValue(stream, out (ulong From, ulong To) before) ? before.From : batch.Sequence.Value;
                read[stream] = (from, batch.Sequence.Following.Value);
                if (step.IsFull)
                {
                    break;
                }
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The time is over, and the rest stays unread.
        }

        return read;
    }

    private string Pause(Topic topic, string text, UnreadRange[] unread, long messages)
    {
        Paused paused = new(Guid.NewGuid().ToString("N"), topic, text, unread, messages);
        lock (_lock)
        {
            _paused.Enqueue(paused);
            if (_paused.Count > PausedMax)
            {
                _paused.Dequeue();
            }
        }

        return paused.Token;
    }

    private Paused Resume(Topic topic, string text, string token)
    {
        lock (_lock)
        {
            return _paused.FirstOrDefault(one => one.Token == token && one.Topic == topic && one.Text == text)
                ?? throw new BadHttpRequestException("The dashboard has forgotten this search. Start it again.", StatusCodes.Status410Gone);
        }
    }

    private sealed record Paused(string Token, Topic Topic, string Text, UnreadRange[] Unread, long Messages);
}
