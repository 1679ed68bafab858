using System.Diagnostics.CodeAnalysis;
using System.Net;
using Bft.Client;
using Microsoft.Extensions.DependencyInjection;

namespace Bft.Gateway;

/// <summary>What a process knows of a protocol before any run has made it.</summary>
/// <param name="Option">The option of the command line that sets its address.</param>
/// <param name="Address">Where it listens, or null.</param>
internal sealed record ProtocolEntry(string Option, IPEndPoint? Address)
{
    /// <inheritdoc cref="IProtocol.HasLastingConnections"/>
    public required bool HasLastingConnections { get; init; }

    /// <inheritdoc cref="IProtocol.CheckSettings"/>
    public required Action<BftClient, GatewayOptions> CheckSettings { get; init; }

    /// <summary>Adds the protocol and its parts to those of a run.</summary>
    public required Action<IServiceCollection> AddTo { get; init; }

    public static ProtocolEntry Of<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] T>(
        string option, IPEndPoint? address)
        where T : class, IProtocol => new(option, address)
        {
            HasLastingConnections = T.HasLastingConnections,
            CheckSettings = T.CheckSettings,
            AddTo = parts =>
            {
                T.AddParts(parts);
                parts.AddSingleton<T>();
                parts.AddSingleton(run => new ServedProtocol(run.GetRequiredService<T>(), option, address));
            },
        };
}

/// <summary>A run's instance of a protocol, and where it listens.</summary>
internal sealed record ServedProtocol(IProtocol Protocol, string Option, IPEndPoint? Address);
