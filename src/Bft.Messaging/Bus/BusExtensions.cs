using Bft.Client;

namespace Bft.Messaging;

/// <summary>Creates a <see cref="MessageBus"/> from a client.</summary>
public static class BusExtensions
{
    /// <summary>Creates a bus that signs with the client's key and keeps its journals and cursors in the client's folder.</summary>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    public static MessageBus CreateBus(this BftClient client, BusOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        return new MessageBus(BusOptions.Checked(options), client, ownsClient: false);
    }
}
