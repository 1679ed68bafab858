using Bft.Crypto;
using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Receiving;

/// <summary>R4: the tip lists of the witnesses that are watched, as each told its own.</summary>
/// <remarks>Bounded: at most <see cref="ReceiverOptions.StreamsMax"/> streams per witness. A list with more is no longer compared with its digest.</remarks>
internal sealed class WatchedTips(Committee committee, int streamsMax)
{
    /// <summary>For what one witness alone shows another is watched once in so many looks.</summary>
    private const int DoubtPasses = 3;

    private readonly TipList?[] _lists = new TipList?[committee.IndexEnd];
    private long _passes;

    /// <summary>A witness named a tip, true or not: whether it is, the certificate says.</summary>
    public void OnTip(WitnessIndex from, BatchRef tip)
    {
        TipList list = _lists[from.Value] ??= new TipList();
        if (list.Count <= streamsMax)
        {
            list.Set(tip);
        }
    }

    /// <summary>A witness says that its list is complete, and what its digest is. False when that is not the list that it told.</summary>
    public bool IsAsTold(WitnessIndex from, Digest digest)
    {
        TipList list = _lists[from.Value] ??= new TipList();
        return list.Count > streamsMax || list.ToDigest() == digest;
    }

    public bool IsWatched(WitnessIndex witness) => _lists[witness.Value] is not null;

    /// <summary>It is watched no more: the next time it tells all anew.</summary>
    public void Forget(WitnessIndex from) => _lists[from.Value] = null;

    /// <summary>Null: the stream is not in the witness's list.</summary>
    public Sequence? TipOf(WitnessIndex witness, StreamId stream) => _lists[witness.Value]?.TipOf(stream)?.Sequence;

    /// <summary>A list that lacks what others proved a while ago, and what nobody serves yet, is no list to rely on.</summary>
    /// <param name="streams">All that are followed.</param>
    /// <param name="effects">Gets the witnesses whose lists are such.</param>
    public void FindBehind(IReadOnlyCollection<ReceivedStream> streams, ReceiverEffects effects)
    {
        _passes++;
        for (int i = 0; i < _lists.Length; i++)
        {
            WitnessIndex witness = new(i);
            if (_lists[i] is not null && streams.Any(stream => stream.IsWithheld && stream.StoredBefore is { } stored && !(TipOf(witness, stream.Id) >= stored)))
            {
                effects.Behind.Add(witness);
            }
        }

        foreach (ReceivedStream stream in streams)
        {
            if (stream.AloneBefore is { } alone && alone >= stream.Missing && stream is { IsWithheld: false } && stream.Doubts < _lists.Length && _passes % DoubtPasses == 0 && effects.Behind.Count == 0)
            {
                // Perhaps those that are watched beside a liar have yet to catch up. Seldom, and not for ever: it may be of another topic.
                stream.Doubts++;
                int lacking = Array.FindIndex(_lists, list => list is not null && !(list.TipOf(stream.Id)?.Sequence >= alone));
                if (lacking >= 0)
                {
                    effects.Behind.Add(new WitnessIndex(lacking));
                }
            }

            stream.Doubts = stream.IsBehind ? stream.Doubts : 0;
            stream.AloneBefore = stream is { IsBehind: true, IsWithheld: false } ? stream.Certified : null;
            stream.StoredBefore = stream.IsBehind ? stream.Stored : null;
        }
    }
}
