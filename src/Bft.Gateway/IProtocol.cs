using System.Net;
using Bft.Client;
using Microsoft.Extensions.DependencyInjection;

namespace Bft.Gateway;

/// <summary>A protocol that the gateway speaks to its clients. <see cref="Protocols"/> lists them.</summary>
/// <remarks>
/// Each run makes a new instance, so a standby that takes over or a restore needs nothing of a protocol. Its constructor
/// names the parts that it needs, such as <see cref="TopicSet"/>, <see cref="TopicWriter"/>, <see cref="StateStore"/> and
/// <see cref="Access"/>, and must not use them yet. A protocol without an address is loaded too, because what it saved in
/// earlier runs may still need messages. The run calls the methods in the order in which they stand here.
/// </remarks>
internal interface IProtocol
{
    /// <summary>Whether its clients stay connected. Protocols that answer single requests get fewer descriptors.</summary>
    static virtual bool HasLastingConnections => true;

    /// <summary>Says why it cannot serve yet, or is null. The listeners and /readyz wait for that.</summary>
    string? WhyStarting => null;

    /// <summary>Throws if the gateway must not start. It is called before the process displaces another.</summary>
    static virtual void CheckSettings(BftClient client, GatewayOptions options)
    {
    }

    /// <summary>Adds its own classes of which a run has one.</summary>
    static virtual void AddParts(IServiceCollection parts)
    {
    }

    /// <summary>Restores its saved state, and begins to listen to the feeds and the holds. The state's lock is taken.</summary>
    /// <remarks>No feed has read yet. Nothing is committed before all protocols are loaded, so an exception changes nothing.</remarks>
    void Load();

    /// <summary>Does its background work. The stop waits for the task, and a failure ends the run.</summary>
    Task RunAsync() => Task.CompletedTask;

    /// <summary>Opens its address, if it has one.</summary>
    /// <exception cref="IOException">The address is taken, or is not this machine's.</exception>
    Task<IListener> ListenAsync(IPEndPoint address, ConnectionBudget budget);

    /// <summary>Frees what is idle or has expired. It is called every few seconds, without the lock.</summary>
    void Tidy()
    {
    }

    /// <summary>Publishes what its clients have left behind. They have gone, and the writer and the feeds still work.</summary>
    Task FinishAsync() => Task.CompletedTask;

    /// <summary>Makes its last changes while the writer closes. The run's last commit follows.</summary>
    Task CloseAsync() => Task.CompletedTask;
}
