using Bft.Cli.Output;

namespace Bft.Cli.Gateways;

internal sealed record PasswordEvent(string Hash) : JsonEvent("password");
