using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>G10: lets a topic's feed read what earlier runs had in flight, before this run publishes it again. Thread-safe.</summary>
internal sealed class EarlierMessages(
    BftClient client, TopicSet feeds, TopicWriter writer, StateLock stateLock, RunLifetime lifetime, TimeProvider time)
{
    /// <summary>P7: a publisher that opens finishes the batches which only one witness has, but does not say when.</summary>
    private static readonly TimeSpan FinishTime = TimeSpan.FromSeconds(1);

    private readonly Dictionary<Topic, Task> _reads = []; // bound: the limit on topics

    /// <summary>The task fails if the witnesses do not answer, and the next call then tries again.</summary>
    public Task WhenReadAsync(Topic topic) => stateLock.Locked(() =>
    {
        if (feeds.Find(topic) is not { IsBarred: false } feed)
        {
            return Task.CompletedTask;
        }

        return _reads.GetValueOrDefault(topic) is { IsFaulted: false, IsCanceled: false } begun
            ? begun
            : _reads[topic] = Task.Run(() => ReadAsync(feed), CancellationToken.None);
    });

    private async Task ReadAsync(TopicFeed feed)
    {
        await writer.OpenAsync(feed.Topic, lifetime.Stopping);
        await Task.Delay(FinishTime, time, lifetime.Stopping);
        Cursor end = await client.GetHeadAsync(feed.Topic, lifetime.Stopping);
        await stateLock.Locked(() => feed.ReadUpToAsync(end, lifetime.Stopping));
    }
}
