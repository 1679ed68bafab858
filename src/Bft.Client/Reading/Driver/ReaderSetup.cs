using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>What every part of a <see cref="ReaderDriver"/> is given.</summary>
/// <param name="Committee">The witnesses.</param>
/// <param name="Scheme">Verifies their signatures.</param>
/// <param name="Topic">What is read.</param>
/// <param name="Options">Valid options, whose start and end are positions.</param>
/// <param name="Chance">A random number. It spreads readers over the witnesses, and their redials over time.</param>
/// <param name="Outputs">Does what is decided.</param>
internal sealed record ReaderSetup(
    Committee Committee, ISignatureScheme Scheme, Topic Topic, SubscriptionOptions Options, ulong Chance, ICallOutputs Outputs);
