using Bft.Protocol.Model;
using Bft.Storage;
using Bft.Wire.Dialing;

namespace Bft.Messaging;

/// <summary>Lets a consumer outlast the time in which its own disk is full.</summary>
internal static class LocalDisk
{
    public static Task RetryAsync(MessageBus bus, Topic topic, Func<Task> write, CancellationToken cancellationToken) =>
        new Retry(Backoff.Background, bus.Client.Time) { When = DiskException.IsNoRoom, OnFailed = full => Report(bus, topic, full) }
            .RunAsync(_ => write(), cancellationToken);

    public static Task WaitForRoomAsync(MessageBus bus, Topic topic, Exception cause, CancellationToken cancellationToken)
    {
        Report(bus, topic, cause);
        return Task.Delay(Backoff.Background.DelayAfter(retries: 0), bus.Client.Time, cancellationToken);
    }

    private static void Report(MessageBus bus, Topic topic, Exception cause)
    {
        string reason = PlainText.Escape(cause.GetBaseException().Message);
        bus.Report(BusNoticeKind.Paused, topic, null, $"This machine's disk is full, so the consumer waits and tries again: {reason}");
    }
}
