using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>Whatever a correct receiver delivers without a gap makes an export that verifies, whoever has published it.</summary>
/// <remarks>As in <see cref="ReceiptTrials"/>, the product's verifier is what is tried here, and judges nothing else.</remarks>
internal sealed class ExportTrials(SimulatedCluster cluster) : Checker
{
    /// <summary>So few that the reader forgets proofs.</summary>
    private const int WaitingMax = 3;

    private readonly SortedDictionary<int, List<ReceivedBatch>> _delivered = [];
    private readonly BatchVerifier _bodies = new(cluster.Cluster, cluster.Committee.Limits, cluster.Scheme);

    public override string Name => "authenticity";

    public override bool HoldsBeyondModel => false;

    public override void OnDelivered(int receiver, ReceivedBatch delivery, bool isPossibleRepeat)
    {
        // The receiver gives the body's memory back, so the export needs a copy.
        if (!_bodies.TryVerifyBody(delivery.Batch.Statement, delivery.Batch.Body.ToArray(), null, out VerifiedBatch? copy, out _))
        {
            return;
        }

        // R2 lets a linked stream begin right after its target, and only there does the reader compare the link.
        _delivered.TryAdd(receiver, []);
        List<ReceivedBatch> batches = _delivered[receiver];
        int target = batches.FindIndex(earlier => IsLinkTo(copy.Statement.Statement, earlier.Batch.Statement.Statement));
        batches.Insert(target < 0 ? batches.Count : target + 1, delivery with { Batch = copy });
    }

    public override void OnCrashed(int party) => Verify(party);

    public override void OnSkipped(int receiver, Skipped skipped) => Verify(receiver);

    public override void OnPurgeLearned(int receiver, ulong counter, IReadOnlyList<StreamId> gone) => Verify(receiver);

    public override void OnEnd()
    {
        foreach (int receiver in _delivered.Keys.ToArray())
        {
            Verify(receiver);
        }
    }

    private static bool IsLinkTo(BatchStatement batch, BatchStatement target) => batch.Ancestor is { Kind: AncestorKind.Link } link
        && target.Header.Publisher == batch.Header.Publisher && target.Header.Incarnation == link.Incarnation && target.Sequence == link.Sequence;

    private void Verify(int receiver)
    {
        if (!_delivered.Remove(receiver, out List<ReceivedBatch>? batches))
        {
            return;
        }

        using MemoryStream file = new();
        ExportWriter writer = new(file, cluster.Cluster, Facts.TopicOf(receiver))
        {
            Proofs = new WaitingProofs(WaitingMax),
            Scheme = cluster.Scheme,
        };
        foreach (ReceivedBatch batch in batches)
        {
            writer.Write(new DeliveredBatch(batch, 0, isRedelivery: false, cluster.Committee.Limits));
        }

        writer.Complete();
        file.Position = 0;
        ExportReader reader = new(file, cluster.Committee, cluster.Scheme) { Proofs = new WaitingProofs(WaitingMax) };
        int read = 0;
        while (reader.ReadNext() is not null)
        {
            read++;
        }

        if (reader.Problems.Count > 0 || read != batches.Count)
        {
            string problems = string.Join(' ', reader.Problems.Select(problem => problem.Description));
            Fail($"A true export of {NameOf(receiver)} is rejected, with {read} of {batches.Count} batches. {problems}", receiver);
        }
    }
}
