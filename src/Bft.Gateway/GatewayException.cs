using Bft.Client;

namespace Bft.Gateway;

/// <summary>The gateway cannot start, because this machine refuses something. The message says what to do.</summary>
internal sealed class GatewayException(string message, Exception? cause = null) : BftException(message, cause);
