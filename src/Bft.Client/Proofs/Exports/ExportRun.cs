using System.Collections.Concurrent;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>The calls of one <see cref="ExportRun"/>. The client and the simulator each provide them.</summary>
internal interface IExportHost
{
    /// <summary>The newest committee that is known.</summary>
    Committee Committee { get; }

    /// <summary>Returns the witnesses' present heads, or null if too few give one.</summary>
    Task<HeadRound?> TryGetHeadsAsync();

    /// <summary>Runs a subscription to its end, and returns that end.</summary>
    Task<Cursor> ReadAsync(SubscriptionOptions options, Action<DeliveredBatch> onBatch);
}

/// <summary>H2: the steps of an export. All waiting is the host's, so the simulator runs this code too.</summary>
/// <remarks>
/// The first heads say what the file must reach, and one reading nearly always does. In a busy topic the reading also brings
/// newer batches, so later heads must confirm those. They also show what was deleted meanwhile, and another reading brings
/// what too few witnesses had stored. After a long reading, the later heads take the place of the first.
/// </remarks>
internal sealed class ExportRun(IExportHost host, ExportWriter writer, Topic topic)
{
    private const int AttemptsMax = 6;

    private readonly List<HeadRound> _later = []; // bound: AttemptsMax
    private readonly Cursor _next = new(topic);
    private readonly Dictionary<StreamId, Sequence> _starts = []; // of closed streams; bound: the first heads' streams
    private readonly ConcurrentQueue<SlotsSkipped> _gaps = new(); // bound: the topic's streams, and retention's passes
    private bool _hasSkipped;

    /// <summary>Whether the caller has asked for all messages and not for the order, so that only heads can excuse a skipped position.</summary>
    public bool IsOrderImplied { get; init; }

    /// <summary>Writes the export, and returns the facts by which a verifier will judge it.</summary>
    /// <exception cref="ExportGapException">Batches were deleted behind others that are written.</exception>
    public async Task<ExportFacts> RunAsync(SubscriptionOptions options, bool withHeads)
    {
        HeadRound? heads = withHeads ? await host.TryGetHeadsAsync().ConfigureAwait(false) : null;
        foreach (CredibleStream stream in heads?.Streams.Where(one => heads.Committee.HasClosed(one.Header.Incarnation)) ?? [])
        {
            _starts[stream.Header.Id] = stream.Floor;
        }

        await ReadAsync(options).ConfigureAwait(false);
        if (withHeads)
        {
            // A reading waits for witnesses that are down, so they may answer now.
            heads ??= await host.TryGetHeadsAsync().ConfigureAwait(false);
        }

        heads = heads is null ? null : await TryProveAsync(heads, options).ConfigureAwait(false);
        if (heads is null && writer.LacksPositions)
        {
            throw new OrderException(
                topic,
                "some positions in the middle of its order are deleted or lost, and no heads account for that. Use --no-order to get all messages.");
        }

        if (heads is null && IsOrderImplied && _hasSkipped)
        {
            throw new OrderException(
                topic,
                "the export lacks messages whose positions in the order are deleted. Use --no-order to get all messages, or --ordered "
                    + "for those with a position.");
        }

        Committee chain = host.Committee;
        writer.WriteChain(chain);
        ExportCompleteness? proven = heads is null ? null : Write(heads, chain);
        writer.Complete();
        return writer.FactsWith(chain, proven);
    }

    /// <summary>Returns a round by which the file is complete, or null if it keeps lacking what the heads name.</summary>
    private async Task<HeadRound?> TryProveAsync(HeadRound heads, SubscriptionOptions options)
    {
        for (int attempt = 1; attempt < AttemptsMax && !IsProvenBy(Agreeing(heads)); attempt++)
        {
            // Heads confirm a batch of an earlier epoch only as their tip, so the file must catch up with them.
            if (Lacks(heads) || UnconfirmedBy(heads).Any(stream => stream.Epoch.Value < heads.Committee.Epoch.Value))
            {
                await ReadAsync(options.DemandsOrder
                    ? options with { StartAtPosition = new OrderPosition(writer.NextPosition ?? 0) }
                    : options with { StartAt = _next.Copy() }).ConfigureAwait(false);
            }

            if (IsProvenBy(Agreeing(heads)) || await host.TryGetHeadsAsync().ConfigureAwait(false) is not { } round)
            {
                continue;
            }

            // New first heads need another attempt, which reads what they name.
            bool fits = round.Order == heads.Order && round.LatestMs - heads.EarliestMs <= HeadRound.SpanMaxMs;
            if (round.Committee.Epoch == heads.Committee.Epoch && (fits || attempt == AttemptsMax - 1))
            {
                _later.Add(round);
            }
            else
            {
                heads = round;
                _later.Clear();
            }
        }

        return new[] { Agreeing(heads), heads }.FirstOrDefault(round => !Lacks(round));
    }

