using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Compatibility.Tests;

/// <summary>Produces one fault for each kind of evidence.</summary>
internal static class Faults
{
    /// <summary>Continues two copies of one journal, so that the client "faulty" signs two batches for slot 1.</summary>
    public static async Task PublishTwiceAsync(ClusterFolder folder, CancellationToken cancellationToken)
    {
        Topic topic = new("payments");
        (string original, string copy) = (folder.PathOf("faulty-original"), folder.PathOf("faulty-copy"));
        await using (BftClient client = folder.Connect("faulty", data: original))
        {
            Publisher publisher = await client.OpenPublisherAsync(topic, cancellationToken: cancellationToken);
            await publisher.PublishAsync(new Message("balance 5"u8.ToArray()), cancellationToken);
        }

        Folders.Copy(original, copy);
        await using BftClient firstClient = folder.Connect("faulty", data: original);
        await using BftClient secondClient = folder.Connect("faulty", data: copy);
        Publisher first = await firstClient.OpenPublisherAsync(topic, cancellationToken: cancellationToken);
        Publisher second = await secondClient.OpenPublisherAsync(topic, cancellationToken: cancellationToken);
        while (first.Stream is null || second.Stream is null)
        {
            await Task.Delay(50, cancellationToken);
        }

        Task both = Task.WhenAll(
            first.PublishAsync(new Message("pay 5 to Bob"u8.ToArray()), cancellationToken).AsTask(),
            second.PublishAsync(new Message("pay 5 to Carol"u8.ToArray()), cancellationToken).AsTask());
        await both.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Signs acks for two batches in one slot with the key of witness 3. No released witness does that.</summary>
    public static Evidence AcknowledgeTwice(Committee committee, BatchRef batch)
    {
        using Ed25519Signer signer = FixtureKeys.Signer("witness-3");
        return new WitnessEquivocation(Ack(batch, 1), Ack(batch with { Digest = Sha256.Hash("another batch"u8) }, 2));

        AckWithChain Ack(BatchRef acked, ulong mark)
        {
            AckStatement leaf = new(acked, acked.Sequence);
            MerkleTree tree = new([leaf.LeafHash(committee.Cluster, committee.Epoch)]);
            AckRootStatement root = new(
                committee.Cluster, committee.Epoch, new WitnessIndex(3), new Run(1), new Mark(mark), 1, tree.Root);
            return new AckWithChain(new AckBundle(root, root.Sign(signer), [new AckLeaf(leaf, 0, tree.PathOf(0))]), []);
        }
    }
}
