using Bft.Protocol.Model;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Wire.Dialing;

/// <summary>A witness belongs to another cluster. It has the status that the witness would answer a hello with.</summary>
internal sealed class OtherClusterException(ClusterId own, ClusterId seen) : RpcException(new Status(
    StatusCode.Unauthenticated,
    $"{Beginning} {seen}, but this cluster.yaml has the cluster id {own}. The name, nonce, witness keys "
    + "and limits must be the same in every copy of cluster.yaml; `bft check` prints a copy's id."))
{
    private const string Beginning = "The witness has the cluster id";

    /// <summary>Recognises this exception's text, for code that is given only the reason why a call ended.</summary>
    public static bool Describes(string reason) => reason.StartsWith(Beginning, StringComparison.Ordinal);

    /// <summary>Stops before the hello, whose signature the witness would count as an offence.</summary>
    public static void ThrowIfOther(ChallengeFrame challenge, ClusterId own)
    {
        if (challenge.Cluster is { } seen && seen != own)
        {
            throw new OtherClusterException(own, seen);
        }
    }
}
