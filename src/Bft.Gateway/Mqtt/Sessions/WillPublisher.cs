using System.Text;
using Bft.Client;

namespace Bft.Gateway;

/// <summary>Publishes a will that is due, unless an earlier run has done that or the device has spoken since.</summary>
internal sealed class WillPublisher(
    MessageMap messages, EarlierMessages earlier, TopicWriter writer, TopicSet feeds, RetainedStore retained, NameMap names,
    Access access, BftClient client, IFencing fencing, StateLock stateLock, RunLifetime lifetime, Monitoring monitoring,
    TimeProvider time)
{
    /// <summary>The tags of the last run's wills that no feed has read. The state's lock guards it.</summary>
    private readonly HashSet<string> _unread = new(StringComparer.Ordinal); // bound: the saved wills

    public void OnLeftOver(Will will) => _unread.Add(will.Tag);

    public void Forget(Will will) => _unread.Remove(will.Tag);

    public void OnRead(Entry entry)
    {
        if (_unread.Count > 0 && entry.FindHeader(Will.Header) is { } tag && client.IsOwn(entry.Publisher))
        {
            _unread.Remove(Encoding.ASCII.GetString(tag.Span));
        }
    }

    /// <summary>Returns false if the will is left to the next run. The caller must not hold the lock.</summary>
    public async Task<bool> TryFinishAsync(Will will)
    {
        try
        {
            if (!await fencing.IsStillActiveAsync(lifetime.Stopped))
            {
                return false; // The device may be connected to the next run by now, which has the will too.
            }

            if (!will.IsLeftOver || !await IsOutdatedAsync(will))
            {
                await PublishAsync(will);
            }
        }
        catch (Exception error) when (lifetime.Stopped.IsCancellationRequested
            && error is BftException or OperationCanceledException or ObjectDisposedException)
        {
            return false;
        }
        catch (Exception error) when (error is BftException or IOException or MqttRefusal or TooManyTopicsException)
        {
            monitoring.OnRefused($"'{will.ClientId}'", $"Its will was not published. {error.Message}");
        }

        return true;
    }

    private async Task PublishAsync(Will will)
    {
        if (will.ToPublication(messages, access.Find(will.User) ?? new User(will.User, [], [])) is not { } publication)
        {
            return;
        }

        await writer.Prepare(publication.Topic).WaitAsync(lifetime.Stopped);
        PublishTicket ticket = await writer.SendAsync(publication, lifetime.Stopped);

        // A stop ends this wait too, by closing the publisher.
        writer.OnCertified(await ticket.Certified);
        using CancellationTokenSource limit = time.StartTimeout(PublishPackets.SettleTimeout, lifetime.Stopped);
        await feeds.WhenCurrentAsync([publication.Topic.Name], limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>
    /// The last run may have sent the will just before its end. Or the device has moved to another gateway meanwhile, and
    /// its status there must stand.
    /// </summary>
    private async Task<bool> IsOutdatedAsync(Will will)
    {
        string[] topics = names.Resolve(will.Name) is var (topic, _) ? [topic.Name] : [];
        await feeds.WaitUntilAsync(() => feeds.AreReady(topics), lifetime.Stopped);
        await Task.WhenAll(topics.Select(name => earlier.WhenReadAsync(new(name)))).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        using (stateLock.Enter())
        {
            return !_unread.Contains(will.Tag) || (will.IsRetained && retained.Find(will.Name) is { } status
                && !client.IsOwn(status.Publisher) && status.Envelope.Time > will.Since);
        }
    }
}
