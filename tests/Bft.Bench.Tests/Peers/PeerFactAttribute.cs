using Bft.Bench.Peers;

namespace Bft.Bench.Tests.Peers;

/// <summary>A test that runs a peer's servers.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class PeerFactAttribute : ProgramFactAttribute
{
    /// <param name="package">Debian's name of it.</param>
    public PeerFactAttribute(string package) =>
        Skip = OutsideProgram.SkipReason(package, (package == "nats-server" ? NatsServers.Program : RabbitNodes.Program) is not null);
}
