using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>What a witness that is behind gives up of a stream, since its peers have deleted it. Rule S3.</summary>
/// <remarks>B4: in a closed stream it gives up only the slots that it lacks, because the floor may be one liar's.</remarks>
internal sealed class GivenUp(SlotWindow window, IWholeWitness witness)
{
    private VerifiedCertificate? _jump; // until it is known whose stream it is
    private bool _isFloorRecorded;

    /// <summary>Bodies below it are not waited for.</summary>
    public Sequence BodiesFrom { get; private set; }

    /// <summary>B4: what the stream's header must show once it is known, or else nothing is given up.</summary>
    public Predicate<StreamHeader>? Condition { get; set; }

    /// <summary>One above all that a jump gives up; null when there is none to come.</summary>
    public Sequence? JumpEnd => _jump?.Batch.Sequence.Following;

    /// <returns>False when it is no higher than the last one.</returns>
    public bool TryRaiseFloor(Sequence floor)
    {
        if (floor <= BodiesFrom)
        {
            return false;
        }

        BodiesFrom = floor;
        _isFloorRecorded = false;
        return true;
    }

    /// <summary>Statements and certificates have gone too; the chain goes on from this certificate.</summary>
    public void JumpTo(VerifiedCertificate certificate) => _jump = certificate;

    /// <summary>Slots below the floor are stored without their bodies, as far as their statements are known.</summary>
    public void SkipBodies(WitnessEffects effects)
    {
        for (Sequence sequence = window.FirstMissing; sequence < BodiesFrom; sequence = sequence.Following)
        {
            if (window.Find(sequence) is not { Covered: { } covered } slot || slot.StatementOf(covered) is not { } statement)
            {
                return;
            }

            if (!_isFloorRecorded && !KeepsStored(statement.Statement.Header))
            {
                _isFloorRecorded = true;
                effects.Records.Add(new FloorRecord(statement.Statement.Header, BodiesFrom));
            }

            if (!slot.IsCoveredRecorded)
            {
                slot.Fetched = statement;
                slot.IsFetchedRecorded = true;
                effects.Records.Add(new SkippedRecord(statement));
            }
        }
    }

    /// <summary>Performs the jump, if there is one.</summary>
    /// <returns>The certificate whose batch is the tip once its record is durable; null when nothing changed.</returns>
    public VerifiedCertificate? Jump(StreamHeader header, WitnessEffects effects)
    {
        if (_jump is not { } jump)
        {
            return null;
        }

        _jump = null;
        if (jump.Batch.Sequence < window.RecordedEnd)
        {
            return null;
        }

        window.Certified(jump.Batch.Sequence);
        window.Recorded(jump.Batch);
        effects.Records.Add(new JumpRecord(header, jump) { KeepsStored = KeepsStored(header) });
        return jump;
    }

    private bool KeepsStored(StreamHeader header) =>
#if PLANTED
        !Crypto.Planted.Is("restore-trusts-one-floor") &&
#endif
        witness.Committee.HasClosed(header.Incarnation);
}
