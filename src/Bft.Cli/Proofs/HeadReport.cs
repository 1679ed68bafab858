using System.Text.Json;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Proofs;

/// <summary>Says what the witnesses' heads prove about a valid export.</summary>
internal sealed class HeadReport(ExportCompleteness heads, ExportedSpan[] spans, ClusterFile known)
{
    private const int RangesShown = 20;

    private readonly ClusterFile _cluster = heads.Committee.Epoch.Value > known.Committee.Epoch.Value ? known.With(heads.Committee) : known;

    private bool IsAppendOnly => heads.Promise is { } promise && (spans is []
        ? promise.FirstCounter <= heads.Committee.CounterAt(heads.AsOf.ToUnixTimeMilliseconds())
        : spans.All(span => promise.Covers(span.Header.Incarnation)));

    private bool HasLost => heads is not { PurgedUpTo: 0, Deleted: [] };

    public static string WhyUnconfirmed(ExportCompleteness heads) =>
        $"the heads do not confirm stream {heads.Unconfirmed[0].ToString()[..8]}, which a retired committee has certified. "
        + "A witness lagged, or stolen keys have forged the stream. Ask for a new export.";

    public static string TimeOf(DateTimeOffset time) => FormattableString.Invariant($"{time.UtcDateTime:yyyy-MM-dd HH:mm:ss.fff} UTC");

    /// <summary>A correct publisher's incarnation counter is the time at which its stream began.</summary>
    public static string TimeOf(ulong counter) => TimeOf(DateTimeOffset.FromUnixTimeMilliseconds(Incarnation.TimeOf(counter)));

    /// <summary>Returns the sentences of the report.</summary>
    public IEnumerable<string> Describe()
    {
        if (heads.Unconfirmed.Count > 0)
        {
            yield return $"The file's completeness is not proven: {WhyUnconfirmed(heads)}";
            yield break;
        }

        string what = heads.IsWhole ? "is the whole topic" : "has all that every correct witness stored";
        string apart = HasLost ? $", apart from what was deleted by {TimeOf(heads.DeletedBy)}" : "";
        yield return $"The file {what} as of {TimeOf(heads.AsOf)}{apart}.";
        yield return $"That is signed by {Signers.Describe(_cluster, heads.Witnesses)}.";
        if (heads.IsRetired)
        {
            yield return $"Their heads are of epoch {heads.Committee.Epoch.Value}, and prove nothing if its retired keys were stolen.";
        }

        if (spans.Length > 0)
        {
            string later = heads.UnnamedBatches == 0 ? "" : $", apart from {Counted.Batches(heads.UnnamedBatches)} that the heads do not name";
            yield return $"Its messages existed by {TimeOf(heads.ExistedBy)}{later}.";
        }

        if (heads.PurgedUpTo > 0)
        {
            yield return $"The topic's owner has purged it. That deleted the streams that their publishers had dated until {TimeOf(heads.PurgedUpTo)}.";
        }

        foreach (SlotsSkipped gap in heads.Deleted.Take(RangesShown))
        {
            yield return $"Retention has deleted batches {gap.First} to {gap.Floor.Preceding} of stream {gap.Stream.ToString()[..8]}.";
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

        if (heads.Promise is { } promise)
        {
            int earlier = spans.Count(span => !promise.Covers(span.Header.Incarnation));
            string term = $"The topic is append-only {TopicPromise.TermOf(promise)}";
            string start = Incarnation.TimeOf(promise.FirstCounter) == 0
                ? "began after the last restore"
                : $"their publishers have dated from {TimeOf(promise.FirstCounter)}";
            yield return promise.FirstCounter == 0 ? $"{term}."
                : $"{term}, in the streams that {start}." + (earlier == 0 ? "" : $" That leaves out {earlier:N0} of these streams.");
            if (HasLost)
            {
                yield return "The heads do not show whether the deleted messages came before that promise.";
            }
        }
    }

    public void Write(Utf8JsonWriter fields)
    {
        fields.WriteBoolean("whole", heads.IsWhole);
        fields.WriteBoolean("purged", HasLost);
        fields.WriteBoolean("appendOnly", IsAppendOnly);
        fields.WriteStartObject("heads");
        fields.WriteString("asOf", heads.AsOf.UtcDateTime);
        fields.WriteString("existedBy", heads.ExistedBy.UtcDateTime);
        fields.WriteString("deletedBy", heads.DeletedBy.UtcDateTime);
        fields.WriteNumber("epoch", heads.Committee.Epoch.Value);
        fields.WriteBoolean("retired", heads.IsRetired);
        Signers.Write(fields, "signers", _cluster, heads.Witnesses);
        Signers.Write(fields, "dissenters", _cluster, heads.Dissenters);
        fields.WriteStrings("unconfirmed", heads.Unconfirmed.Select(stream => stream.ToString()));
        fields.WriteNumber("unnamedBatches", heads.UnnamedBatches);
        fields.WriteNumber("purgedUpTo", heads.PurgedUpTo);
        fields.WriteObjects("deleted", heads.Deleted, gap =>
        {
            fields.WriteString("stream", gap.Stream.ToString());
            fields.WriteNumber("first", gap.First.Value);
            fields.WriteNumber("last", gap.Floor.Preceding.Value);
        });
        if (heads.Promise is { } promise)
        {
            fields.WriteNumber("appendOnlyFrom", promise.FirstCounter);
        }

        if (heads.Promise?.Age is { } age)
        {
            fields.WriteNumber("appendOnlySeconds", age.TotalSeconds);
        }

        fields.WriteEndObject();
    }
}
