using System.Collections.Concurrent;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Reads a topic up to its present end and writes it as an export, as `bft export` does.</summary>
/// <remarks>Run it once. Other threads may read its properties meanwhile, to show progress.</remarks>
/// <param name="client">The client that reads.</param>
public sealed class TopicExport(BftClient client)
{
    private readonly BftClient _client = client ?? throw new ArgumentNullException(nameof(client));
    private readonly Dictionary<StreamId, Sequence> _next = []; // bound: the topic's streams
    private readonly ConcurrentQueue<SlotsSkipped> _gaps = new(); // bound: the topic's streams, and retention's passes
    private long _total;
    private long _skipped;
    private volatile bool _isWriting;
    private bool _isUsed;

    /// <summary>The number of messages that are written.</summary>
    public long Messages { get; private set; }

    /// <summary>The number of batches that are written.</summary>
    public long Batches { get; private set; }

    /// <summary>The number of batches that the export will have, or 0 until that is known.</summary>
    public long BatchesExpected => _total - Volatile.Read(ref _skipped);

    /// <summary>The size of the bodies that are written.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether the export is waiting for its output, and not for the witnesses.</summary>
    public bool IsWriting => _isWriting;

    /// <summary>What single witnesses claimed beyond the export's end. If there is any, the export may not be all.</summary>
    public IReadOnlyList<UnconfirmedTip> Unconfirmed { get; private set; } = [];

    /// <summary>Writes the export. If this fails, the output counts as truncated.</summary>
    /// <param name="topic">The topic.</param>
    /// <param name="output">The caller keeps it, and closes it.</param>
    /// <param name="start">Where to start, such as <see cref="SubscriptionOptions.Since"/>. The default is the earliest message.</param>
    /// <param name="cancellationToken">Ends the export.</param>
    /// <exception cref="SubscriptionException">The topic cannot be read to its end, or retention has made a gap meanwhile.</exception>
    public async Task WriteAsync(string topic, Stream output, SubscriptionOptions? start = null, CancellationToken cancellationToken = default)
    {
        start = start?.Subjects is null ? start ?? new() : throw new ArgumentException("An export holds all subjects of its topic.", nameof(start));
        _isUsed = _isUsed ? throw new InvalidOperationException("Each export needs a new TopicExport.") : true;
        Subscription subscription = await _client.SubscribeAsync(
            topic, start with { UntilEnd = start.Until is null, OnSkipped = OnSkipped + start.OnSkipped }, cancellationToken).ConfigureAwait(false);
        await using (((IAsyncDisposable)subscription).ConfigureAwait(false))
        {
            Cursor end = subscription.End!;
            _total = end.Positions.Sum(at => Math.Max(0, (long)at.Value.Next.Value - (long)subscription.Start.PositionOf(at.Key).Next.Value));
            Unconfirmed = subscription.UnconfirmedTips;
            ExportWriter writer = new(output, _client.Cluster.Committee.Cluster, subscription.Topic);
            await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(cancellationToken).ConfigureAwait(false))
            {
                _isWriting = true;
                Write(writer, batch);
                if (!subscription.HasBatchWaiting)
                {
                    // The next batch may take long, and the reader of a pipe should have this one meanwhile.
                    await output.FlushAsync(cancellationToken).ConfigureAwait(false);
                }

                _isWriting = false;
            }

            // A gap at the end of a stream is followed by no batch that would show it.
            foreach (SlotsSkipped gap in _gaps)
            {
                if (_next.TryGetValue(gap.Stream, out Sequence next) && next == gap.First && next < end.PositionOf(gap.Stream).Next)
                {
                    throw new ExportGapException(gap.Stream, next);
                }
            }

            writer.Complete();
        }
    }

    private void OnSkipped(SlotsSkipped gap)
    {
        Interlocked.Add(ref _skipped, (long)(gap.Floor.Value - gap.First.Value));
        _gaps.Enqueue(gap);
    }

    private void Write(ExportWriter writer, DeliveredBatch batch)
    {
        if (_next.TryGetValue(batch.Header.Id, out Sequence expected) && batch.Sequence != expected)
        {
            throw new ExportGapException(batch.Header.Id, expected);
        }

        _next[batch.Header.Id] = batch.Sequence.Following;
        writer.Write(batch);
        (Messages, Batches, Bytes) = (Messages + batch.Count, Batches + 1, Bytes + batch.BodyLength);
    }
}

internal sealed class ExportGapException(StreamId stream, Sequence batch) : SubscriptionException(
    $"retention deleted batch {batch} of stream {stream} during the export, so it would have a gap. "
    + "Export again with a later start, such as --since or --tail.");
