namespace Bft.Sim;

/// <summary>
/// A2, H2, O6: once the core has healed, the honest owner gets its promise and its order whatever the others do, every
/// batch gets a position, and its topic can be exported with heads.
/// </summary>
internal sealed class CombinedProgress(CombinedWorld world) : Checker
{
    public override string Name => "proofs";

    public override bool HoldsBeyondModel => false;

    public override bool IsSettled => world.Exporter.IsDone;

    public override void OnEnd()
    {
        if (!world.Owner.IsDone)
        {
            Fail($"The honest owner has never finished its command: {world.Owner.LastFailure ?? "it still waits."}", world.Owner.Id);
        }
        else if (world.IsAtRest && !IsSettled)
        {
            Fail($"The honest topic could not be exported with heads, and in its order if it has one: {world.Exporter.LastFailure}", world.Exporter.Id);
        }
        else if (!IsSettled)
        {
            Fail("A publisher, a command or a change of committee has never finished.");
        }
    }
}
