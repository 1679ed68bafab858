using Bft.Protocol.Roles;
using Bft.Protocol.Witnessing;

namespace Bft.Node;

/// <summary>More bytes have arrived on the connection of a running fetch.</summary>
internal sealed class FetchBytesInput(FetchOrder order, long bytes) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.OnFetchBytes(order, bytes);
}
