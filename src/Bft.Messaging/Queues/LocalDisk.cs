using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Messaging;

/// <summary>Lets a consumer outlast the time in which its own disk is full.</summary>
internal static class LocalDisk
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    public static async Task RetryAsync(MessageBus bus, Topic topic, Func<Task> write, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await write().ConfigureAwait(false);
                return;
            }
            catch (Exception full) when (DiskException.IsNoRoom(full))
            {
                await WaitForRoomAsync(bus, topic, full, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    public static Task WaitForRoomAsync(MessageBus bus, Topic topic, Exception cause, CancellationToken cancellationToken)
    {
        string reason = PlainText.Escape(cause.GetBaseException().Message);
        bus.Report(BusNoticeKind.Paused, topic, null, $"This machine's disk is full, so the consumer waits and tries again: {reason}");
        return Task.Delay(RetryDelay, cancellationToken);
    }
}
