using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>What a witness that lags in a stream gives up, since its peers have deleted it. Rule S3.</summary>
/// <remarks>
/// Bodies first; statements and certificates of the slots skipped are fetched still. When these have gone too it goes on from a certificate right below
/// the lowest statement that is left, by the same counts. Lives as long as the stream is behind, so that who is excluded is so for one catch-up only.
/// </remarks>
internal sealed class Skipping(Committee[] committees, WitnessIndex self, StreamWitness witness)
{
    // E6: during a take-over, the floors are counted in the old committee and in the new one, each by itself.
    private readonly (Committee Committee, StreamFloors Bodies, StreamFloors Statements)[] _counts =
        [.. committees.Select(committee => (committee, new StreamFloors(committee), new StreamFloors(committee)))];

    private readonly VerifiedCertificate?[] _proofs = new VerifiedCertificate?[committees.Max(committee => committee.IndexEnd)];

    /// <inheritdoc cref="StreamFloors.TrustsOne"/>
    public bool TrustsOneFloor { get; set; }

    /// <summary>A peer answered that it stores nothing so high.</summary>
    public void OnLacking(WitnessIndex peer, Sequence slot)
    {
        Sequence? tip = slot.IsFirst ? null : slot.Preceding;
        foreach ((_, StreamFloors bodies, StreamFloors statements) in _counts.Where(count => count.Committee.Set.Contains(peer)))
        {
            bodies.OnTip(peer, tip);
            statements.OnTip(peer, tip);
        }
    }

    /// <summary>A peer named a floor when it was asked for the slot that is missing.</summary>
    /// <param name="peer">Whose floor.</param>
    /// <param name="floor">Its lowest body, or its lowest statement.</param>
    /// <param name="certificate">Its proof.</param>
    /// <param name="isOfStatements">It was asked without bodies.</param>
    /// <param name="isBelieved">Whether the stream may go on from the proof (E8).</param>
    /// <param name="group">The open commit.</param>
    /// <param name="effects">What follows when the floor is accepted.</param>
    public void OnFloor(WitnessIndex peer, Slot floor, VerifiedCertificate certificate, bool isOfStatements, bool isBelieved, CommitGroup group, WitnessEffects effects)
    {
        foreach ((Committee committee, StreamFloors bodies, StreamFloors statements) in _counts.Where(count => count.Committee.Set.Contains(peer)))
        {
            if (Count(isOfStatements ? statements : bodies, committee, peer, floor, certificate, isOfStatements && isBelieved) is not { } accepted)
            {
                continue;
            }

            if (!isOfStatements)
            {
                witness.SkipTo(accepted, group, effects);
            }
            else if (_proofs.Where(proof => proof?.Batch.Sequence.Following >= accepted).MinBy(proof => proof!.Batch.Sequence) is { } jump)
            {
                witness.JumpTo(jump, group, effects);
            }
        }
    }

    /// <returns>The floor that is accepted, if any.</returns>
    private Sequence? Count(StreamFloors floors, Committee committee, WitnessIndex peer, Slot floor, VerifiedCertificate certificate, bool mayJump)
    {
        Sequence missing = witness.FirstMissing;
        if (floors.FloorOf(peer) is { } named && named == missing && floor.Sequence > named)
        {
            // R4: it does not serve the slot that it named.
            floors.OnUnserved(peer);
        }

        if (!floors.OnFloor(peer, floor, certificate))
        {
            return null;
        }

        if (mayJump && certificate.Batch.Sequence.Following == floor.Sequence)
        {
            _proofs[peer.Value] = certificate;
        }

        // A member is itself among those that lack the slot.
        if (committee.Set.Contains(self))
        {
            floors.OnTip(self, witness.StoredTip?.Sequence);
        }

        floors.TrustsOne = TrustsOneFloor;
        return floors.Accepted(missing);
    }
}
