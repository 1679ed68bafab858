using System.Runtime.CompilerServices;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Node;

/// <summary>Counts the messages of streams when somebody asks, and remembers the sums. Thread-safe.</summary>
/// <remarks>The index holds no counts, so the first question after a start reads each statement once.</remarks>
internal sealed class MessageCounts
{
    private const ulong SlotsPerSum = 256;

    private readonly ConditionalWeakTable<StreamLog, Tally> _tallies = []; // bound: the stored streams

    /// <summary>Returns the messages in the slots from one up to below another.</summary>
    /// <param name="log">The stream.</param>
    /// <param name="from">The first slot, at or above the floor.</param>
    /// <param name="end">The end of the stream.</param>
    /// <param name="deadline">A timestamp of the system's clock. What is not read by then is estimated.</param>
    public (long Messages, bool IsEstimate) Count(StreamLog log, Sequence from, Sequence end, long deadline)
    {
        if (from >= end)
        {
            return (0, false);
        }

        Tally tally = _tallies.GetOrAdd(log, static _ => new Tally());
        lock (tally)
        {
            try
            {
                tally.ReadOn(log, end.Value, deadline);
                if (tally.Next >= end.Value && tally.TrySumBelow(log, from.Value, deadline, out long below))
                {
                    return (tally.Total - below, false);
                }
            }
            catch (StoreDamageException)
            {
                // The statement was deleted meanwhile, is being repaired, or is only in the object store.
            }

            double average = tally.Average ?? (log.TipStatement() is { } tip ? MessagesIn(log, tip) : 1);
            return ((long)(average * (end.Value - from.Value)), true);
        }
    }

    private static int MessagesIn(StreamLog log, ulong slot) =>
        log.Bodiless.Pass(new Sequence(slot)).Value > slot ? 0 : MessagesIn(log, log.ReadStatement(new Sequence(slot)));

    private static int MessagesIn(StreamLog log, SignedStatement original) =>
        BatchStatement.TryParse(log.Header.Cluster, original.Bytes.Span, out BatchStatement? statement, out _)
            ? statement.Body.MessageCount
            : 0;

    private sealed class Tally
    {
        private List<long>? _sums; // the total after each SlotsPerSum slots; bound: 8 bytes for that many
        private ulong _origin;

        public ulong Next { get; private set; }

        public long Total { get; private set; }

        public double? Average => Next == _origin ? null : (double)Total / (Next - _origin);

        public void ReadOn(StreamLog log, ulong end, long deadline)
        {
            if (log.Floor.Value is var floor && floor > Next)
            {
                (_origin, Next, Total, _sums) = (floor, floor, 0, null);
            }

            while (Next < end && TimeProvider.System.GetTimestamp() < deadline)
            {
                Total += MessagesIn(log, Next);
                if ((++Next - _origin) % SlotsPerSum == 0)
                {
                    (_sums ??= []).Add(Total);
                }
            }
        }

        /// <summary>Reads upwards from the slot to the next sum, because the statements below it may be deleted.</summary>
        public bool TrySumBelow(StreamLog log, ulong slot, long deadline, out long sum)
        {
            sum = 0;
            if (slot <= _origin)
            {
                return true;
            }

            int next = (int)((slot - _origin - 1) / SlotsPerSum);
            (ulong above, sum) = next < _sums?.Count ? (_origin + ((ulong)(next + 1) * SlotsPerSum), _sums[next]) : (Next, Total);
            for (; slot < above && TimeProvider.System.GetTimestamp() < deadline; slot++)
            {
                sum -= MessagesIn(log, slot);
            }

            return slot >= above;
        }
    }
}
