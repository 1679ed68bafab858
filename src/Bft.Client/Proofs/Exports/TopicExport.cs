using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Reads a topic up to its present end and writes it as an export, as `bft export` does.</summary>
/// <remarks>Run it once. Other threads may read its properties meanwhile, to show progress.</remarks>
/// <param name="client">The client that reads.</param>
public sealed class TopicExport(BftClient client)
{
    private const string StallAdvice = "To prove the positions that it has given, export again with --ordered --no-heads.";

    private readonly BftClient _client = client ?? throw new ArgumentNullException(nameof(client));
    private long _total;
    private long _skipped;
    private volatile bool _isWriting;
    private bool _isUsed;

    /// <summary>Whether an export of a whole topic ends with the witnesses' signed heads, which prove that it is complete.</summary>
    /// <value>The default is true.</value>
    public bool IncludesHeads { get; init; } = true;

    /// <summary>What a <see cref="ProofVerifier"/> will say about the finished export, or null until then.</summary>
    public ProofVerdict? Verdict { get; private set; }

    /// <summary>Sentences that say why an export of a whole topic could get no heads, or null.</summary>
    public string? WhyNoHeads { get; private set; }

    /// <summary>Whether the export reads the topic in its order, and proves each position.</summary>
    public bool IsOrdered { get; private set; }

    /// <summary>Sentences that say why an export of a whole topic could not follow the topic's order, or null.</summary>
    public string? WhyNoOrder { get; private set; }

    /// <summary>Whether the export has ended at the last position of a stalled order.</summary>
    internal bool EndsAtStall { get; private set; }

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
    /// <remarks>
    /// An export of a whole topic with heads proves the topic's order, if it has one. While that is stalled, the export has all
    /// messages without their positions, and its <see cref="Verdict"/> is partial. An export that demands the order then waits.
    /// Without <see cref="IncludesHeads"/>, it ends with the last message that has a position.
    /// </remarks>
    /// <param name="topic">The topic.</param>
    /// <param name="output">The caller keeps it, and closes it.</param>
    /// <param name="start">Where to start, such as <see cref="SubscriptionOptions.Since"/>. The default is the earliest message.
    /// <see cref="SubscriptionOptions.Ordered"/> demands the order and waits for it, and <see cref="SubscriptionOptions.IgnoreOrder"/>
    /// leaves it out.</param>
    /// <param name="cancellationToken">Ends the export.</param>
    /// <exception cref="SubscriptionException">The topic cannot be read to its end, or retention has made a gap meanwhile.</exception>
    public async Task WriteAsync(string topic, Stream output, SubscriptionOptions? start = null, CancellationToken cancellationToken = default)
    {
        start = start?.Subjects is null ? start ?? new() : throw new ArgumentException("An export holds all subjects of its topic.", nameof(start));
        _isUsed = _isUsed ? throw new InvalidOperationException("Each export needs a new TopicExport.") : true;
        Topic name = new(topic);
        await _client.RequireReadableAsync(name, cancellationToken).ConfigureAwait(false);
        bool withHeads = IncludesHeads
            && start is { From: StartFrom.Earliest, StartAt: null, StartAtPosition: null, Tail: null, Since: null, Until: null, CursorName: null };
        bool isOrderImplied = withHeads && start is { Ordered: false, IgnoreOrder: false, KnownEnd: null }
            && await HasWorkingOrderAsync(name, cancellationToken).ConfigureAwait(false);
        IsOrdered = isOrderImplied || start.DemandsOrder;
        ExportWriter writer = new(output, _client.Cluster.Committee.Cluster, name);
        Host host = new(this, name, writer, output, cancellationToken);
        ExportRun run = new(host, writer, name) { IsOrderImplied = isOrderImplied };
        SubscriptionOptions options = start with
        {
            Ordered = IsOrdered,
            UntilEnd = start.Until is null,
            OnSkipped = (gap => OnSkipped(name, gap)) + start.OnSkipped,
        };
        ExportFacts facts = await run.RunAsync(options, withHeads).ConfigureAwait(false);
        Verdict = facts.Judge(_client.Cluster);
        if (withHeads && Verdict.Reasons.Contains(PartialReason.NoHeads))
        {
            WhyNoHeads = host.Failure ?? "The witnesses' heads do not match the batches that they serve. Try again later.";
        }
    }

