using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;
using Bft.Wire.Dialing;

namespace Bft.Gateway.Amqp;

/// <summary>Fetches the contents that queues lack from the witnesses, and finds out what retention has deleted.</summary>
/// <remarks>Its methods take the state's lock.</remarks>
internal sealed class ContentFetcher(
    HostFeed feed, MessageMapping mapping, TopicSource source, TopicHold hold, EntryDecoder decoder, BftClient client,
    StateLock stateLock, RunLifetime lifetime, Monitoring monitoring, TimeProvider time)
{
    private const int Workers = 4;

    /// <summary>Queues often need the same batches, so one fetch serves several.</summary>
    private const int QueuesPerFetch = 64;

    /// <summary>A queue with a small part of a busy topic must not keep a worker for long.</summary>
    private const int BatchesPerQueue = 256;

    /// <summary>One fetch begins no further large body after so many bytes. The other queues then ask again.</summary>
    private const int LargeBytesPerFetch = 16 * 1024 * 1024;
    private const int KeyRetryMs = 5000;
    private static readonly TimeSpan RetentionInterval = TimeSpan.FromSeconds(5);

    private readonly HashSet<MessageQueue> _fetching = []; // bound: Workers times QueuesPerFetch

    private VirtualHost Host => feed.Host;

    public Task RunAsync(CancellationToken cancellationToken) => Task.WhenAll(
    [
        .. Enumerable.Range(0, Workers).Select(_ => RepeatAsync(FetchNextAsync, cancellationToken)),
        RepeatAsync(CheckRetentionAsync, cancellationToken),
    ]);

    private static IEnumerable<QueuedMessage> WithinFewBatches(List<QueuedMessage> messages)
    {
        HashSet<(KnownStream, ulong)> batches = [];
        return messages.TakeWhile(
            message => !batches.Add((message.Stream, message.Sequence)) || batches.Count <= BatchesPerQueue);
    }

    private Task RepeatAsync(Func<CancellationToken, Task> work, CancellationToken cancellationToken) => lifetime.Run(
        async token =>
        {
            Retry retry = source.RetryFor(feed.Topic);
            while (!token.IsCancellationRequested)
            {
                await retry.RunAsync(work, token);
            }
        },
        cancellationToken);

    private async Task FetchNextAsync(CancellationToken cancellationToken)
    {
        List<MessageQueue> queues = [];
        await stateLock.WaitUntilAsync(feed.Starving, () => TakeStarving(queues), cancellationToken);
        try
        {
            ILookup<MessagePosition, (MessageQueue Queue, QueuedMessage Message)> wanted = stateLock.Locked(() => queues
                .SelectMany(queue => WithinFewBatches(queue.FindMissing(Host.Budget.ReadAheadBytes / queues.Count))
                    .Select(message => (queue, message)))
                .ToLookup(one => one.message.Position));
            List<Entry> manifests = [];
            List<MessagePosition> deleted =
                [.. await FetchAsync(wanted.Select(same => same.Key), delivery => OnFound(delivery, wanted, manifests), cancellationToken)];
            long bytes = 0;
            foreach (Entry manifest in manifests.TakeWhile(_ => bytes < LargeBytesPerFetch))
            {
                bytes += manifest.Large!.Bytes;
                if (await FetchBodyAsync(manifest, cancellationToken) is not { } body)
                {
                    deleted.Add(manifest.Position);
                    continue;
                }

                using MemoryStream content = new(body);
                bool isIntact = body.Length == manifest.Large.Bytes && LargeMessages.Matches(manifest.Large.Manifest!.Value, content);
                Attach(isIntact ? mapping.ToContent(manifest.WithBody(body)) : null, wanted[manifest.Position]);
            }

            using (stateLock.Enter())
            {
                foreach ((_, QueuedMessage message) in deleted.SelectMany(position => wanted[position]))
                {
                    message.IsDeleted = true;
                }
            }
        }
        finally
        {
            using (stateLock.Enter())
            {
                _fetching.ExceptWith(queues);
                queues.ForEach(Host.Schedule);
                feed.OnWork();
            }
        }
    }

    private bool TakeStarving(List<MessageQueue> queues)
    {
        queues.AddRange(Host.Starving.Keys.Where(queue => !_fetching.Contains(queue)).Take(QueuesPerFetch));
        queues.ForEach(queue => Host.Starving.Remove(queue));
        _fetching.UnionWith(queues);
        return queues.Count > 0;
    }

    private void OnFound(Delivery delivery, ILookup<MessagePosition, (MessageQueue, QueuedMessage Message)> wanted, List<Entry> manifests)
    {
        Entry entry = decoder.Decode(delivery);
        if (wanted[entry.Position].FirstOrDefault().Message is { OrderBatch: >= 0 and var batch })
        {
            entry.Place = new OrderPlace(new OrderPosition(batch, entry.Position.Index));
        }

        if (entry.Large?.Manifest is not null)
        {
            manifests.Add(entry);
        }
        else if (entry.Error is null)
        {
            Attach(mapping.ToContent(entry), wanted[entry.Position]);
        }
        else
        {
            // G11: the message opened when it was routed, so this host lacks a key, and its queues wait for that.
            monitoring.OnUndecryptable(feed.Topic);
            using (stateLock.Enter())
            {
                foreach ((MessageQueue queue, _) in wanted[entry.Position])
                {
                    queue.NextFetchAt = Host.Now + KeyRetryMs;
                }
            }
        }
    }

    /// <summary>Returns the joined parts of a large message, or null if one is deleted.</summary>
    private async Task<byte[]?> FetchBodyAsync(Entry manifest, CancellationToken cancellationToken)
    {
        MessagePosition[] positions = stateLock.Locked(() => Host.LargeBodies.PartsOf(manifest.Position));
        Dictionary<MessagePosition, byte[]> parts = [];
        await FetchAsync(positions, part => parts[part.MessagePosition] = part.Message.Payload.ToArray(), cancellationToken);
        if (parts.Count < positions.Length)
        {
            return null;
        }

        byte[] body = GC.AllocateUninitializedArray<byte>(parts.Values.Sum(part => part.Length));
        int offset = 0;
        foreach (MessagePosition position in positions)
        {
            parts[position].CopyTo(body, offset);
            offset += parts[position].Length;
        }

        return body;
    }

    private void Attach(Content? content, IEnumerable<(MessageQueue Queue, QueuedMessage Message)> wanted)
    {
        using (stateLock.Enter())
        {
            foreach ((MessageQueue queue, QueuedMessage message) in wanted)
            {
                queue.OnFetched(message, content);
            }

            feed.OnWork();
        }
    }

    /// <summary>A listing only says where to look. A message counts as deleted when a fetch has proved that.</summary>
    private async Task CheckRetentionAsync(CancellationToken cancellationToken)
    {
        await Task.Delay(RetentionInterval, time, cancellationToken);
        if (!hold.MayHaveCopies && stateLock.Locked(() => feed.MayRead && Host.Topology.AllQueues.Any(queue => queue.Store.Ready > 0)))
        {
            IReadOnlyList<StreamInfo> listed = await client.GetStreamsAsync(feed.Topic, cancellationToken: cancellationToken);
            List<MessagePosition> doubted = stateLock.Locked(() => listed
                .Select(stream => (stream.Stream,
                    Floor: Math.Min(stream.Start.Value, Host.Streams.Position.PositionOf(stream.Stream).Next.Value)))
                .Where(stream => stream.Floor > Host.Streams.Find(stream.Stream)?.Floor)
                .Select(stream => new MessagePosition(stream.Stream, new Sequence(stream.Floor - 1), 0)).ToList());
            await FetchAsync(doubted, _ => { }, cancellationToken);
        }
    }

    /// <summary>Returns the deleted positions. They say nothing of older messages if those may have copies (U4).</summary>
    private async Task<IReadOnlyList<MessagePosition>> FetchAsync(
        IEnumerable<MessagePosition> positions, Action<Delivery> onFound, CancellationToken cancellationToken)
    {
        IReadOnlyList<MessagePosition> deleted = [];
        if (positions.Any())
        {
            Cursor read = stateLock.Locked(Host.Streams.Position.Copy);
            await source.CatchUpSlots.RunAsync(
                async token => deleted = await hold.FetchAsync(read, positions, onFound, token),
                () => false,
                cancellationToken);
        }

        using (stateLock.Enter())
        {
            foreach (MessagePosition position in hold.MayHaveCopies ? [] : deleted)
            {
                KnownStream? stream = Host.Streams.Find(position.Stream);
                stream?.Floor = Math.Max(stream.Floor, position.Sequence.Value + 1);
            }

            if (deleted.Count > 0)
            {
                Host.DropLost();
            }

            feed.OnWork();
        }

        return deleted;
    }
}
