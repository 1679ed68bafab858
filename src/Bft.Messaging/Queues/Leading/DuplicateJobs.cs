using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Finds the earlier copy that a job repeats. <see cref="JobCopies"/> decides whether that makes it a duplicate.</summary>
/// <remarks>
/// The topic is the only memory, so all members of a group know the same ids and save none. "Earlier" is one fixed order
/// of a publisher's messages, and not the order of reading. The first copy is therefore never a duplicate, whatever each
/// member has read. A reading that begins behind finished jobs first reads the last of those again.
/// </remarks>
internal sealed class DuplicateJobs(MessageBus bus, TopicStreams streams, int window, SubjectFilter? subjects)
{
    /// <summary>The size of a batch is not known before it is read, so each further round reads twice as many.</summary>
    private const ulong FirstBatches = 4;

    private readonly Dictionary<UInt128, Place> _last = []; // bound: the window, for each sender
    private readonly Dictionary<UInt128, Place> _beforeLast = []; // bound: the same
    private readonly Dictionary<string, Queue<UInt128>> _windows = new(StringComparer.Ordinal); // bound: the same
    private readonly Dictionary<StreamId, Offset> _seen = []; // where the reading of each stream goes on; bound: the topic's streams

    /// <summary>Remembers a message, and returns the last copy before it. The same message may come again.</summary>
    public EarlierCopy? Add(in Delivery delivery)
    {
        _seen[delivery.Batch.Header.Id] = JobDecoder.RangeOf(delivery).To;
        return CopyOf(delivery) is { } copy ? Add(copy) : null;
    }

    public void OnPurged(TopicPurged purge)
    {
        foreach (StreamId stream in purge.Streams)
        {
            _seen.Remove(stream);
        }
    }

    /// <summary>Remembers each sender's last messages before these positions, as far as the reading has not passed them.</summary>
    public async Task ReadBackAsync(IReadOnlyDictionary<StreamId, Offset> starts, CancellationToken cancellationToken)
    {
        if (!starts.Any(start => _seen.GetValueOrDefault(start.Key) < start.Value))
        {
            return;
        }

        Search[] searches = [.. (await ListStreamsAsync(cancellationToken).ConfigureAwait(false))
            .Where(stream => _seen.GetValueOrDefault(stream.Stream) < starts.GetValueOrDefault(stream.Stream))
            .OrderBy(stream => stream.Oldest)
            .GroupBy(stream => bus.Client.SenderOf(stream.Publisher), StringComparer.Ordinal)
            .Select(sender => new Search(new Stack<BatchRange>(sender.Select(stream => UnseenIn(stream, starts[stream.Stream])))))];
        for (ulong batches = FirstBatches; searches.Any(NeedsMore); batches *= 2)
        {
            await ReadRoundAsync(searches.Where(NeedsMore), batches, starts, cancellationToken).ConfigureAwait(false);
        }

        foreach (Copy copy in searches.SelectMany(search => search.Found.OrderBy(copy => copy.Place, Place.Order)))
        {
            Add(copy);
        }

        foreach ((StreamId stream, Offset start) in starts)
        {
            _seen[stream] = start;
        }

        bool NeedsMore(Search search) => search.Messages < window && search.Unread.Count > 0;
    }

    private BatchRange UnseenIn(StreamInfo stream, Offset start) => new(
        stream.Stream,
        Math.Max(stream.Start.Value, _seen.GetValueOrDefault(stream.Stream).Sequence),
        Math.Min(stream.End.Value, start.Sequence + (start.Index > 0 ? 1UL : 0)));

    private async Task ReadRoundAsync(
        IEnumerable<Search> searches, ulong batches, IReadOnlyDictionary<StreamId, Offset> starts, CancellationToken cancellationToken)
    {
        Dictionary<StreamId, (BatchRange Range, Search Search)> taken = searches
            .SelectMany(search => search.TakeLast(batches), (search, range) => (range, search)).ToDictionary(one => one.range.Stream);
        if (taken.Count > 0)
        {
            await new MessageFetcher(streams).ReadAsync(
                taken.Values.Select(one => (one.Range.Stream, new Sequence(one.Range.First), new Sequence(one.Range.End - 1))),
                OnBatch,
                cancellationToken).ConfigureAwait(false);
        }

        bool OnBatch(DeliveredBatch batch)
        {
            if (taken.TryGetValue(batch.Header.Id, out (BatchRange, Search Search) one))
            {
                for (int index = 0; index < batch.Count && new Offset(batch.Sequence.Value, index) < starts[batch.Header.Id]; index++)
                {
                    one.Search.Messages++;
                    if (CopyOf(batch[index]) is { } copy)
                    {
                        one.Search.Found.Add(copy);
                    }
                }
            }

            return true;
        }
    }

