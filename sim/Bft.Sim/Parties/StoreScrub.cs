using Bft.Node;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Sim;

/// <summary>A witness's scrub, some blocks a tick; and what gives it work.</summary>
internal sealed class StoreScrub(SimulatedDisk disk, Journal journal, BatchStore store)
{
    private const int BlocksPerTick = 4;
    private readonly Scrub _scrub = new(disk, journal, store);

    /// <summary>Rounds that are over.</summary>
    public int Rounds { get; private set; }

    public void OnTick(Action<Scrubbed> found)
    {
        for (int i = 0; i < BlocksPerTick; i++)
        {
            Scrubbed step = Next();
            if (step.Bytes == 0)
            {
                Rounds++;
                return;
            }

            if (step.Fault is not null)
            {
                found(step);
            }
        }
    }

    /// <summary>Flips a bit of a statement, body or certificate that is stored, in a segment that nothing is written to any more.</summary>
    public static bool TryRot(WitnessParty witness, Journal journal, IEnumerable<WitnessParty> correctPeers, ref Lot lot)
    {
        StreamLog[] logs = [.. witness.Store.Streams.Where(log => log.End > log.FirstKept)];
        if (logs.Length == 0)
        {
            return false;
        }

        StreamLog log = lot.Of(logs);
        JournalPosition at = PlaceOf(log, ref lot);
        if (at.Segment >= journal.DurableSegment || at.Length == 0 || IsOnlyCertificate(at, log, correctPeers))
        {
            return false;
        }

        if (journal.IsEvicted(at.Segment))
        {
            witness.Bucket.Rot(journal.Tier!.Manifest.KeyOf(at.Segment), at.Offset, ref lot);
        }
        else
        {
            witness.Disk.FlipBit($"{at.Segment:D16}.journal", at.Offset, at.Length, ref lot);
        }

        return true;
    }

    private Scrubbed Next()
    {
        using StoreWaiting waiting = StoreWaiting.Allow();
        return _scrub.Next();
    }

    /// <summary>A certificate may hold a faulty witness's secret ack, so the loss of its only copy is beyond the model.</summary>
    private static bool IsOnlyCertificate(JournalPosition at, StreamLog log, IEnumerable<WitnessParty> correctPeers)
    {
        Sequence copied = correctPeers.Select(peer => peer.Store.TryFind(log.Header.Id, out StreamLog? copy) ? copy.End : default)
            .Append(log.FirstKept).Max();
        StoredRange? range = log.RangeFrom(copied);
        while (range is { } uncopied && uncopied.Certificate != at)
        {
            range = log.RangeFrom(uncopied.To.Following);
        }

        return range is not null;
    }

    private static JournalPosition PlaceOf(StreamLog log, ref Lot lot)
    {
        StreamIndex index = log.Index;
        if (lot.Below(4) == 0)
        {
            return index.Certificates[lot.Below((int)index.Certificates.Count)].Position;
        }

        Sequence sequence = new(index.First.Value + (ulong)lot.Below((int)index.Slots.Count));
        StoredSlot slot = index[sequence];
        return lot.Below(3) == 0 || slot.BodyLength == 0 || sequence < log.Floor ? slot.Statement(log.StatementLength) : slot.Body(log.StatementLength);
    }
}
