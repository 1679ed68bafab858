namespace Bft.Amqp.Tests.Clients;

public enum Target
{
    Gateway,
    RabbitMQ,
}

/// <summary>The base of the tests in which an unmodified client library gets nothing but a broker's address.</summary>
public abstract class ClientTests(Brokers brokers) : BrokerTests(brokers)
{
    /// <summary>The long run also asks RabbitMQ, which shows that the tests expect the right things.</summary>
    public static TheoryData<Target> Targets => TestRun.IsLong ? [Target.Gateway, Target.RabbitMQ] : [Target.Gateway];

    /// <summary>The header bft-publisher of every delivery, or "none" if they must not have it.</summary>
    protected static string PublisherOn(Target target) => target == Target.Gateway ? GatewayServer.Identity : "none";

    protected async Task<string> AddressOfAsync(Target target)
    {
        IBroker broker = target == Target.Gateway ? await Brokers.GatewayAsync() : await Brokers.RabbitAsync();
        return $"amqp://guest:guest@127.0.0.1:{broker.Port}/%2F";
    }
}

/// <summary>A test for <see cref="ClientTests.Targets"/> that needs these programs, or files with full paths.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class ClientTheoryAttribute : TheoryAttribute
{
    public ClientTheoryAttribute(params string[] names) =>
        Skip = OutsideProgram.SkipReason(names) ?? (TestRun.IsLong ? RabbitServer.SkipReason : null);
}
