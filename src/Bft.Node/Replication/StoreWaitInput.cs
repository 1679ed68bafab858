using Bft.Protocol.Roles;
using Bft.Protocol.Witnessing;

namespace Bft.Node;

/// <summary>The peer of a running fetch says that it waits for its object store.</summary>
internal sealed class StoreWaitInput(FetchOrder order, long storeBytes) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.OnStoreWait(order, storeBytes);
}
