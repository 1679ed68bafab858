using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>
/// Creates a subscription: starts its loop, determines its start position, and initialises a new cursor file.
/// </summary>
internal static class SubscriptionFactory
{
    public static async Task<Subscription> SubscribeAsync(
        IReadOnlyList<WitnessConnection> connections, Session session, Committee committee, Topic topic, SubscriptionOptions options, CursorFile? cursor, Action<ClientNotice> notify,
        Action<Subscription> onDisposed, CancellationToken cancellationToken)
    {
        bool isNew = cursor?.Store.IsNew ?? true;
        bool isFromNow = isNew && options.From == StartFrom.Latest;
        if (cursor is not null && isNew && !isFromNow)
        {
            await cursor.BeginAsync(options.StartAt ?? new Cursor(topic)).ConfigureAwait(false);
        }

        SubscriberLoop loop = new(connections, session, committee, topic, options, cursor?.Store, notify);
        CancellationTokenSource ending = new();
        Task running = Task.Run(() => loop.RunAsync(ending.Token), CancellationToken.None);
        try
        {
            Cursor start = isFromNow
                ? await loop.StartedFrom.WaitAsync(cancellationToken).ConfigureAwait(false)
                : cursor?.Store.Cursor.Copy() ?? options.StartAt?.Copy() ?? new Cursor(topic);
            if (cursor is not null && isFromNow)
            {
                await cursor.BeginAsync(start).ConfigureAwait(false);
            }

            return new Subscription(topic, committee.Limits, loop, cursor, start, ending, running, onDisposed) { End = options.Until };
        }
        catch
        {
            await ending.CancelAsync().ConfigureAwait(false);
            await running.ConfigureAwait(false);
            ending.Dispose();
            throw;
        }
    }
}
