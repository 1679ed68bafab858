using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>H2: reads the rounds of heads in an export, and compares them with its batches. A method fails for a bad record.</summary>
internal sealed class HeadRecords(ExportAudit audit, ISignatureScheme scheme)
{
    private readonly SortedDictionary<StreamId, HeadEntry> _list = []; // bound: the streams of a head
    private readonly List<ListedHead> _heads = []; // bound: the members
    private readonly Dictionary<uint, RoundSummary> _summaries = []; // by epoch; bound: the rounds
    private (HeadRound Round, RoundSummary Summary)? _complete; // the last round, if no batch has followed it
    private int _rounds;

    /// <summary>Whether a round has begun and not ended.</summary>
    public bool IsInRound { get; private set; }

    public bool MayEnd => _rounds == 0 || _complete is not null;

    public void OnBatch() => _complete = null;

    /// <summary>Returns what the heads of the whole file say, or null if it has none.</summary>
    public ExportCompleteness? OnEnd(Committee chain) =>
        _complete is var (round, summary) ? new ExportCompleteness(round, summary, [.. audit.Streams], chain) : null;

    public bool TryAddEntries(ReadOnlySpan<byte> bytes, ClusterId cluster, Topic topic)
    {
        if (bytes.Length > HeadEntry.PartMax * HeadEntry.Length || HeadEntry.ParseAll(bytes, cluster, topic) is not [_, ..] entries)
        {
            return false;
        }

        IsInRound = true;
        foreach (HeadEntry entry in entries)
        {
            if (entry.End.IsFirst)
            {
                _list.Remove(entry.Id);
            }
            else
            {
                _list[entry.Id] = entry;
            }
        }

        return _list.Count <= SignedHead.StreamsMax;
    }

    public bool TryAddHead(ReadOnlySpan<byte> bytes, Committee chain, Topic topic)
    {
        if (SignedHead.Parse(bytes) is not { } head || head.Topic != topic || !head.IsSigned(chain, scheme))
        {
            return false;
        }

        if (_heads is [.., { Head: var last }] && (last.Witness >= head.Witness || last.Epoch != head.Epoch || last.Nonce != head.Nonce))
        {
            return false;
        }

        IsInRound = true;
        _heads.Add(new ListedHead(head, [.. _list.Values]));
        return head.Lists(_heads[^1].Entries);
    }

    public bool TryEndRound(bool isComplete, Committee chain, long offset)
    {
        if (_heads is [] || chain.At(_heads[0].Head.Epoch) is not { } committee || _heads.Count < committee.Size.Responsive
            || ++_rounds > ExportFormat.RoundsMax)
        {
            return false;
        }

        HeadRound round = new(committee, _heads);
        _heads.Clear();
        IsInRound = false;
        _summaries.TryAdd(committee.Epoch.Value, new RoundSummary());
        _summaries[committee.Epoch.Value].Add(round, audit.Streams);
        _complete = isComplete ? (round, Compare(round, offset)) : null;
        return true;
    }

    private RoundSummary Compare(HeadRound round, long offset)
    {
        // Stolen keys of an earlier committee must not excuse a gap or confirm a batch in the name of this one.
        RoundSummary summary = _summaries.Where(epoch => epoch.Key >= round.Committee.Epoch.Value)
            .Aggregate(new RoundSummary(), (all, epoch) => all.Add(epoch.Value));
        foreach ((StreamId stream, SlotRange slots) in summary.MissingOf(round, audit.RangeOf))
        {
            audit.AddGap(stream, slots.First, slots.End, offset);
        }

        // Stolen keys of an earlier committee can certify another history, which the present members do not store.
        IEnumerable<Slot> replaced = round.Heads.SelectMany(one => one.Entries)
            .Where(entry => entry.End == audit.RangeOf(entry.Id).End && (audit.LastDigestOf(entry.Id) ?? entry.Tip) != entry.Tip)
            .CountBy(entry => new Slot(entry.Id, entry.End.Preceding))
            .Where(heads => heads.Value >= round.Committee.Size.OneCorrect).Select(heads => heads.Key);
        foreach (Slot slot in replaced.Take(ExportAudit.ProblemsMax))
        {
            audit.Report(ExportProblemKind.Altered, slot, offset, $"The {ExportAudit.NameOf(slot)} is not the one that the witnesses' heads name.");
        }

        return summary;
    }
}
