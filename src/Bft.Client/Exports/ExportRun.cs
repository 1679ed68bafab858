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
/// The heads come first and say what the file must reach. One reading nearly always does. Otherwise later heads show what
/// was deleted meanwhile, and another reading brings what too few witnesses had stored.
/// </remarks>
internal sealed class ExportRun(IExportHost host, ExportWriter writer, Topic topic)
{
    private const int ReadingsMax = 6;

    private readonly Cursor _next = new(topic);
    private readonly ConcurrentQueue<SlotsSkipped> _gaps = new(); // bound: the topic's streams, and retention's passes

    /// <summary>Writes the export, and returns the round that proves it complete, if there is one.</summary>
    /// <exception cref="ExportGapException">Batches were deleted behind others that are written.</exception>
    public async Task<HeadRound?> RunAsync(SubscriptionOptions options, bool withHeads)
    {
        HeadRound? heads = withHeads ? await host.TryGetHeadsAsync().ConfigureAwait(false) : null;
        await ReadAsync(options).ConfigureAwait(false);
        if (withHeads)
        {
            // A reading waits for witnesses that are down, so they may answer now.
            heads ??= await host.TryGetHeadsAsync().ConfigureAwait(false);
        }

        HeadRound? proof = heads is null ? null : await TryProveAsync(heads, options).ConfigureAwait(false);
        if (proof is null && writer.LacksPositions)
        {
            throw new OrderException(topic, "some batches in the middle of its order are deleted, and only an export with heads can show that.");
        }

        writer.Complete();
        return proof;
    }

    private async Task<HeadRound?> TryProveAsync(HeadRound heads, SubscriptionOptions options)
    {
        List<HeadRound> later = [];
        for (int readings = 1; !IsProvenBy(heads); readings++)
        {
            if (readings == ReadingsMax)
            {
                return null;
            }

            await ReadAsync(options.Ordered
                ? options with { StartAtPosition = new OrderPosition(writer.NextPosition ?? 0) }
                : options with { StartAt = _next.Copy() }).ConfigureAwait(false);
            if (IsProvenBy(heads) || await host.TryGetHeadsAsync().ConfigureAwait(false) is not { } round)
            {
                continue;
            }

            if (ConfirmsAll(heads))
            {
                later.Add(round);
            }
            else
            {
                // A witness lagged after a change of committee, so the proof begins again with newer heads.
                heads = round;
                later.Clear();
            }
        }

        foreach (HeadRound round in later)
        {
            writer.Write(round, isComplete: false);
        }

        // A liar's invented tip would cast doubt on every export, so its head goes if the others prove as much.
        HeadRound agreeing = heads.Without(Deletions.Of([heads, .. later]).DissentersIn(heads, writer.RangeOf));
        if (agreeing.Promise == heads.Promise && agreeing.PurgedUpTo == heads.PurgedUpTo && IsProvenBy(agreeing))
        {
            heads = agreeing;
        }

        writer.Write(heads, isComplete: true);
        return heads;

        bool IsProvenBy(HeadRound last) => ConfirmsAll(last) && !Deletions.Of([last, .. later]).MissingOf(last, writer.RangeOf).Any();
    }

    private bool ConfirmsAll(HeadRound heads) => !heads.UnconfirmedOf(writer.LastBatches).Any();

    private async Task ReadAsync(SubscriptionOptions options)
    {
        // The file names its gaps.
        options = options with { AllowGaps = true, OnSkipped = _gaps.Enqueue + options.OnSkipped };
        Cursor end = await host.ReadAsync(options, Write).ConfigureAwait(false);
        if (host.Committee.Restores is [_, ..])
        {
            // B7: the file shows a restore even if all its certificates are older.
            writer.WriteChain(host.Committee);
        }

        // A gap at the end of a stream is followed by no batch that would show it.
        foreach (StreamId stream in end.Positions.Keys.Where(IsShort).Concat(writer.ShortTargets))
        {
            throw new ExportGapException(stream, writer.RangeOf(stream).End);
        }

        while (_gaps.TryDequeue(out SlotsSkipped? gap))
        {
            if (gap.Floor > _next.PositionOf(gap.Stream).Next)
            {
                _next.Set(gap.Stream, new CursorPosition(gap.Floor));
            }
        }

        bool IsShort(StreamId stream) => writer.RangeOf(stream) is { IsEmpty: false } range && range.End < end.PositionOf(stream).Next;
    }

    private void Write(DeliveredBatch batch)
    {
        if (writer.RangeOf(batch.Header.Id) is { IsEmpty: false } range && batch.Sequence != range.End)
        {
            throw new ExportGapException(batch.Header.Id, range.End);
        }

        writer.Write(batch);
        _next.Advance(batch.Statement.Reference);
    }
}

internal sealed class ExportGapException(StreamId stream, Sequence batch) : SubscriptionException(
    $"a purge or retention deleted batch {batch} of stream {stream} during the export, so it would have a gap. "
    + "Export again, perhaps with a later start such as --since or --tail.");
