using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>What the witnesses' signed heads prove about an export.</summary>
public sealed class ExportCompleteness
{
    internal ExportCompleteness(HeadRound round, Deletions deletions, ExportAudit file)
    {
        AsOf = DateTimeOffset.FromUnixTimeMilliseconds(round.Heads.Min(one => one.Head.TimeMs));
        ExistedBy = DateTimeOffset.FromUnixTimeMilliseconds(round.Heads.Max(one => one.Head.TimeMs));
        Committee = round.Committee;
        Witnesses = [.. round.Heads.Select(one => one.Head.Witness)];
        PurgedUpTo = deletions.PurgedUpTo;
        DeletedBy = DateTimeOffset.FromUnixTimeMilliseconds(deletions.ShownAtMs);
        Promise = PurgedUpTo > 0 && PurgedUpTo >= round.Promise?.FirstCounter ? null : round.Promise;
        Deleted = [.. round.Streams.Where(stream => !deletions.IsPurged(stream.Header)).SelectMany(
            stream => new SlotRange(Sequence.Zero, deletions.FloorOf(stream.Header)).Without(file.RangeOf(stream.Header.Id)),
            (stream, slots) => new SlotsSkipped(stream.Header.Id, slots.First, slots.End))];
        Dissenters = [.. deletions.DissentersIn(round, file.RangeOf).Select(one => one.Head.Witness)];
        Unconfirmed = [.. round.UnconfirmedOf(file.LastBatches)];

        Dictionary<StreamId, Sequence> ends = round.Streams.ExceptBy(Unconfirmed, stream => stream.Header.Id)
            .ToDictionary(stream => stream.Header.Id, stream => stream.End);
        UnnamedBatches = file.Spans.Select(span => span.Header.Id)
            .SelectMany(id => file.RangeOf(id).Without(new SlotRange(Sequence.Zero, ends.GetValueOrDefault(id))))
            .Sum(slots => (long)(slots.End.Value - slots.First.Value));
    }

    /// <summary>Whether the file is the whole topic: nothing is deleted or restored, no head names more, and each stream is confirmed.</summary>
    public bool IsWhole => this is { PurgedUpTo: 0, Deleted: [], Dissenters: [], Unconfirmed: [], IsRestored: false };

    /// <summary>Whether the cluster was restored from backups. The heads then say nothing about the messages that this has lost.</summary>
    public bool IsRestored { get; private set; }

    /// <summary>The streams that only a retired committee vouches for. A thief of its keys could have made them.</summary>
    public IReadOnlyList<StreamId> Unconfirmed { get; }

    /// <summary>Whether a later committee is known than the one that has signed the heads.</summary>
    public bool IsRetired { get; internal init; }

    /// <summary>The file has every batch that all correct witnesses stored at this time, unless it is purged or deleted.</summary>
    public DateTimeOffset AsOf { get; }

    /// <summary>The time by which the file's batches existed, apart from the <see cref="UnnamedBatches"/>.</summary>
    public DateTimeOffset ExistedBy { get; }

    /// <summary>The committee whose members have signed the heads.</summary>
    public Committee Committee { get; }

    /// <summary>Those members.</summary>
    public IReadOnlyList<WitnessIndex> Witnesses { get; }

    /// <summary>The owner has purged the streams whose incarnation counter is at most this one. It is 0 without a purge.</summary>
    public ulong PurgedUpTo { get; }

    /// <summary>The batches that the file lacks because retention has deleted them.</summary>
    public IReadOnlyList<SlotsSkipped> Deleted { get; }

    /// <summary>The time by which any purge or deletion had happened. It can be much later than <see cref="AsOf"/>.</summary>
    public DateTimeOffset DeletedBy { get; }

    /// <summary>The promise of an append-only topic, or null. One that a purge has broken counts as none.</summary>
    public AppendOnlyPromise? Promise { get; private set; }

    /// <summary>The witnesses whose heads name more batches than the file has, or a later purge. They may be ahead, or lie.</summary>
    public IReadOnlyList<WitnessIndex> Dissenters { get; }

    /// <summary>The number of the file's batches that too few heads name, usually because they came later.</summary>
    public long UnnamedBatches { get; }

    /// <summary>B7: a restore may have lost promised messages, and the promise in earlier heads too.</summary>
    internal void OnEnd(Committee chain)
    {
        IsRestored = chain.Restores is [_, ..];
        if (chain.IsBeforeRestore(Committee.Epoch))
        {
            Promise = null;
        }
        else if (Promise?.FirstCounter < chain.EraStart)
        {
            Promise = Promise with { FirstCounter = chain.EraStart };
        }
    }
}
