using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Grpc.Core;

namespace Bft.Node;

/// <summary>Who is at the other end of a call, proven for this call alone.</summary>
internal sealed class AuthenticatedCaller(PublicKey client, WitnessIndex? peer, ConnectionLimiter limiter)
{
    public PublicKey Client { get; } = client;

    /// <summary>The client is this witness; null for others.</summary>
    public WitnessIndex? Peer { get; } = peer;

    /// <summary>The settings and the committee under which the session was opened, without the directory.</summary>
    public ClusterFile? Cluster { get; init; }

    /// <summary>D8: the open calls of the caller's party, if there are parties.</summary>
    public SharedLimit.Share? Calls { get; init; }

    /// <summary>Counts an offence against the key, whoever else has a session on the same connection.</summary>
    /// <exception cref="RpcException">That was one too many: the call ends.</exception>
    public void Offend(double weight, string why)
    {
        limiter.Offend(Client, weight, why);
        Sessions.ThrowIfBanned(limiter, Client);
    }
}