    /// <summary>A worker outlasts the time in which too few witnesses answer.</summary>
    private Task<IReadOnlyList<StreamInfo>> ListStreamsAsync(CancellationToken cancellationToken) =>
        bus.Client.UntilAnsweredAsync(token => bus.Client.GetStreamsAsync(streams.Topic, null, token), cancellationToken);

    private EarlierCopy? Add(Copy copy)
    {
        if (_last.TryGetValue(copy.Digest, out Place last))
        {
            int order = Place.Order.Compare(last, copy.Place);
            if (order < 0)
            {
                _beforeLast[copy.Digest] = last;
                _last[copy.Digest] = copy.Place with { DueMs = Math.Max(copy.Place.DueMs, last.DueMs) };
            }

            return order <= 0 && _beforeLast.TryGetValue(copy.Digest, out Place earlier) && !IsPurged(earlier)
                ? new EarlierCopy(earlier.Job, earlier.DueMs)
                : null;
        }

        if (!_windows.TryGetValue(copy.Sender, out Queue<UInt128>? ids))
        {
            ids = _windows[copy.Sender] = [];
        }

        _last[copy.Digest] = copy.Place;
        ids.Enqueue(copy.Digest);
        if (ids.Count > window)
        {
            UInt128 oldest = ids.Dequeue();
            _last.Remove(oldest);
            _beforeLast.Remove(oldest);
        }

        return null;
    }

    /// <summary>The directory may know of a purge before the reading does.</summary>
    private bool IsPurged(Place place) => !streams.IsAlive(place.Job.Stream) || place.Counter <= bus.Client.LastPurgeOf(streams.Topic)?.Counter;

    /// <summary>Returns null for a message without an id, and for one that never runs as a job.</summary>
    private Copy? CopyOf(in Delivery delivery)
    {
        if (subjects?.Matches(delivery.Message.Subject ?? "") == false)
        {
            return null;
        }

        if (Envelope.Read(delivery.Message, out Envelope envelope) is not null || envelope is not { Id: { } id, Part: null })
        {
            return null;
        }

        // The payload of a large message is the list of its parts' hashes.
        ReceivedMessage message = MessageDecoder.DecodeWhole(bus, delivery);
        if (message.Error is { Kind: not MessageErrorKind.IncompleteParts })
        {
            return null;
        }

        // A gateway's users share one sender, and may choose one id for different jobs.
        byte[] digest = SHA256.HashData(
        [
            .. SHA256.HashData(message.Payload.Span), .. SHA256.HashData(message.Key.Span),
            .. SHA256.HashData(Encoding.UTF8.GetBytes(message.Subject)), .. Encoding.UTF8.GetBytes($"{message.Sender}{id}"),
        ]);
        JobId job = JobId.Of(delivery.MessagePosition);
        Place place = new(message.Counter, job, message.Envelope.Due?.ToUnixTimeMilliseconds() ?? 0);
        return new Copy(BinaryPrimitives.ReadUInt128LittleEndian(digest), place, streams.SenderOf(job.Stream));
    }

    /// <summary>A publisher's messages are ordered by their streams' incarnations, and then by their places there.</summary>
    private readonly record struct Place(ulong Counter, JobId Job, long DueMs)
    {
        public static Comparer<Place> Order { get; } = Comparer<Place>.Create((left, right) =>
            left.Counter != right.Counter ? left.Counter.CompareTo(right.Counter) : JobId.Compare(left.Job, right.Job));
    }

    private readonly record struct Copy(UInt128 Digest, Place Place, string Sender);

    private readonly record struct BatchRange(StreamId Stream, ulong First, ulong End);

    /// <summary>The reading back of one sender's streams, of which the newest is on top.</summary>
    private sealed record Search(Stack<BatchRange> Unread)
    {
        public List<Copy> Found { get; } = []; // bound: the batches that hold one window, and as many again

        public long Messages { get; set; }

        public List<BatchRange> TakeLast(ulong batches)
        {
            List<BatchRange> taken = [];
            while (batches > 0 && Unread.TryPop(out BatchRange range))
            {
                ulong count = range.First < range.End ? Math.Min(batches, range.End - range.First) : 0;
                batches -= count;
                if (count > 0)
                {
                    taken.Add(range with { First = range.End - count });
                }

                if (range.First + count < range.End)
                {
                    Unread.Push(range with { End = range.End - count });
                }
            }

            return taken;
        }
    }
}
