using System.Collections.Concurrent;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>U4: copies the few messages that keep many finished ones from being deleted.</summary>
/// <remarks>
/// A stream has one floor, so its first needed message holds all that follow. A round looks at the part of each stream that
/// was finished up to its end in the round before. It copies what is needed there if that frees twice as much.
/// </remarks>
internal sealed class Parking(TopicStreams streams, string consumer, ParkedMessages parked)
{
    private const int Gain = 2;
    private const long WasteBytesMax = 8 << 20;
    private const long ScanBytesMax = 256 << 20;
    private const int StreamsPerRound = 64;

    /// <summary>A search in vain pauses its stream, so that such searches read about a megabyte a second.</summary>
    private const int ScannedBytesPerMs = 1000;

    /// <summary>Batches are large where parking matters, so a new subscription is cheaper than passing over more.</summary>
    private const int SeekBatches = 4;

    private readonly ConcurrentDictionary<StreamKey, ulong> _floors = []; // where a reading has met one; bound: the topic's streams
    private readonly Dictionary<StreamId, long> _pausedUntil = []; // the same
    private Dictionary<StreamId, ulong> _ends = []; // of the finished ranges in the last round; the same
    private (int Parts, long Ends, int Copies) _settled; // a summary of what the last round has looked at

    /// <summary>Returns a receipt for some messages, or null for a malformed batch, of which nothing can be proven.</summary>
    public static byte[]? ReceiptOf(DeliveredBatch batch, int[] positions)
    {
        try
        {
            return batch.ToReceiptWithNeighbours(positions).Encode();
        }
        catch (ArgumentException)
        {
            return null;
        }
    }

    /// <summary>Returns the first batch of a stream that the consumer needs in the topic itself. Any thread may call it.</summary>
    public ulong FirstNeeded(TopicProgress done, StreamId stream, ulong from = 0)
    {
        StreamKey key = StreamKey.Of(stream);
        return parked.Use(index => index.FirstNeeded(done, key, Math.Max(from, _floors.GetValueOrDefault(key))));
    }

    public async Task RunRoundAsync(TopicProgress done, CancellationToken cancellationToken)
    {
        ILookup<StreamKey, JobRange> finished = done.Finished.ToLookup(range => range.Stream);
        Part[] parts = [.. _ends.Select(end => new Part(end.Key, FirstNeeded(done, end.Key), end.Value))
            .Where(part => part.From < part.End && _pausedUntil.GetValueOrDefault(part.Stream) <= streams.Client.Time.MonotonicMs)];
        _ends = streams.Ends().Positions.Keys.ToDictionary(id => id, id => finished[StreamKey.Of(id)].LastOrDefault().To.Sequence);

        // An idle consumer asks the witnesses nothing.
        (int, long, int) state = (parts.Length, parts.Sum(part => (long)(part.End + NeededIn(part, finished))), parked.Use(index => index.Count));
        if (state == _settled)
        {
            return;
        }

        Part[] wasteful = Array.FindAll(await MeasureAsync(parts, cancellationToken).ConfigureAwait(false),
            part => part.Messages > (long)NeededIn(part, finished));
        long wasteMax = Math.Min(WasteBytesMax, (streams.Client.Cluster.PolicyFor(streams.Topic)?.RetainBytes ?? long.MaxValue) / 8);
        if (wasteful.Sum(part => part.Bytes) > wasteMax)
        {
            await parked.RefreshAsync(cancellationToken).ConfigureAwait(false);
            foreach (Part part in wasteful.OrderByDescending(part => part.Bytes).Take(StreamsPerRound))
            {
                await ParkAsync(part, done, cancellationToken).ConfigureAwait(false);
            }
        }

        await MoveCopiesAsync(cancellationToken).ConfigureAwait(false);
        _settled = state;
    }

    /// <summary>Returns a number of messages that are at least needed in a part, without reading it.</summary>
    private static ulong NeededIn(Part part, ILookup<StreamKey, JobRange> finished)
    {
        ulong count = 0;
        Offset at = new(part.From, 0);
        foreach (JobRange range in finished[StreamKey.Of(part.Stream)].Where(range => range.From.Sequence < part.End))
        {
            if (at < range.From)
            {
                count += at.Sequence == range.From.Sequence ? (ulong)(range.From.Index - at.Index) : range.From.Sequence - at.Sequence;
            }

            at = Offset.Max(at, range.To);
        }

        return count;
    }

    private async Task<Part[]> MeasureAsync(Part[] parts, CancellationToken cancellationToken)
    {
        if (parts is [])
        {
            return [];
        }

        Dictionary<StreamId, (long Bytes, long Messages)> all = await FromAsync(part => part.From).ConfigureAwait(false);
        Dictionary<StreamId, (long Bytes, long Messages)> later = await FromAsync(part => part.End).ConfigureAwait(false);
        return Array.ConvertAll(parts, part => part with
        {
            Bytes = all.GetValueOrDefault(part.Stream).Bytes - later.GetValueOrDefault(part.Stream).Bytes,
            Messages = all.GetValueOrDefault(part.Stream).Messages - later.GetValueOrDefault(part.Stream).Messages,
        });

        Task<Dictionary<StreamId, (long, long)>> FromAsync(Func<Part, ulong> start) => streams.Client.MeasureFromAsync(
            streams.Topic, consumer, parts.Select(part => new Slot(part.Stream, new Sequence(start(part)))), cancellationToken);
    }

