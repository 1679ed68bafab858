using System.Text;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Google.Protobuf;
using V1 = Bft.Wire.V1;

namespace Bft.Messaging;

/// <summary>Q1: signs what a member sends through one tunnel, and believes only what a member has signed for that tunnel.</summary>
internal sealed class FrameSigner(MessageBus bus, JoinFrame tunnel)
{
    private const int HeadBytes = PublicKey.Length + Signature.Length;

    private readonly Digest _context =
        Sha256.Hash(Encoding.UTF8.GetBytes($"{bus.Client.Cluster.Committee.Cluster}\0{tunnel.Group.Name}\0{tunnel.Jobs.Name}"));

    private BftClient Client => bus.Client;

    public byte[] Sign(GroupFrame frame)
    {
        V1.GroupMessage message = GroupFrameCodec.ToMessage(frame);
        if (frame is Answer answer)
        {
            JobProofs.Add(message.Answer, answer);
        }

        byte[] payload = new byte[HeadBytes + message.CalculateSize()];
        message.WriteTo(payload.AsSpan(HeadBytes));
        Client.Identity.CopyTo(payload);
        Client.Committees.Current.Session.Signer.Sign(StatementOf(payload.AsSpan(HeadBytes))).CopyTo(payload.AsSpan(PublicKey.Length));
        return payload;
    }

    /// <summary>Returns null unless a present member has signed a valid frame.</summary>
    public (PublicKey Sender, GroupFrame Frame)? Verify(ReadOnlySpan<byte> payload, JobProofs proofs)
    {
        if (payload.Length < HeadBytes)
        {
            return null;
        }

        PublicKey sender = new(payload[..PublicKey.Length]);
        if (!Client.Cluster.MayPublish(tunnel.Group, sender) || !Client.Cluster.MayRead(tunnel.Jobs, sender)
            || !Ed25519.Instance.Verify(sender, StatementOf(payload[HeadBytes..]), new Signature(payload[PublicKey.Length..HeadBytes])))
        {
            return null;
        }

        return GroupFrameCodec.TryParse(payload[HeadBytes..], proofs.Verify) is { } frame ? (sender, frame) : null;
    }

    private byte[] StatementOf(ReadOnlySpan<byte> message)
    {
        byte[] statement = [.. StatementTag.Group, .. new byte[2 * Digest.Length]];
        _context.CopyTo(statement.AsSpan(StatementTag.Group.Length));
        Sha256.Hash(message).CopyTo(statement.AsSpan(^Digest.Length));
        return statement;
    }
}
