using System.Runtime.CompilerServices;
using System.Text;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>U4: writes and reads the topic to which a consumer copies messages with their proofs. Thread-safe.</summary>
/// <remarks>A copy counts only once it has been read back and verified, so every later run of the consumer finds it too.</remarks>
internal sealed class ParkedMessages(BftClient client, Topic source, Topic topic) : IAsyncDisposable
{
    /// <summary>About so many bytes of copies are in memory at once.</summary>
    public const int PortionBytes = 8 << 20;

    private const int PartBytesMax = 512 << 10;

    private readonly Lock _lock = new();
#pragma warning disable CA2213 // A semaphore holds nothing unless its wait handle is used.
    private readonly SemaphoreSlim _reading = new(1);
    private readonly SemaphoreSlim _writing = new(1);
#pragma warning restore CA2213
    private readonly CopyIndex _index = new();
    private CopyAssembler _assembler = new();
    private Cursor _read = new(topic);
    private Publisher? _publisher;

    public Topic Topic => topic;

    /// <summary>Returns null if the consumer can have no copies that this client may read.</summary>
    public static ParkedMessages? Of(BftClient client, Topic source, string consumer) =>
        client.ParkedTopicOf(source, consumer) is { } topic ? new ParkedMessages(client, source, topic) : null;

    public T Use<T>(Func<CopyIndex, T> use)
    {
        lock (_lock)
        {
            return use(_index);
        }
    }

    /// <summary>Forgets the copies that are not needed, and returns the first batch that is in each stream of copies.</summary>
    public Slot[] Release(TopicProgress done, long nowMs)
    {
        ulong? purged = client.LastPurgeOf(source)?.Counter;
        lock (_lock)
        {
            _index.RemoveFinished(done, nowMs);
            _index.Remove((_, copy) => copy.Counter <= purged);
            ILookup<StreamId, Sequence> needed = _index.Copies.Select(copy => copy.Parts[0]).Concat(_assembler.Beginnings)
                .ToLookup(part => part.Stream, part => part.Sequence);
            return [.. _read.Positions.Select(stream => new Slot(stream.Key, needed[stream.Key].Append(stream.Value.Next).Min()))];
        }
    }

