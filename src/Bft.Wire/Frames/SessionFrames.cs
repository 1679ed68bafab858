using System.Buffers;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>Opens a session: the client's first message on each duplex call.</summary>
/// <param name="Client">Who the client is.</param>
/// <param name="Signature">Over the <see cref="Bft.Protocol.Verification.HelloStatement"/> with the nonce of the challenge.</param>
internal sealed record HelloFrame(PublicKey Client, Signature Signature)
    : IPublishRequest, ISubscribeRequest, IFetchRequest, IEvidenceRequest, IStatusRequest, IListRequest, IExchangeRequest, ITunnelRequest
{
    /// <summary>The newest epoch that the caller knows.</summary>
    public Epoch Epoch { get; init; }

    /// <summary>From a peer to a witness that is behind: the certified change that it lacks first. Otherwise it is empty.</summary>
    public ReadOnlyMemory<byte> NextChange { get; init; }

    FrameKind IFrame.Kind => FrameKind.Hello;

    void IFrame.Write(ref FieldWriter writer)
    {
        writer.Key(1, Client);
        writer.Signature(2, Signature);
        writer.Number(3, Epoch.Value);
        writer.Bytes(4, NextChange.Span);
    }

    internal static HelloFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        ReadOnlySequence<byte> client = default, signature = default, change = default;
        int epoch = 0;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref client) || reader.Bytes(2, ref signature) || reader.Number(3, ref epoch) || reader.Bytes(4, ref change);
        }

        return reader.IsWhole && client.TryKey(out PublicKey key) && signature.TrySignature(out Signature value)
            && change.TryOptional(1, Committee.ChainLengthMax, out ReadOnlyMemory<byte> next)
            ? new HelloFrame(key, value) { Epoch = new Epoch((uint)epoch), NextChange = next }
            : null;
    }
}

/// <summary>The server's first message on each duplex call.</summary>
/// <param name="Nonce">32 random bytes, for this call only.</param>
internal sealed record ChallengeFrame(Digest Nonce)
    : IPublishReply, ISubscribeReply, IFetchReply, IEvidenceReply, IStatusReply, IListReply, IExchangeReply, ITunnelReply
{
    /// <summary>The witness's cluster id, which only serves to explain a mismatch.</summary>
    public ClusterId? Cluster { get; init; }

    /// <summary>The newest epoch that the witness knows.</summary>
    public Epoch Epoch { get; init; }

    /// <summary>The certified changes of committee up to that epoch (E1). They are not verified yet.</summary>
    public ReadOnlyMemory<byte> Chain { get; init; }

    FrameKind IFrame.Kind => FrameKind.Challenge;

    void IFrame.Write(ref FieldWriter writer)
    {
        writer.Digest(1, Nonce);
        if (Cluster is { } cluster)
        {
            writer.Digest(2, cluster.Digest);
        }

        writer.Number(3, Epoch.Value);
        writer.Bytes(4, Chain.Span);
    }

    internal static ChallengeFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        ReadOnlySequence<byte> nonce = default, cluster = default, chain = default;
        int epoch = 0;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref nonce) || reader.Bytes(2, ref cluster) || reader.Number(3, ref epoch) || reader.Bytes(4, ref chain);
        }

        return reader.IsWhole && nonce.TryDigest(out Digest value) && (cluster.TryDigest(out Digest id) || cluster.IsEmpty)
            && chain.TryOptional(1, Committee.ChainLengthMax, out ReadOnlyMemory<byte> changes)
            ? new ChallengeFrame(value) { Cluster = cluster.IsEmpty ? null : new ClusterId(id), Epoch = new Epoch((uint)epoch), Chain = changes }
            : null;
    }
}

/// <summary>The session is open.</summary>
internal sealed record WelcomeFrame : IPublishReply, ISubscribeReply, IFetchReply, IEvidenceReply, IStatusReply, IListReply, IExchangeReply, ITunnelReply
{
    private WelcomeFrame()
    {
    }

    public static WelcomeFrame Instance { get; } = new();

    FrameKind IFrame.Kind => FrameKind.Welcome;

    void IFrame.Write(ref FieldWriter writer)
    {
    }

    internal static WelcomeFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
        }

        return reader.IsWhole ? Instance : null;
    }
}
