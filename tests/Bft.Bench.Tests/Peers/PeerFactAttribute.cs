using Bft.Bench.Peers;

namespace Bft.Bench.Tests.Peers;

/// <summary>A test that runs a peer's servers.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class PeerFactAttribute : ProgramFactAttribute
{
    /// <param name="package">The name of its package.</param>
    public PeerFactAttribute(string package) => Skip = package == "nats-server"
        ? OutsideProgram.SkipReason(package, NatsServers.Program is not null)
        : OutsideProgram.SkipReason($"{package} 4 or later", RabbitNodes.Program is not null);
}
