using Bft.Crypto;
using Bft.Protocol.Roles;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>U2: a consumer's report of how far it is done.</summary>
internal sealed class DoneInput(ConsumerPositions consumers, QueryFrame report, PublicKey sender) : CoreInput
{
    private readonly TaskCompletionSource _taken = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Task Taken => _taken.Task;

    public override void Apply(WitnessRole role, WitnessEffects effects)
    {
        consumers.OnReport(report, sender);
        _taken.SetResult();
    }
}
