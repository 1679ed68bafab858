using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Storage;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Dials other witnesses, by TLS or over their sockets on this host, and says hello with this witness's key.</summary>
internal sealed class PeerDialer(NodeIdentity identity, EdgeLimits limits, ILogger log, TimeProvider time, Uri? proxy = null)
{
    private readonly LocalSocket?[] _sockets = new LocalSocket?[CommitteeSize.Max];

    /// <summary>A channel to a peer. It dials with the first call.</summary>
    public PeerChannel ChannelTo(WitnessIndex peer)
    {
        WitnessEntry entry = EntryOf(peer);
        return new PeerChannel(identity, entry, SocketOf(entry), limits, proxy);
    }

    /// <summary>The peer's host and port, as cluster.yaml has them now.</summary>
    public string AddressOf(WitnessIndex peer) => identity.Cluster.EntryOf(peer)?.Address.Authority ?? "";

    /// <summary>Opens the session on a call to a peer.</summary>
    /// <exception cref="RpcException">The peer refused, or is not there.</exception>
    /// <exception cref="TimeoutException">It did not answer in time.</exception>
    public async Task OpenAsync<TRequest, TReply>(AsyncDuplexStreamingCall<TRequest, TReply> call, PeerChannel channel)
        where TRequest : class, IFrame
        where TReply : class, IFrame
    {
        ChallengeFrame challenge = await NextAsync<TReply, ChallengeFrame>(call.ResponseStream);
        OtherClusterException.ThrowIfOther(challenge, identity.Committee.Cluster);
        (Committee known, Ed25519Signer signer) = (identity.Committee, identity.Signer);
        if (challenge.Epoch.Value > known.Epoch.Value)
        {
            throw Learn(known, challenge);
        }

        HelloStatement statement = new(known.Cluster, signer.PublicKey, channel.Peer, channel.Pin, challenge.Nonce);
        HelloFrame hello = new(signer.PublicKey, statement.Sign(signer))
        {
            Epoch = known.Epoch,
            NextChange = known.At(new Epoch(challenge.Epoch.Value + 1))?.Proof!.Encode(),
        };
        await call.RequestStream.WriteHelloAsync(hello, CancellationToken.None);
        try
        {
            await NextAsync<TReply, WelcomeFrame>(call.ResponseStream);
        }
        catch (RpcException refused) when (refused.Trailers.Get(StatusTrailers.OtherEpoch) is not null)
        {
            throw new RedialException("The peer is moving to a new committee.");
        }

        // Witnesses that start together find one another's addresses sooner or later than their sockets.
        if (!channel.IsLocal && SocketOf(EntryOf(channel.Peer)) is { Path: var path })
        {
            throw new RedialException($"The peer's socket {path} is now available; reconnecting through it.");
        }
    }

    private WitnessEntry EntryOf(WitnessIndex peer) =>
        identity.Cluster.EntryOf(peer) ?? throw new RpcException(new Status(StatusCode.Unavailable, $"Witness {peer} is no longer listed in cluster.yaml."));

    /// <summary>E1: verifies the peer's longer chain. Returns the reason why the call ends, which it does in either case.</summary>
    private RpcException Learn(Committee known, ChallengeFrame challenge)
    {
        if (!known.TryFollow(challenge.Chain.Span, Ed25519.Instance, out Committee? newest, out RejectReason reason) || newest == known)
        {
            return new RpcException(new Status(StatusCode.DataLoss, $"The peer's chain of committees is invalid: {RejectSentence.Of(reason)}."));
        }

        identity.OnLearned(newest);
        return new RedialException("The peer knows a newer committee.");
    }

    /// <summary>The peer's, as cluster.yaml has it now; null when there is none on this host that is of use.</summary>
    private LocalSocket? SocketOf(WitnessEntry peer)
    {
        // It remembers what was of no use, so it is the same one as long as the path is.
        ref LocalSocket? socket = ref _sockets[peer.Index.Value];
        if (socket?.Path != peer.Socket)
        {
            socket = peer.Socket is { } path ? new LocalSocket(path, why => log.PeerSocketUnusable(peer.Index.Value, path, why)) : null;
        }

        return socket?.IsThere() == true ? socket : null;
    }

    private async Task<TFrame> NextAsync<TReply, TFrame>(IAsyncStreamReader<TReply> replies)
        where TReply : class, IFrame
        where TFrame : class
    {
        bool any;
        try
        {
            any = await replies.MoveNext(CancellationToken.None).WaitAsync(limits.HelloTimeout, time);
        }
        catch (TimeoutException late)
        {
            throw new TimeoutException(
                $"Timed out after {limits.HelloTimeout.TotalSeconds:0.#} s waiting for the peer to answer. Check its "
                + "address, and the firewalls on the way.", late);
        }

        return any && replies.Current is IFrame and TFrame frame
            ? frame
            : throw new RpcException(new Status(StatusCode.Internal,
                $"The peer did not send the expected {typeof(TFrame).Name} while opening the session."));
    }

    /// <summary>The peer works, but must be dialled again: through its socket, or in a new epoch.</summary>
    internal sealed class RedialException(string why) : RpcException(new Status(StatusCode.Unavailable, why));
}