    /// <summary>An export that has not asked for the order does not wait for a stalled one, but it does wait for the witnesses.</summary>
    private Task<bool> HasWorkingOrderAsync(Topic topic, CancellationToken cancellationToken) => _client.UntilAnsweredAsync(
        async token =>
        {
            ClusterFile cluster = await ReadDirectoryAsync(token).ConfigureAwait(false);
            if (cluster.OrderOf(topic) is null)
            {
                bool isPromised = cluster.Directory.Promises.OrderOf(topic.Name) is not null;
                WhyNoOrder = isPromised ? "Its promised order is no longer in the directory." : null;
                return false;
            }

            OrderStatus status = await _client.Orders.GetStatusAsync(topic.Name, token).ConfigureAwait(false);
            WhyNoOrder = status.WhyStalled is { } reason ? $"The order is stalled. {reason} {StallAdvice}" : null;
            return WhyNoOrder is null;
        },
        cancellationToken);

    /// <summary>The saved copy may lack an order that has begun, or name one that has ended.</summary>
    private async Task<ClusterFile> ReadDirectoryAsync(CancellationToken cancellationToken)
    {
        try
        {
            return _client.HasDirectory() ? await _client.Directory.RefreshAsync(cancellationToken).ConfigureAwait(false) : _client.Cluster;
        }
        catch (TooFewAnswersException)
        {
            // A plain topic can be exported without a quorum, and heads would still show an order that the copy lacks.
            return _client.Cluster;
        }
    }

    /// <summary>M3: an export would show withheld batches as deleted, so it fails. The exception ends the subscription.</summary>
    private void OnSkipped(Topic topic, SlotsSkipped gap)
    {
        if (gap.IsWithheld)
        {
            throw new SubscriptionRefusedException(
                topic, "it has dead letters of a topic that this identity may not read. Export it with one that may read all those topics.");
        }

        Interlocked.Add(ref _skipped, (long)(gap.Floor.Value - gap.First.Value));
    }

    private sealed class Host(TopicExport export, Topic topic, ExportWriter writer, Stream output, CancellationToken cancellationToken)
        : IExportHost
    {
        /// <summary>Each further reading or round waits this much longer, so that the witnesses can catch up with each other.</summary>
        private const int PauseMs = 250;

        private int _readings;
        private int _rounds;

        public Committee Committee => export._client.Cluster.Committee;

        public string? Failure { get; private set; }

        public async Task<HeadRound?> TryGetHeadsAsync()
        {
            // Any busy topic needs a second round, so that one does not wait.
            await Task.Delay(TimeSpan.FromMilliseconds(Math.Max(0, _rounds++ - 1) * PauseMs), export._client.Time, cancellationToken).ConfigureAwait(false);
            try
            {
                Failure = null;
                return await new HeadCalls(export._client.Committees).GetRoundAsync(topic, cancellationToken).ConfigureAwait(false);
            }
            catch (TooFewAnswersException failure)
            {
                Failure = failure.Message;
                return null;
            }
        }

        public async Task<Cursor> ReadAsync(SubscriptionOptions options, Action<DeliveredBatch> onBatch)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(_readings++ * PauseMs), export._client.Time, cancellationToken).ConfigureAwait(false);
            Action<ClientNotice> notify = export._client.NotifierFor(topic);
            TopicReader reader = await TopicReader.OpenAsync(export._client, topic, options, cancellationToken).ConfigureAwait(false);
            await using (reader.ConfigureAwait(false))
            {
                Cursor end = reader.Source.End!;
                export._total += end.Positions.Sum(
                    at => Math.Max(0, (long)at.Value.Next.Value - (long)reader.Start.PositionOf(at.Key).Next.Value));
                export.Unconfirmed = reader.Source.UnconfirmedTips;
                await foreach (TopicEvent next in reader.ReadAllAsync(cancellationToken).ConfigureAwait(false))
                {
                    next.Report(notify, options);
                    if (next.Batch is { } batch)
                    {
                        await WriteAsync(batch, onBatch, reader).ConfigureAwait(false);
                    }
                    else if (next.Stall is not null && !export.IncludesHeads)
                    {
                        export.EndsAtStall = true;
                        return new Cursor(topic);
                    }
                }

                return end;
            }
        }

        private async ValueTask WriteAsync(DeliveredBatch batch, Action<DeliveredBatch> onBatch, TopicReader reader)
        {
            export._isWriting = true;
            onBatch(batch);
            if (writer.RangeOf(batch.Header.Id).IsEmpty)
            {
                // B4: it lies below a hole.
                Interlocked.Increment(ref export._skipped);
            }
            else
            {
                export.Messages += batch.Count;
                export.Batches++;
                export.Bytes += batch.BodyLength;
            }

            if (!reader.HasBatchWaiting)
            {
                // The next batch may take long, and the reader of a pipe should have this one meanwhile.
                await output.FlushAsync(cancellationToken).ConfigureAwait(false);
            }

            export._isWriting = false;
        }
    }
}
