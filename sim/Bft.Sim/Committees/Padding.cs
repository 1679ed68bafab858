using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>Properly signed batches that no correct witness has acked, with which a liar pads its inventory.</summary>
/// <remarks>Their key is a stranger's, or that of a conspiring publisher, which the policies admit.</remarks>
internal sealed class Padding(SimulatedCluster cluster)
{
    private const int DrawsPerEpochMax = 4;

    private readonly Dictionary<Digest, SignedBatch> _batches = [];
    private readonly List<(Epoch Epoch, List<BatchRef> Batches)> _draws = [];

    public BatchFrame? Find(Digest? batch) => batch is { } digest && _batches.TryGetValue(digest, out SignedBatch? signed) ? new BatchFrame(signed) : null;

    /// <summary>Returns a few batches, or enough to reach or to exceed a share if the limits are small.</summary>
    public List<BatchRef> Draw(Epoch epoch, ref Lot lot)
    {
        if (_draws.FindAll(draw => draw.Epoch == epoch) is { Count: >= DrawsPerEpochMax } earlier)
        {
            return lot.Of(earlier).Batches;
        }

        Party? publisher = lot.Below(3) == 0 ? cluster.All.OfType<ConspiringPublisher>().FirstOrDefault() : null;
        ISigner signer = publisher is null ? cluster.Stranger : cluster.SignerOf(publisher);
        int share = cluster.Plan.UncertifiedSlotsMax;
        List<BatchRef> batches = [];
        StreamHeader? stream = null;
        for (int left = cluster.Plan.HasSmallLimits ? lot.Of([3, share, share + 10, share + 10]) : 3; left > 0; left--)
        {
            // Several batches in one stream may be rivals in a slot, or may leave a slot empty.
            stream = stream is null || lot.Below(8) == 0 ? NewStream(signer, ref lot) : stream;
            Sequence slot = new((ulong)lot.Below(3 * Math.Min(cluster.Plan.WindowSlots, 8)));
            BodyDescription description = Branch.BodyOf(cluster, BitConverter.GetBytes(lot.Bits()), out byte[] body);
            BatchStatement statement = BatchStatement.Create(stream, slot, slot.IsFirst ? Ancestor.None : Ancestor.Previous(stream.Id.Digest), description);
            _batches[statement.Digest] = new SignedBatch(statement.Bytes, signer.Sign(statement.Bytes.Span), body);
            batches.Add(statement.Reference);
        }

        _draws.Add((epoch, batches));
        return batches;
    }

    private StreamHeader NewStream(ISigner signer, ref Lot lot) =>
        new(cluster.Cluster, signer.PublicKey, new Topic("topic-padding"), new Incarnation(1, lot.Bits()));
}
