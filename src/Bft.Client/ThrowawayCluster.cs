using System.Security.Cryptography;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Certifies a batch with new keys, for <see cref="BftModelFactory"/>. Verified types can be made in no other way.</summary>
internal static class ThrowawayCluster
{
    private const int Witnesses = 4;

    /// <exception cref="ArgumentException">There is no message, one is invalid, or they do not fit one batch.</exception>
    public static ReceivedBatch Certify(Topic topic, IEnumerable<Message> messages)
    {
        using Ed25519Signer publisher = NewSigner();
        Ed25519Signer[] witnesses = [.. Enumerable.Range(0, Witnesses).Select(_ => NewSigner())];
        try
        {
            Committee committee = new Genesis(
                "fake", new byte[Genesis.NonceLength], witnesses.Select(witness => witness.PublicKey), ClusterLimits.Default).Committee;
            StreamHeader header = new(committee.Cluster, publisher.PublicKey, topic, new Incarnation(1, 0));
            BatchVerifier batches = new(committee.Cluster, committee.Limits, Ed25519.Instance);
            AckVerifier acks = new(committee, Ed25519.Instance, Witnesses);
            if (batches.TryVerify(Sign(header, messages, publisher), out VerifiedBatch? batch, out RejectReason reason)
                && acks.TryVerify(Certificate(batch.Reference, committee, witnesses, acks), out VerifiedCertificate? certificate, out reason)
                && CertifiedRange.TryVerify(batches, certificate, [SignedStatement.From(batch.Statement)], out CertifiedRange? range, out reason))
            {
                return new ReceivedBatch(batch, range);
            }

            throw Unverified(reason);
        }
        finally
        {
            Array.ForEach(witnesses, witness => witness.Dispose());
        }
    }

    private static Ed25519Signer NewSigner() => new(RandomNumberGenerator.GetBytes(Ed25519Signer.SeedLength));

    private static InvalidOperationException Unverified(RejectReason reason) => new($"A batch that was just signed fails verification: {reason}.");

    private static SignedBatch Sign(StreamHeader header, IEnumerable<Message> messages, Ed25519Signer publisher)
    {
        BodyBuilder builder = new(ClusterLimits.Default);
        if (!messages.All(message => builder.TryAdd(message)) || builder.IsEmpty)
        {
            throw new ArgumentException("Give at least one message, and no more than fit one batch.", nameof(messages));
        }

        byte[] body = new byte[builder.BodyLength];
        BatchStatement statement = BatchStatement.Create(header, Sequence.Zero, Ancestor.None, builder.Build(body));
        return new SignedBatch(statement.Bytes, publisher.Sign(statement.Bytes.Span), body);
    }

    private static QuorumCertificate Certificate(BatchRef batch, Committee committee, Ed25519Signer[] witnesses, AckVerifier acks)
    {
        AckStatement ack = new(batch, batch.Sequence);
        MerkleTree tree = new([ack.LeafHash(committee.Cluster, committee.Epoch)]);
        return new QuorumCertificate(batch, committee.Epoch, [.. Enumerable.Range(0, committee.Size.Quorum).Select(EntryOf)]);

        CertificateEntry EntryOf(int witness)
        {
            AckRootStatement root = new(committee.Cluster, committee.Epoch, new WitnessIndex(witness), new Run(1), new Mark(1), 1, tree.Root);
            AckBundle bundle = new(root, root.Sign(witnesses[witness]), [new AckLeaf(ack, 0, tree.PathOf(0))]);
            return acks.TryVerify(bundle, out VerifiedAck[]? verified, out RejectReason reason) ? CertificateEntry.From(verified[0]) : throw Unverified(reason);
        }
    }
}
