using System.Collections.Concurrent;
using Bft.Client;
using Bft.Protocol.Membership;
using Bft.ServiceDefaults;

namespace Bft.Cli.Clusters;

/// <summary>The witnesses that have lately said that they cannot read what they store. Thread-safe.</summary>
internal sealed class UnreadableRecords(TimeProvider time)
{
    /// <summary>A reader asks each witness again within this time, so an older report is of damage that was repaired.</summary>
    private const long LastingMs = 15_000;

    private readonly ConcurrentDictionary<WitnessIndex, (RecordUnreadable Report, long AtMs)> _last = new();
    private readonly ConcurrentDictionary<WitnessIndex, FailureCauses> _causes = new();

    /// <summary>Returns whether the user should be told of it.</summary>
    public bool Add(RecordUnreadable report)
    {
        long nowMs = time.MonotonicMs;
        _last[report.Witness] = (report, nowMs);
        return _causes.GetOrAdd(report.Witness, static _ => new FailureCauses()).IsNews(report.Reason, nowMs);
    }

    public bool IsReportedBy(WitnessIndex witness) => Recent().Any(report => report.Witness == witness);

    /// <summary>Says why reading stands still, if more than f witnesses report that about one topic. Otherwise null.</summary>
    public string? Explain(CommitteeSize size)
    {
        if (Recent().GroupBy(report => report.Topic).FirstOrDefault(topic => topic.Count() >= size.OneCorrect) is not { } reports)
        {
            return null;
        }

        string witnesses = string.Join(", ", reports.Select(report => report.Witness.Value).Order());
        return $"'{reports.Key}' cannot be read whole, because its records are damaged or unreadable at the witnesses "
            + $"{witnesses}. Their logs name the files. See 'Damage' in docs/reference/operations.md.";
    }

    private IEnumerable<RecordUnreadable> Recent() =>
        _last.Values.Where(last => time.MonotonicMs - last.AtMs < LastingMs).Select(last => last.Report);
}
