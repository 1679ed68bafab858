using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>A client of one cluster. Depend on this interface where tests should replace <see cref="BftClient"/>.</summary>
/// <remarks><see cref="BftModelFactory"/> makes the values that a fake returns.</remarks>
public interface IBftClient : IAsyncDisposable
{
    /// <summary>The public key that the client signs with.</summary>
    PublicKey Identity { get; }

    /// <summary>The cluster.yaml that the client was created with.</summary>
    ClusterFile Cluster { get; }

    /// <summary>Opens a publisher. It continues the stream in its journal or a released one, or begins a new stream.</summary>
    /// <exception cref="ObjectDisposedException">The client was disposed.</exception>
    /// <exception cref="PublishRefusedException">The client's cluster.yaml does not let it publish in the topic.</exception>
    /// <exception cref="Bft.Storage.DiskException">The journal's folder cannot be used.</exception>
    Task<IPublisher> OpenPublisherAsync(Topic topic, PublisherOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Subscribes to a topic.</summary>
    /// <remarks>
    /// The call returns at once, except that <see cref="StartFrom.Latest"/> waits until n − f witnesses have answered.
    /// While no witness can be reached, the subscription keeps trying and tells <see cref="BftClientOptions.OnNotice"/>.
    /// </remarks>
    /// <exception cref="ObjectDisposedException">The client was disposed.</exception>
    /// <exception cref="SubscriptionException">The client may not read the topic, or its cursor is in use.</exception>
    /// <exception cref="Bft.Storage.DiskException">The cursor's folder cannot be used.</exception>
    Task<ISubscription> SubscribeAsync(Topic topic, SubscriptionOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Asks all witnesses for their status, in parallel.</summary>
    /// <returns>One result for each witness, in the order of their indexes.</returns>
    Task<WitnessHealth[]> GetStatusAsync(CancellationToken cancellationToken = default);

    /// <summary>Asks all witnesses for the evidence of faults that they hold, in parallel, and verifies it.</summary>
    /// <returns>One result for each witness, in the order of their indexes.</returns>
    Task<WitnessEvidence[]> GetEvidenceAsync(CancellationToken cancellationToken = default);
}