    private async Task ParkAsync(Part part, TopicProgress done, CancellationToken cancellationToken)
    {
        long needed = 0;
        ulong reached = await ScanAsync(part, done, receipt => (needed += receipt.Length) < Math.Min(part.Bytes / Gain, ScanBytesMax),
            cancellationToken).ConfigureAwait(false);
        if (reached < part.End)
        {
            part = (await MeasureAsync([part with { End = reached }], cancellationToken).ConfigureAwait(false))[0];
        }

        while (part.From < part.End && part.Bytes >= Gain * needed && parked.Use(index => index.Count) < CopyIndex.MessagesMax)
        {
            List<(CopyRank, byte[])> portion = [];
            long bytes = 0;
            part = part with { From = await ScanAsync(part, done, Add, cancellationToken).ConfigureAwait(false) };
            if (portion.Count > 0)
            {
                await parked.WriteAsync(portion, cancellationToken).ConfigureAwait(false);
            }

            bool Add(byte[] receipt)
            {
                portion.Add((default, receipt));
                return (bytes += receipt.Length) < ParkedMessages.PortionBytes;
            }
        }

        if (part.From < part.End)
        {
            _pausedUntil[part.Stream] = streams.Client.Time.MonotonicMs + (needed / ScannedBytesPerMs);
        }
    }

    /// <summary>Passes on a receipt for the needed messages of each batch until told to stop, and returns the next such batch.</summary>
    private async Task<ulong> ScanAsync(Part part, TopicProgress done, Predicate<byte[]> goesOn, CancellationToken cancellationToken)
    {
        StreamKey key = StreamKey.Of(part.Stream);
        ulong next = FirstNeeded(done, part.Stream, part.From);
        bool isOver = false;
        while (next < part.End && !isOver)
        {
            ulong first = next;
            IReadOnlyDictionary<StreamId, Sequence> floors = await new MessageFetcher(streams)
                .ReadAsync([(part.Stream, new Sequence(next), new Sequence(part.End - 1))], Take, cancellationToken).ConfigureAwait(false);
            if (floors.TryGetValue(part.Stream, out Sequence floor))
            {
                _floors[key] = Math.Min(floor.Value, part.End);
                next = FirstNeeded(done, part.Stream, next);
            }

            if (next == first)
            {
                // The stream waits for one that it continues, so the end of that one must be known.
                await streams.RefreshAsync(cancellationToken).ConfigureAwait(false);
            }
        }

        return next;

        bool Take(DeliveredBatch batch)
        {
            ulong sequence = batch.Sequence.Value;
            if (sequence > next)
            {
                _floors[key] = sequence;
            }

            int[] positions = parked.Use(index => Enumerable.Range(0, batch.Count).Select(at => new JobId(key, new Offset(sequence, at)))
                .Where(id => !done.IsFinished(id) && index.Find(id) is null).Select(id => id.At.Index).ToArray());
            isOver = positions is [_, ..] && ReceiptOf(batch, positions) is { } receipt && !goesOn(receipt);
            next = FirstNeeded(done, part.Stream, sequence + 1);
            return !isOver && next < part.End && next <= sequence + SeekBatches;
        }
    }

    /// <summary>An old copy holds all later ones in the same way, so the oldest are written again once most are of no use.</summary>
    private async Task MoveCopiesAsync(CancellationToken cancellationToken)
    {
        ILookup<StreamId, ParkedCopy> copies =
            parked.Use(index => index.Copies.OrderBy(copy => copy.Parts[0].Sequence).ToLookup(copy => copy.Parts[0].Stream));
        if (copies.Count == 0)
        {
            return;
        }

        Dictionary<StreamId, (long Bytes, long)> held = await streams.Client.MeasureFromAsync(
            parked.Topic, consumer, copies.Select(one => new Slot(one.Key, one.First().Parts[0].Sequence)), cancellationToken).ConfigureAwait(false);
        foreach (IGrouping<StreamId, ParkedCopy> stream in copies.Where(
            one => held.GetValueOrDefault(one.Key).Bytes > WasteBytesMax + (Gain * one.Sum(copy => (long)copy.Bytes))))
        {
            await parked.RefreshAsync(cancellationToken).ConfigureAwait(false);
            List<JoinedCopy> oldest = await parked.LoadAsync(index => stream.Intersect(index.Copies), cancellationToken).ConfigureAwait(false);
            await parked.WriteAsync(oldest.Select(copy => (copy.Rank with { Round = copy.Rank.Round + 1 }, copy.Receipt)), cancellationToken)
                .ConfigureAwait(false);
        }
    }

    /// <summary>The batches of a stream from one up to, and not including, another.</summary>
    private readonly record struct Part(StreamId Stream, ulong From, ulong End, long Bytes = 0, long Messages = 0);
}
