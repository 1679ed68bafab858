using System.Runtime.CompilerServices;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;

namespace Bft.Node;

/// <summary>O16: collects the orderers' reports of how far each stream is ordered. It runs on the core's thread.</summary>
/// <remarks>The orderers repeat their reports, so only the position that follows from them is recorded.</remarks>
internal sealed class PlacedSlots
{
    private readonly ConditionalWeakTable<StreamLog, Dictionary<PublicKey, Sequence>> _reports = []; // bound: a charter for each stream

    /// <summary>Takes the report of one of the charter's keys, and returns the slot below which the stream has positions.</summary>
    public Sequence OnReport(StreamLog log, Charter charter, PublicKey orderer, Sequence end)
    {
        Dictionary<PublicKey, Sequence> reports = _reports.GetOrCreateValue(log);
        reports[orderer] = end;
        Sequence placed = OrderHolds.PlacedEnd(charter, reports);
        foreach ((PublicKey key, Sequence reported) in reports)
        {
            if (reported <= placed || charter.IndexOf(key) < 0)
            {
                reports.Remove(key);
            }
        }

        if (reports.Count == 0)
        {
            _reports.Remove(log);
        }

        return placed;
    }
}
