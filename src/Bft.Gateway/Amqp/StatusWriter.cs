using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Gateway.Amqp;

/// <summary>Publishes the queues' figures and the certificate's expiry when they change, for the commands and the dashboard.</summary>
internal sealed class StatusWriter(
    VirtualHosts hosts, TopicWriter writer, BftClient client, IFencing fencing, StateLock stateLock, Access access,
    Monitoring monitoring, TimeProvider time)
{
    private const int IntervalMs = 500;

    /// <summary>A long report is written less often, so that reports take at most 50 kB a second.</summary>
    private const int BytesPerMs = 50;

    private Topic _topic;
    private QueueFigures[]? _reported;
    private DateTimeOffset? _reportedExpiry;
    private long _reportedAt;

    private bool MayPublish => client.Cluster.MayPublish(_topic, client.Identity);

    /// <param name="hasQueues">Whether the gateway serves AMQP.</param>
    /// <param name="stopping">Asks for the last report.</param>
    /// <param name="cancellationToken">Gives up.</param>
    public async Task RunAsync(bool hasQueues, CancellationToken stopping, CancellationToken cancellationToken)
    {
        _topic = StateTopic.TopicOf(client, BuiltInTopics.GatewayStatus);
        if (hasQueues)
        {
            if (!MayPublish)
            {
                monitoring.Log.StatusNotPublished(_topic.Name);
            }

            await hosts.Restored.WaitAsync(stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        while (!stopping.IsCancellationRequested)
        {
            int bytes = await ReportAsync(isRunning: true, cancellationToken);
            await time.PauseAboutAsync(TimeSpan.FromMilliseconds(Math.Max(IntervalMs, bytes / BytesPerMs)), stopping);
        }

        // After a takeover, the newer process reports.
        await (fencing.IsDisplaced || _reported is null
            ? Task.CompletedTask
            : ReportAsync(isRunning: false, cancellationToken));
    }

    private QueueFigures[] Collect() =>
    [
        .. hosts.All.SelectMany(feed => feed.Host.Topology.AllQueues
            .Where(queue => !queue.Name.StartsWith(Topology.ReplyQueue, StringComparison.Ordinal))
            .Select(queue => new QueueFigures(
                feed.Options.Name, WireText.ToUnicode(queue.Name), queue.IsSaved, queue.Store.Ready,
                queue.Unacked + queue.Delayed.Count, queue.Consumers.All.Count))),
    ];

    private async Task<int> ReportAsync(bool isRunning, CancellationToken cancellationToken)
    {
        QueueFigures[] queues = stateLock.Locked(Collect);
        DateTimeOffset? expiry = access.CertificateExpiry;
        bool isDue = !isRunning || _reported?.SequenceEqual(queues) != true || expiry != _reportedExpiry
            || (queues.Length > 0 && time.MonotonicMs - _reportedAt > QueueReport.Interval.TotalMilliseconds);
        if (!isDue || !MayPublish)
        {
            return 0;
        }

        byte[] json = Encode(queues, isRunning, expiry);
        try
        {
            PublishTicket ticket = await writer.SendAsync(
                new Publication(_topic, new Message(json) { ContentType = "application/json" }), cancellationToken);
            await ticket.Certified.WaitAsync(cancellationToken);
            (_reported, _reportedExpiry, _reportedAt) = (queues, expiry, time.MonotonicMs);
        }
        catch (Exception error) when (error is BftException or IOException)
        {
            monitoring.OnStateTopicFailed(_topic, error.Message);
        }

        return json.Length;
    }

    private byte[] Encode(QueueFigures[] queues, bool isRunning, DateTimeOffset? expiry)
    {
        int bytesMax = Math.Min(1_000_000, client.Cluster.Limits.MessageBytesMax / 2);
        for (int shown = queues.Length; ; shown = shown * 3 / 4)
        {
            IEnumerable<QueueFigures> longest = queues.OrderByDescending(queue => queue.Ready + queue.Unacked).Take(shown)
                .OrderBy(queue => queue.Vhost, StringComparer.Ordinal).ThenBy(queue => queue.Name, StringComparer.Ordinal);
            byte[] json = new QueueReport(time.GetUtcNow(), isRunning, [.. longest], queues.Length - shown) { CertificateExpiry = expiry }.Encode();
            if (json.Length <= bytesMax || shown == 0)
            {
                return json;
            }
        }
    }
}
