using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>E6: limits what one peer's inventory can make this witness record in one take-over.</summary>
/// <remarks>
/// A correct witness holds no more uncertified batches of a publisher than all members together had room for (C3), so that
/// is a peer's share for each publisher that the policy admits. Anybody can make a key, so all others have one room together.
/// The batches below a peer's tips are not bounded like that. They have a share of their own, so that they crowd out no open batch.
/// </remarks>
internal sealed class KeepShares(Committee previous, KnownStreams streams, NodeLimits limits)
{
    // bound: two for each peer, with each publisher that a policy admits
    private readonly Dictionary<(WitnessIndex Peer, PublicKey? Publisher, bool IsOfTip), Share> _shares = [];
    private readonly long[] _extras = new long[CommitteeSize.Max];

    /// <summary>Charges a batch to a peer's share, if it fits. It counts until its slot is stored.</summary>
    public bool TryTake(WitnessIndex peer, VerifiedStatement original, bool isOfTip, bool withBody, long tick)
    {
#if PLANTED
        if (Planted.Is("padding-unbounded"))
        {
            return true;
        }
#endif
        StreamHeader header = original.Statement.Header;
        PublicKey? publisher = streams.Policy?.Invoke(header) == true ? header.Publisher : default(PublicKey?);
        if (!_shares.TryGetValue((peer, publisher, isOfTip), out Share? share))
        {
            _shares.Add((peer, publisher, isOfTip), share = new Share(publisher is null ? 1 : previous.Size.Count, limits));
        }

        if (!share.HasRoom(withBody) && tick >= share.RefundAt)
        {
            share.Refund(streams);
            share.RefundAt = tick + limits.FetchAfterTicks;
        }

        return share.TryAdd(original, withBody);
    }

    /// <summary>Counts an original that exceeds the peer's share, and returns the number of ticks before the peer is asked again.</summary>
    /// <remarks>
    /// A correct peer may name such originals too, because a faulty one made it reserve them. Refusing them could stop the
    /// take-over, so they are taken ever more slowly.
    /// </remarks>
    public long TakeExtra(WitnessIndex peer) => 1 + (_extras[peer.Value]++ / limits.UncertifiedSlotsMax);

    private sealed class Share(long rooms, NodeLimits limits)
    {
        private readonly List<(BatchRef Batch, int Bytes)> _charged = []; // bound: the share
        private long _bytes;

        public long RefundAt { get; set; }

        public bool HasRoom(bool withBody) =>
            _charged.Count < rooms * limits.UncertifiedSlotsMax && (!withBody || _bytes / rooms < limits.UncertifiedBytesMax);

        public bool TryAdd(VerifiedStatement original, bool withBody)
        {
            if (!HasRoom(withBody))
            {
                return false;
            }

            _charged.Add((original.Reference, withBody ? original.Statement.Body.Length : 0));
            _bytes += _charged[^1].Bytes;
            return true;
        }

        public void Refund(KnownStreams streams)
        {
            _charged.RemoveAll(charge => streams.IsStored(charge.Batch));
            _bytes = _charged.Sum(charge => (long)charge.Bytes);
        }
    }
}
