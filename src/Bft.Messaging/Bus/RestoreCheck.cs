using Bft.Client;

namespace Bft.Messaging.Internal;

/// <summary>B5: stops a consumer that has run through a restore. It would release messages whose copies or progress are lost.</summary>
internal sealed class RestoreCheck(BftClient client)
{
    private readonly CancellationToken _restored = client.NextRestore;

    /// <exception cref="MessagingStateException">The cluster was restored since this object was made.</exception>
    public void ThrowIfRestored()
    {
        if (_restored.IsCancellationRequested)
        {
            throw new MessagingStateException(
                "The cluster was restored from backups while this consumer ran. Start it again, so that it reads the restored progress.");
        }
    }
}
