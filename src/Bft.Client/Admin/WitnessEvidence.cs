using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Client;

/// <summary>The evidence that one witness holds, verified by the client.</summary>
/// <param name="Witness">The witness.</param>
/// <param name="Evidence">At most one piece for each faulty witness or client.</param>
/// <param name="Problem">Why the answer is missing or incomplete. It is null for a complete answer.</param>
public sealed record WitnessEvidence(WitnessIndex Witness, IReadOnlyList<VerifiedEvidence> Evidence, string? Problem)
{
    /// <summary>
    /// Whether the witness answered but refused the client, because its cluster.yaml does not name the key.
    /// </summary>
    public bool IsRefusal { get; init; }

    internal static async Task<WitnessEvidence> AskAsync(WitnessConnection connection, SessionOpener session, ClusterFile cluster, CancellationToken cancellationToken)
    {
        List<VerifiedEvidence> held = [];
        (string? problem, bool isRefusal) = await Question.AskAsync(
            connection, (route, limit) => ReadAsync(route, session, cluster, held, limit), cancellationToken).ConfigureAwait(false);
        return new WitnessEvidence(connection.Witness, held, problem) { IsRefusal = isRefusal };
    }

    private static async Task<string?> ReadAsync(
        Route route, SessionOpener session, ClusterFile cluster, List<VerifiedEvidence> held, CancellationToken cancellationToken)
    {
        EvidenceVerifier verifier = new(cluster.Committee, Ed25519.Instance);
        int offendersMax = cluster.Committee.Size.Count + ((int)cluster.Committee.Epoch.Value * CommitteeSize.Max) + cluster.Clients.Count;
        using AsyncDuplexStreamingCall<IEvidenceRequest, IEvidenceReply> call = route.Client.Evidence(new CallOptions(cancellationToken: cancellationToken));
        await session.OpenAsync(call, route, cancellationToken).ConfigureAwait(false);
        await call.RequestStream.CompleteAsync().ConfigureAwait(false);
        held.Clear();
        while (await call.ResponseStream.MoveNext(cancellationToken).ConfigureAwait(false))
        {
            if (call.ResponseStream.Current is not EvidenceFrame frame)
            {
                continue;
            }

            if (!verifier.TryVerify(frame.Proof.Span, out VerifiedEvidence? verified, out RejectReason reason))
            {
                return $"The witness sent evidence that fails verification: {reason}.";
            }

            if (held.Count == offendersMax || held.Exists(known => known.Offender == verified.Offender))
            {
                return "The witness sent more than one piece of evidence about one key.";
            }

            held.Add(verified);
        }

        return null;
    }
}
