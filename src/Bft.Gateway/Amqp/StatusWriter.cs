using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Gateway.Amqp;

/// <summary>Publishes the queues' figures when they change, for `bft queues` and the dashboard.</summary>
internal sealed class StatusWriter(AmqpBroker broker)
{
    private const int IntervalMs = 500;

    /// <summary>A long report is written less often, so that reports take at most 50 kB a second.</summary>
    private const int BytesPerMs = 50;

    private readonly Hub _hub = broker.Hub;
    private readonly Topic _topic = StateTopic.TopicOf(broker.Hub.Client, BuiltInTopics.GatewayStatus);
    private QueueFigures[]? _reported;
    private long _reportedAt;

    private bool MayPublish => _hub.Client.Cluster.MayPublish(_topic, _hub.Client.Identity);

    /// <param name="stopping">Asks for the last report.</param>
    /// <param name="cancellationToken">Gives up.</param>
    public async Task RunAsync(CancellationToken stopping, CancellationToken cancellationToken)
    {
        if (!MayPublish)
        {
            _hub.Monitoring.Log.StatusNotPublished(_topic.Name);
        }

        await broker.Restored.WaitAsync(stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (!stopping.IsCancellationRequested)
        {
            int bytes = await ReportAsync(isRunning: true, cancellationToken);
            await _hub.Time.PauseAboutAsync(TimeSpan.FromMilliseconds(Math.Max(IntervalMs, bytes / BytesPerMs)), stopping);
        }

        // After a takeover, the newer process reports.
        await (broker.State.Displaced.IsCompleted || _reported is null
            ? Task.CompletedTask
            : ReportAsync(isRunning: false, cancellationToken));
    }

    private QueueFigures[] Collect() =>
    [
        .. broker.Feeds.SelectMany(feed => feed.Host.Topology.AllQueues
            .Where(queue => !queue.Name.StartsWith(Topology.ReplyQueue, StringComparison.Ordinal))
            .Select(queue => new QueueFigures(
                feed.Options.Name, WireText.ToUnicode(queue.Name), queue.IsSaved, queue.Store.Ready,
                queue.Unacked + queue.Delayed.Count, queue.Consumers.All.Count))),
    ];

    private async Task<int> ReportAsync(bool isRunning, CancellationToken cancellationToken)
    {
        QueueFigures[] queues = _hub.StateLock.Locked(Collect);
        bool isDue = !isRunning || _reported?.SequenceEqual(queues) != true
            || (queues.Length > 0 && _hub.Time.MonotonicMs - _reportedAt > QueueReport.Interval.TotalMilliseconds);
        if (!isDue || !MayPublish)
        {
            return 0;
        }

        byte[] json = Encode(queues, isRunning);
        try
        {
            PublishTicket ticket = await _hub.Publishers.EnqueueAsync(
                _topic, new Message(json) { ContentType = "application/json" }, cancellationToken);
            await ticket.Certified.WaitAsync(cancellationToken);
            (_reported, _reportedAt) = (queues, _hub.Time.MonotonicMs);
        }
        catch (Exception error) when (error is BftException or IOException)
        {
            _hub.Monitoring.OnStateTopicFailed(_topic, error.Message);
        }

        return json.Length;
    }

    private byte[] Encode(QueueFigures[] queues, bool isRunning)
    {
        int bytesMax = Math.Min(1_000_000, _hub.Client.Cluster.Limits.MessageBytesMax / 2);
        for (int shown = queues.Length; ; shown = shown * 3 / 4)
        {
            IEnumerable<QueueFigures> longest = queues.OrderByDescending(queue => queue.Ready + queue.Unacked).Take(shown)
                .OrderBy(queue => queue.Vhost, StringComparer.Ordinal).ThenBy(queue => queue.Name, StringComparer.Ordinal);
            byte[] json = new QueueReport(_hub.Time.GetUtcNow(), isRunning, [.. longest], queues.Length - shown).Encode();
            if (json.Length <= bytesMax || shown == 0)
            {
                return json;
            }
        }
    }
}