    private ExportCompleteness Write(HeadRound heads, Committee chain)
    {
        foreach (HeadRound round in _later)
        {
            writer.Write(round, isComplete: false);
        }

        writer.Write(heads, isComplete: true);
        return new ExportCompleteness(heads, SummaryWith(heads), [.. writer.Streams], chain);
    }

    private RoundSummary SummaryWith(HeadRound heads) => RoundSummary.Of([.. _later, heads], writer.Streams);

    /// <summary>A head that names more than the file has may go only if the file lacks nothing by all the heads.</summary>
    private HeadRound Agreeing(HeadRound heads) => Lacks(heads) ? heads : SummaryWith(heads).WithoutDissenters(heads, writer.RangeOf);

    private bool IsProvenBy(HeadRound heads) => heads.Committee.Epoch == host.Committee.Epoch && !Lacks(heads) && !UnconfirmedBy(heads).Any();

    private bool Lacks(HeadRound heads) => SummaryWith(heads).MissingOf(heads, writer.RangeOf).Any();

    /// <summary>No later heads will name a purged stream, so those do not count.</summary>
    private IEnumerable<HeldStream> UnconfirmedBy(HeadRound heads)
    {
        RoundSummary summary = SummaryWith(heads);
        return writer.Streams.Where(stream => !summary.IsPurged(stream.Header) && summary.UnconfirmedOf(stream) > 0);
    }

    private async Task ReadAsync(SubscriptionOptions options)
    {
        // The file names its gaps. It has a position for each batch, or for none.
        options = options with { AllowGaps = true, IgnoreOrder = !options.DemandsOrder, OnSkipped = _gaps.Enqueue + options.OnSkipped };
        Cursor end = await host.ReadAsync(options, Write).ConfigureAwait(false);

        // B7: a restore excuses some links, so the writer must know it.
        writer.WriteChain(host.Committee);

        // A gap at the end of a stream is followed by no batch that would show it.
        foreach (StreamId stream in end.Positions.Keys.Where(IsShort).Concat(writer.ShortTargets))
        {
            throw new ExportGapException(stream, writer.RangeOf(stream).End);
        }

        while (_gaps.TryDequeue(out SlotsSkipped? gap))
        {
            _hasSkipped = true;
            if (gap.Floor > _next.PositionOf(gap.Stream).Next)
            {
                _next.Set(gap.Stream, new CursorPosition(gap.Floor));
            }
        }

        bool IsShort(StreamId stream) => writer.RangeOf(stream) is { IsEmpty: false } range && range.End < end.PositionOf(stream).Next;
    }

    private void Write(DeliveredBatch batch)
    {
        // B4: a file's stream has no gap, so it begins above the last hole, which is where the heads put its floor.
        if (batch.Sequence < _starts.GetValueOrDefault(batch.Header.Id))
        {
            batch.Covered.Batch.BodyOwner?.Dispose();
            return;
        }

        if (writer.RangeOf(batch.Header.Id) is { IsEmpty: false } range && batch.Sequence != range.End)
        {
            throw new ExportGapException(batch.Header.Id, range.End);
        }

        writer.Write(batch);
        _next.Advance(batch.Statement.Reference);
    }
}

internal sealed class ExportGapException(StreamId stream, Sequence batch) : SubscriptionException(
    $"a purge, retention or a restore has taken batch {batch} of stream {stream}, so the export would have a gap. "
    + "Export again, perhaps with a later start such as --since or --tail.");
