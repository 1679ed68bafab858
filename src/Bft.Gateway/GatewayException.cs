using Bft.Client;

namespace Bft.Gateway;

/// <summary>The gateway cannot start, because this machine refuses something. The message says what to do.</summary>
internal sealed class GatewayException(string message, Exception? cause = null) : BftException(message, cause)
{
    public static GatewayException CannotListen(Exception error, string option) =>
        new($"{error.Message.TrimEnd('.')}. Choose another address with {option}.", error);
}

/// <summary>The run has ended, because it is superseded or cut off. A standby then waits again.</summary>
internal sealed class RunEndedException(string reason) : Exception(reason)
{
    /// <summary>Whether a restore has ended it instead. Every process then begins a new run.</summary>
    public bool IsRestore { get; init; }
}

/// <summary>The gateway has stopped, because a newer process with the same key has taken over.</summary>
internal sealed class GatewayReplacedException() : BftException(
    "a newer gateway with the same key has taken over, so this one has stopped. Do not start it again while that one runs. "
    + "Gateways that serve side by side need a key each.");
