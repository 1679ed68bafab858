using System.Text;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Storage;
using Bft.Wire;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;

namespace Bft.Cli.Demo;

/// <summary>A publisher that equivocates: its key signs two batches for one slot.</summary>
/// <remarks>
/// The second batch is signed and sent without the library. Even with a copied journal, the library would move to a new
/// stream or stop as soon as it heard of the first batch (P6, P7).
/// </remarks>
internal static class DoubleSigning
{
    private const int WindowBytes = 64 * 1024;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <summary>Gets one payment certified, and offers another for its slot to a witness that has signed the first.</summary>
    /// <returns>Both originals.</returns>
    public static async Task<Evidence> CommitAsync(DemoCluster demo, Topic topic, CancellationToken cancellationToken)
    {
        await using BftClient client = demo.Connect(DemoCluster.Liar);
        await using Publisher publisher = await client.OpenPublisherAsync(topic, cancellationToken: cancellationToken);
        CertifiedBatch opening = (await publisher.PublishAsync(Text("opening balance 5,000\n"), cancellationToken)).Batch;
        PublishedMessage first = await publisher.PublishAsync(Text("pay 5,000 to Bob\n"), cancellationToken);

        using SecretBytes seed = KeyFile.Load(demo.Folder.ClientKey(DemoCluster.Liar));
        using Ed25519Signer signer = new(seed.Span);
        SignedBatch second = SignAfter(opening, Text("pay 5,000 to Carol\n"), demo.File, signer);
        WitnessIndex signatory = first.Batch.Certificate.Certificate.Entries[0].Witness;
        WitnessEntry witness = demo.File.Witnesses.Single(entry => entry.Index == signatory);
        SignedStatement shown = await OfferAsync(second, witness, demo.File, signer, cancellationToken);
        return new PublisherEquivocation(shown, new SignedStatement(second.Statement, second.Signature));
    }

    private static SignedBatch SignAfter(CertifiedBatch previous, Message message, ClusterFile cluster, Ed25519Signer signer)
    {
        BodyBuilder builder = new(cluster.Limits);
        _ = builder.TryAdd(message);
        byte[] body = new byte[builder.BodyLength];
        Ancestor ancestor = Ancestor.Previous(previous.Certificate.Batch.Digest);
        BatchStatement statement =
            BatchStatement.Create(previous.Header, previous.Sequence.Following, ancestor, builder.Build(body));
        return new(statement.Bytes, BatchVerifier.Sign(statement, signer, body, null).Statement.Signature, body);
    }

    /// <summary>Returns the original with which the witness refuses the batch (W3).</summary>
    private static async Task<SignedStatement> OfferAsync(
        SignedBatch batch, WitnessEntry witness, ClusterFile cluster, Ed25519Signer signer, CancellationToken cancellationToken)
    {
        using PinnedChannel channel = new(witness.Address, pin => pin == witness.Pin, new ChannelSettings
        {
            ConnectTimeout = Timeout,
            MessageBytesMax = FrameLimits.MessageBytesMax(cluster.Limits),
            WindowBytes = WindowBytes,
        });
        using AsyncDuplexStreamingCall<IPublishRequest, IPublishReply> call = new WitnessClient(channel.Calls)
            .Publish(new CallOptions(deadline: TimeProvider.System.GetUtcNow().UtcDateTime + Timeout, cancellationToken: cancellationToken));
        try
        {
            await foreach (IPublishReply reply in call.ResponseStream.ReadAllAsync(cancellationToken))
            {
                switch (reply)
                {
                    case ChallengeFrame challenge:
                        HelloStatement hello =
                            new(cluster.Committee.Cluster, signer.PublicKey, witness.Index, witness.Pin, challenge.Nonce);
                        HelloFrame frame = new(signer.PublicKey, hello.Sign(signer));
                        await call.RequestStream.WriteAsync(frame, cancellationToken);
                        break;
                    case WelcomeFrame:
                        await call.RequestStream.WriteAsync(new BatchFrame(batch), cancellationToken);
                        break;
                    case RefusalFrame { Reason: RefusalReason.Conflict, Original: { } original }:
                        return original;
                }
            }
        }
        catch (RpcException) when (cancellationToken.IsCancellationRequested)
        {
            throw new OperationCanceledException(cancellationToken);
        }

        throw new InvalidOperationException("the witness did not report the conflicting batch.");
    }

    private static Message Text(string text) => new(Encoding.UTF8.GetBytes(text));
}
