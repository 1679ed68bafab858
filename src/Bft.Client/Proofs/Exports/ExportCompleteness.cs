using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>What the witnesses' signed heads say about an export. <see cref="ProofVerdict"/> draws the conclusion.</summary>
public sealed class ExportCompleteness
{
    /// <param name="round">The complete round.</param>
    /// <param name="rounds">What it shows together with the other rounds that count.</param>
    /// <param name="file">The file's streams.</param>
    /// <param name="chain">The newest committee that is known.</param>
    internal ExportCompleteness(HeadRound round, RoundSummary rounds, IReadOnlyList<HeldStream> file, Committee chain)
    {
        Dictionary<StreamId, SlotRange> ranges = file.ToDictionary(stream => stream.Header.Id, stream => stream.Slots);
        (StreamHeader Stream, SlotRange Slots)[] deleted = [.. rounds.DeletedOf(ranges.GetValueOrDefault)];
        Rounds = rounds;
        Order = rounds.Order;
#if PLANTED
        Order = Planted.Is("old-heads-hide-order") ? round.Order : Order;
#endif
        Committee = round.Committee;
        Witnesses = [.. round.Heads.Select(one => one.Head.Witness)];
        AsOf = DateTimeOffset.FromUnixTimeMilliseconds(round.EarliestMs);
        IsRetired = Committee.Epoch != chain.Epoch;
        IsRestored = chain.Restores is [_, ..];
        Deleted = [.. deleted.Select(one => new SlotsSkipped(one.Stream.Id, one.Slots.First, one.Slots.End))];
        Dissenters = [.. rounds.DissentersIn(round, ranges.GetValueOrDefault).Select(one => one.Head.Witness)];
        Unconfirmed = [.. file.Where(stream => rounds.UnconfirmedOf(stream) > 0).Select(stream => stream.Header.Id)];
        UnnamedBatches = file.Sum(rounds.UnconfirmedOf);

        // B7: a restore may have lost the promise in earlier heads.
        if (round.Promise is not { } promise || chain.IsBeforeRestore(Committee.Epoch)
            || (PurgedUpTo > 0 && PurgedUpTo >= promise.FirstCounter))
        {
            return;
        }

        // An owner can delete first and promise afterwards, so only the witnesses' word dates a deletion.
        AreDeletionsPromised = promise.Age is { } age && deleted.All(one => rounds.DeletedAgeOf(one.Stream) >= age);
#if PLANTED
        AreDeletionsPromised |= Planted.Is("promise-excuses-young-deletion") && promise.Age is not null;
#endif

        // B7: a restore may also have lost promised messages, so nothing is claimed for the streams that it has closed.
        Promise = promise with { FirstCounter = Math.Max(promise.FirstCounter, chain.EraStart) };
        IsAppendOnly = file.Select(stream => stream.Header.Incarnation.Counter).Where(counter => counter >= chain.EraStart)
            .DefaultIfEmpty(chain.CounterAt(AsOf.ToUnixTimeMilliseconds())).All(counter => counter >= Promise.FirstCounter);
    }

    /// <summary>Whether the cluster was restored from backups. The heads then say nothing about the messages that this has lost.</summary>
    public bool IsRestored { get; }

    /// <summary>The streams whose last batches too few heads name. Other readers may never get those.</summary>
    public IReadOnlyList<StreamId> Unconfirmed { get; }

    /// <summary>Whether a later committee is known than the one that has signed the heads.</summary>
    public bool IsRetired { get; }

    /// <summary>The file has every batch that all correct witnesses stored at this time, unless it is purged or deleted.</summary>
    public DateTimeOffset AsOf { get; }

    /// <summary>The time by which the file's batches existed, apart from the <see cref="UnnamedBatches"/>.</summary>
    public DateTimeOffset ExistedBy => DateTimeOffset.FromUnixTimeMilliseconds(Rounds.ShownAtMs);

    /// <summary>The committee whose members have signed the heads.</summary>
    public Committee Committee { get; }

    /// <summary>Those members.</summary>
    public IReadOnlyList<WitnessIndex> Witnesses { get; }

    /// <summary>The owner has purged the streams whose incarnation counter is at most this one. It is 0 without a purge.</summary>
    public ulong PurgedUpTo => Rounds.PurgedUpTo;

    /// <summary>The batches that the file lacks because retention has deleted them.</summary>
    public IReadOnlyList<SlotsSkipped> Deleted { get; }

    /// <summary>The time by which any purge or deletion had happened.</summary>
    public DateTimeOffset DeletedBy => ExistedBy;

    /// <summary>The promise of an append-only topic, or null. One that a purge has broken counts as none.</summary>
    public AppendOnlyPromise? Promise { get; }

    /// <summary>Whether the promise covers all the file's streams since the last restore, or else one that begins now.</summary>
    public bool IsAppendOnly { get; }

    /// <summary>The witnesses whose heads name more batches than the file has, or a later purge. They may be ahead, or lie.</summary>
    public IReadOnlyList<WitnessIndex> Dissenters { get; }

    /// <summary>The number of the batches that make those streams <see cref="Unconfirmed"/>.</summary>
    public long UnnamedBatches { get; }

    internal RoundSummary Rounds { get; }

    /// <summary>Batches from within this time may be in the file or not.</summary>
    internal TimeSpan Span => ExistedBy - AsOf;

    /// <inheritdoc cref="RoundSummary.Order"/>
    internal Digest? Order { get; }

    /// <summary>Whether the promise has an age, and all that is <see cref="Deleted"/> has reached it.</summary>
    internal bool AreDeletionsPromised { get; }
}
