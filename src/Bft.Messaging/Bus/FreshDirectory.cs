using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Finds the names and rights that a bus needs, which may have changed in the directory.</summary>
internal sealed class FreshDirectory(BftClient client, PublisherPool publishers)
{
    private volatile bool _hasLearned;

    /// <summary>Witnesses announce changes only on open calls, and a saved copy of the directory may be of any age.</summary>
    private bool IsFollowing => _hasLearned && publishers.HasOpen;

    public ValueTask LearnPolicyAsync(Topic topic, CancellationToken cancellationToken) =>
        IsFollowing && client.Cluster.MayPublish(topic, client.Identity) ? default : LearnAsync(cancellationToken);

    public async ValueTask LearnAsync(CancellationToken cancellationToken)
    {
        await client.LearnAsync(cancellationToken).ConfigureAwait(false);
        _hasLearned = true;
    }

    /// <summary>Reads the directory if the client's copy may be old, and before any refusal.</summary>
    public async ValueTask<T> ResolveAsync<T>(Func<T> lookUp, CancellationToken cancellationToken)
    {
        try
        {
            if (IsFollowing)
            {
                return lookUp();
            }
        }
        catch (PolicyException) when (client.HasDirectory())
        {
            // The name or the right may be a moment old.
        }

        await LearnAsync(cancellationToken).ConfigureAwait(false);
        return lookUp();
    }
}
