using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>"From now on": behind the highest tip that f + 1 of n − f witnesses have reached, stream by stream: one alone may show a stream of another topic, or a slot above one that is never certified.</summary>
/// <remarks>A witness has shown all it has when it says nothing (a heartbeat), or shows a stream again. Bounded by what is really certified in the topic: a tip is verified when it comes.</remarks>
internal sealed class LatestTips(Committee committee, AckVerifier verifier)
{
    private readonly OrderedDictionary<StreamId, QuorumCertificate>[] _tips = [.. Enumerable.Range(0, committee.IndexEnd).Select(_ => new OrderedDictionary<StreamId, QuorumCertificate>())]; // by witness
    private readonly HashSet<(WitnessIndex, StreamId)> _ofEndedCalls = []; // bound: the tips
    private readonly Slot[]?[] _firstLists = new Slot[]?[committee.IndexEnd]; // each witness's tips when its list was complete
    private WitnessSet _complete;

    public bool IsComplete => _complete.Count >= committee.Size.Responsive;

    /// <summary>The tips shown so far.</summary>
    public IEnumerable<(WitnessIndex From, QuorumCertificate Tip)> Shown => committee.Members.SelectMany(from => _tips[from.Value].Values.Select(tip => (from, tip)));

    /// <summary>It has shown all that it has.</summary>
    public bool HasAllOf(WitnessIndex witness) => _complete.Contains(witness);

    /// <summary>Streams that it has shown.</summary>
    public int CountOf(WitnessIndex witness) => _tips[witness.Value].Count;

    /// <summary>R4: tells whether the witness's next digest covers a tip. After a purge, a new call lists fewer streams.</summary>
    public bool IsOfPresentCall(WitnessIndex witness, StreamId stream) => !_ofEndedCalls.Contains((witness, stream));

    /// <summary>Its call is over: if it had not shown all, it begins anew.</summary>
    public void OnClosed(WitnessIndex witness)
    {
        if (!HasAllOf(witness))
        {
            _tips[witness.Value].Clear();
        }

        _ofEndedCalls.UnionWith(_tips[witness.Value].Keys.Select(stream => (witness, stream)));
    }

    /// <summary>False when the tip proves nothing.</summary>
    public bool OnTip(WitnessIndex from, QuorumCertificate tip)
    {
        if (!verifier.TryVerify(tip, out _, out _))
        {
            return false;
        }

        _ofEndedCalls.Remove((from, tip.Batch.Stream));
        if (!_tips[from.Value].TryAdd(tip.Batch.Stream, tip))
        {
            _tips[from.Value][tip.Batch.Stream] = tip;
            OnHeartbeat(from);
        }

        return true;
    }

    public void OnHeartbeat(WitnessIndex from)
    {
        _complete = _complete.With(from);
        _firstLists[from.Value] ??= [.. _tips[from.Value].Values.Select(tip => tip.Batch.Slot)];
    }

    /// <summary>Drops all that a witness has shown. After a purge, its old list names streams that no other has.</summary>
    public void Forget(WitnessIndex witness)
    {
        _complete = _complete.Without(witness);
        _firstLists[witness.Value] = null;
        _tips[witness.Value].Clear();
    }

    /// <summary>R11: returns what f + 1 witnesses have reached, once that covers the first lists of n − f. Otherwise null.</summary>
    /// <remarks>The witnesses go on showing their tips, and what a correct one has listed reaches the others (W8).</remarks>
    public Cursor? FindQuorumEnd(Topic topic)
    {
        if (!IsComplete)
        {
            return null;
        }

        Cursor end = ToCursor(topic);
        return QuorumEnd.IsCovered(committee.Size, _firstLists, end) ? end : null;
    }

    public Cursor ToCursor(Topic topic)
    {
        Cursor cursor = new(topic);
        foreach (IGrouping<StreamId, QuorumCertificate> tips in Shown.Select(shown => shown.Tip).GroupBy(tip => tip.Batch.Stream))
        {
            if (tips.OrderByDescending(tip => tip.Batch.Sequence).ElementAtOrDefault(committee.Size.FaultyMax) is { } tip)
            {
                // E9: a certificate of an earlier epoch may be forged, so its digest is not compared with what follows.
                cursor.Set(tip.Batch.Stream, new CursorPosition(tip.Batch.Sequence.Following, tip.Epoch == committee.Epoch ? tip.Batch.Digest : default));
            }
        }

        return cursor;
    }
}
