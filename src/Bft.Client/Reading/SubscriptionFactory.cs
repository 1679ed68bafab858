using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>
/// Creates a subscription: starts its loop, determines its start position, and initialises a new cursor file.
/// </summary>
internal static class SubscriptionFactory
{
    public static async Task<Subscription> SubscribeAsync(
        CommitteeTracker committees, Topic topic, SubscriptionOptions options, CursorFile? cursor, Action<ClientNotice> notify,
        Action<Subscription> onDisposed, CancellationToken cancellationToken)
    {
        bool isNew = cursor?.Store.IsNew ?? true;
        bool isFromNow = isNew && options.From == StartFrom.Latest;
        if (cursor is not null && isNew && !isFromNow)
        {
            await cursor.BeginAsync(options.StartAt ?? new Cursor(topic)).ConfigureAwait(false);
        }

        CommitteeView view = committees.Current;
        SubscriberLoop loop = new(view.Connections, view.Session, view.Committee, topic, options, cursor?.Store, notify) { Committees = committees };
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

            return new Subscription(topic, view.Committee.Limits, loop, cursor, start, ending, running, onDisposed)
            {
                End = options.Until,
                Directory = topic == ClusterDirectory.Topic ? null : committees.Directory,
                OnPurged = PurgeHandlerOf(options, notify),
                UnconfirmedTips = options.UnconfirmedTips,
            };
        }
        catch
        {
            await ending.CancelAsync().ConfigureAwait(false);
            await running.ConfigureAwait(false);
            ending.Dispose();
            throw;
        }
    }

    public static Action<TopicPurged, bool> PurgeHandlerOf(SubscriptionOptions options, Action<ClientNotice> notify) => (purge, isNews) =>
    {
        options.OnPurged?.Invoke(purge);
        if (isNews && options is { IsTailSearch: false, ExpectsGaps: false })
        {
            notify(purge);
        }
    };
}