    /// <summary>Reads the copies that are new, or with <paramref name="fromStart"/> all that the witnesses keep.</summary>
    public async Task RefreshAsync(CancellationToken cancellationToken, bool fromStart = false)
    {
        await _reading.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (fromStart)
            {
                // The index stays, because a reader may be using it.
                lock (_lock)
                {
                    _assembler = new CopyAssembler();
                    _read = new Cursor(topic);
                }
            }

            // A copy that was deleted during the reading may have been moved beyond its end.
            while (await ReadNewAsync(cancellationToken).ConfigureAwait(false) > 0)
            {
                cancellationToken.ThrowIfCancellationRequested();
            }
        }
        finally
        {
            _reading.Release();
        }
    }

    /// <summary>Returns once the receipts are certified and count as copies.</summary>
    public async Task WriteAsync(IEnumerable<(CopyRank Rank, byte[] Receipt)> copies, CancellationToken cancellationToken)
    {
        await _writing.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (_publisher is not { Completion.IsCompleted: false })
            {
                // The originals stay until the copies are certified, so a journal would add nothing.
                await DisposeAsync().ConfigureAwait(false);
                PublisherOptions options = new() { KeepJournal = false, DisposeTimeout = TimeSpan.FromSeconds(1), AllowLossOnDispose = true };
                _publisher = await client.OpenPublisherAsync(topic, options, cancellationToken).ConfigureAwait(false);
            }

            int bytesMax = Math.Min(PartBytesMax, client.Cluster.Limits.MessageBytesMax / 2);

            // M3: witnesses withhold whole batches, so one must not mix a purged message with a later one.
            foreach (IEnumerable<(CopyRank Rank, byte[] Receipt)> ofStream in copies.GroupBy(copy => StreamOf(copy.Receipt)))
            {
                foreach (byte[] part in ofStream.SelectMany(
                    copy => CopyPart.Split(copy.Rank with { Id = Random.Shared.NextInt64() }, copy.Receipt, bytesMax)))
                {
                    await _publisher.SendAsync(new Message(part), cancellationToken).ConfigureAwait(false);
                }

                await _publisher.FlushAsync(cancellationToken).ConfigureAwait(false);
            }
        }
        finally
        {
            _writing.Release();
        }

        await RefreshAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Yields the messages that have a copy in the index, in the given order.</summary>
    public async IAsyncEnumerable<Delivery> ReadAsync(IEnumerable<JobId> messages, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Queue<JobId> left = new(messages);
        Dictionary<CopyRank, DeliveredBatch?> loaded = [];
        while (left.TryPeek(out JobId next))
        {
            if (Use(index => index.Find(next)) is not { } copy)
            {
                left.Dequeue();
            }
            else if (loaded.TryGetValue(copy.Rank, out DeliveredBatch? batch))
            {
                yield return batch![left.Dequeue().At.Index];
            }
            else
            {
                List<JoinedCopy> found = await LoadAsync(index => left.Select(index.Find).OfType<ParkedCopy>(), cancellationToken)
                    .ConfigureAwait(false);
                ReceiptVerifier verifier = new(client.Cluster.Committee, Ed25519.Instance);
                loaded = found.ToDictionary(one => one.Rank, one => Verify(one, verifier));
            }
        }
    }

    /// <summary>Fetches a portion from the start of some copies. Those that are gone leave the index, which is then refreshed.</summary>
    public async Task<List<JoinedCopy>> LoadAsync(Func<CopyIndex, IEnumerable<ParkedCopy>> choose, CancellationToken cancellationToken)
    {
        long bytes = 0;
        ParkedCopy[] wanted = Use(index =>
            choose(index).DistinctBy(copy => copy.Rank).TakeWhile(copy => (bytes += copy.Bytes) - copy.Bytes < PortionBytes).ToArray());
        CopyAssembler assembler = new();
        List<JoinedCopy?> joined = [];
        await client.FetchAsync(
            Use(_ => _read.Copy()), wanted.SelectMany(copy => copy.Parts),
            part => joined.Add(assembler.Add(part.MessagePosition, part.Message.Payload)), cancellationToken).ConfigureAwait(false);
        List<JoinedCopy> found = [.. joined.OfType<JoinedCopy>()];
        if (found.Count < wanted.Length)
        {
            // The moved copies come in first, so that no other reader finds a message without any.
            HashSet<CopyRank> gone = [.. wanted.Select(copy => copy.Rank).Except(found.Select(copy => copy.Rank))];
            await RefreshAsync(cancellationToken).ConfigureAwait(false);
            Forget(copy => gone.Contains(copy.Rank));
        }

        return found;
    }

    public ValueTask DisposeAsync() => _publisher?.DisposeAsync() ?? ValueTask.CompletedTask;

    public void Forget(Predicate<ParkedCopy> isGone)
    {
        lock (_lock)
        {
            _index.Remove((_, copy) => isGone(copy));
        }
    }

    /// <summary>Returns the number of gaps that it has met.</summary>
    private async Task<int> ReadNewAsync(CancellationToken cancellationToken)
    {
        TopicStreams streams = new(client, topic);
        await streams.RefreshAsync(cancellationToken).ConfigureAwait(false);
        Cursor end = streams.Ends();
        (StreamId, Sequence, Sequence)[] unread = [.. end.Positions.Where(one => one.Value.Next > _read.PositionOf(one.Key).Next)
            .Select(one => (one.Key, _read.PositionOf(one.Key).Next, one.Value.Next.Preceding))];
        if (unread is [])
        {
            return 0;
        }

        ReceiptVerifier verifier = new(client.Cluster.Committee, Ed25519.Instance);
        IReadOnlyDictionary<StreamId, Sequence> floors =
            await new MessageFetcher(streams).ReadAsync(unread, batch => Take(batch, verifier), cancellationToken).ConfigureAwait(false);
        lock (_lock)
        {
            foreach ((StreamId stream, Sequence floor) in floors.Where(one => one.Value > _read.PositionOf(one.Key).Next))
            {
                _read.Set(stream, new CursorPosition(floor));
            }
        }

        return floors.Count;
    }

    private bool Take(DeliveredBatch batch, ReceiptVerifier verifier)
    {
        lock (_lock)
        {
            for (int index = 0; index < batch.Count; index++)
            {
                if (_assembler.Add(batch[index].MessagePosition, batch[index].Message.Payload) is { } joined
                    && Verify(joined, verifier) is { } original)
                {
                    _index.Add(Describe(joined, original));
                }
            }

            _read.Set(batch.Header.Id, new CursorPosition(batch.Sequence.Following));
            return true;
        }
    }

    private static StreamId? StreamOf(byte[] receipt) =>
        Receipt.TryParse(receipt, out Receipt? parsed, out _) ? parsed.Certificate.Batch.Stream : null;

    private DeliveredBatch? Verify(JoinedCopy copy, ReceiptVerifier verifier) =>
        verifier.TryVerify(copy.Receipt, out VerifiedReceipt? receipt, out _) && receipt.Header.Topic == source
            ? new DeliveredBatch(receipt, client.Cluster.Limits)
            : null;

    private static ParkedCopy Describe(JoinedCopy copy, DeliveredBatch original)
    {
        Delivery[] messages =
            [.. Enumerable.Range(0, original.Count).Select(index => original[index]).Where(one => one.Error != DecodeError.NotSelected)];
        return new ParkedCopy(copy.Rank, [.. messages.Select(one => JobDecoder.RangeOf(one))])
        {
            Parts = copy.Parts,
            Bytes = copy.Receipt.Length,
            Counter = original.Header.Incarnation.Counter,
            Transfers = [.. messages.Select(one => Encoding.UTF8.GetString(Envelope.TransferIn(one.Message))).Except([""], StringComparer.Ordinal)],
        };
    }
}
