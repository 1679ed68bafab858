using Bft.Cli.Output;

namespace Bft.Cli.Dev;

internal sealed record ReadyEvent(string File, string? Context, string Dashboard, string Mqtt, string Http, string? Amqp)
    : JsonEvent("ready");
