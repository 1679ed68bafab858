using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Proofs;

/// <summary>Gives the details of what the witnesses' heads say about a genuine export.</summary>
internal sealed class HeadReport(ExportCompleteness heads, ExportedSpan[] spans, ClusterFile known)
{
    private const int RangesShown = 20;

    private readonly ClusterFile _cluster = heads.Committee.Epoch.Value > known.Committee.Epoch.Value ? known.With(heads.Committee) : known;

    public bool HasLost => heads is not { PurgedUpTo: 0, Deleted: [] };

    /// <summary>A correct publisher's incarnation counter is the time at which its stream began.</summary>
    public static string TimeOf(ulong counter) => ProofWords.Time(DateTimeOffset.FromUnixTimeMilliseconds(Incarnation.TimeOf(counter)));

    /// <summary>Returns the sentences of the report.</summary>
    public IEnumerable<string> Describe()
    {
        if (heads.Promise is { } promise)
        {
            int earlier = spans.Count(span => !promise.Covers(span.Header.Incarnation));
            string term = $"The topic is append-only {TopicPromise.TermOf(promise)}";
            string start = Incarnation.TimeOf(promise.FirstCounter) == 0
                ? "began after the last restore"
                : $"their publishers have dated from {TimeOf(promise.FirstCounter)}";
            yield return promise.FirstCounter == 0 ? $"{term}."
                : $"{term}, in the streams that {start}." + (earlier == 0 ? "" : $" That leaves out {earlier:N0} of these streams.");
        }

        yield return $"The heads are signed by {Signers.Describe(_cluster, heads.Witnesses)}.";
        if (heads.IsRetired)
        {
            yield return $"They are of epoch {heads.Committee.Epoch.Value}, which has ended, and prove nothing if its keys were stolen.";
        }

        if (heads.Unconfirmed is [var first, ..])
        {
            string others = heads.Unconfirmed.Count > 1 ? $" and {heads.Unconfirmed.Count - 1:N0} more" : "";
            yield return $"They do not confirm {Counted.Batches(heads.UnnamedBatches)} at the end of stream {first.ToString()[..8]}{others}. "
                + "Those may be too new, or made for this file only. A new export shows which.";
        }

        if (spans.Length > heads.Unconfirmed.Count)
        {
            string which = heads.Unconfirmed is [] ? "The messages" : "The other messages";
            yield return $"{which} existed by {ProofWords.Time(heads.ExistedBy)}.";
        }

        if (heads.PurgedUpTo > 0)
        {
            yield return $"The topic's owner has purged it. That deleted the streams that their publishers had dated until {TimeOf(heads.PurgedUpTo)}.";
        }

        foreach (SlotsSkipped gap in heads.Deleted.Take(RangesShown))
        {
            string batches = $"batches {gap.First} to {gap.Floor.Preceding} of stream {gap.Stream.ToString()[..8]}";

            // B4: heads give the end of a hole as the floor.
            yield return heads.IsRestored
                ? $"The file lacks {batches}, because retention or the restore has deleted some or all of them."
                : $"Retention has deleted {batches}.";
        }

        if (heads.Deleted.Count > RangesShown)
        {
            yield return $"… and {heads.Deleted.Count - RangesShown:N0} more such ranges; --json lists them.";
        }

        if (heads.Dissenters.Count > 0)
        {
            yield return "Some heads name more batches than the file has, or a deletion that the others do not: "
                + $"{Signers.Describe(_cluster, heads.Dissenters)}. They may be ahead, or lie. A new export shows which.";
        }

        if (HasLost)
        {
            string promised = heads.Promise is null ? "" : " The heads do not show whether that was before the promise.";
            yield return $"The deletions happened by {ProofWords.Time(heads.DeletedBy)}.{promised}";
        }
    }

    public HeadsJson ToJson() => new(
        AsOf: heads.AsOf.UtcDateTime,
        ExistedBy: heads.ExistedBy.UtcDateTime,
        DeletedBy: heads.DeletedBy.UtcDateTime,
        Epoch: heads.Committee.Epoch.Value,
        Retired: heads.IsRetired,
        Signers: Signers.ToJson(_cluster, heads.Witnesses),
        Dissenters: Signers.ToJson(_cluster, heads.Dissenters),
        Unconfirmed: heads.Unconfirmed.Select(stream => stream.ToString()),
        UnnamedBatches: heads.UnnamedBatches,
        PurgedUpTo: heads.PurgedUpTo,
        Deleted: heads.Deleted.Select(gap => new DeletedBatchesJson(gap.Stream.ToString(), gap.First.Value, gap.Floor.Preceding.Value)),
        AppendOnlyFrom: heads.Promise?.FirstCounter,
        AppendOnlySeconds: heads.Promise?.Age?.TotalSeconds);
}
